package packed_test

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"unsafe"

	"github.com/hydrastore/hydrastore/internal/packed"
)

// record has as many fields as a Builder allows.
type record struct {
	numbers [5]uint64
	texts   [2]string
}

func (r record) addTo(b *packed.Builder) {
	for _, n := range r.numbers {
		b.AddNumber(n)
	}
	for _, text := range r.texts {
		b.AddText(text)
	}
	b.EndRecord()
}

func recordsOf(l *packed.List) []record {
	records := make([]record, l.Len())
	for i := range records {
		reader := l.Record(i)
		for j := range records[i].numbers {
			records[i].numbers[j] = reader.Number()
		}
		for j := range records[i].texts {
			records[i].texts[j] = reader.Text()
		}
	}
	return records
}

func randomRecord(random *rand.Rand, lengths []int) (r record) {
	for i := range r.numbers {
		r.numbers[i] = random.Uint64()
	}
	for i := range r.texts {
		letter := string([]byte{byte(random.Uint32())})
		r.texts[i] = strings.Repeat(letter, lengths[random.IntN(len(lengths))])
	}
	return r
}

// Each list consists of new records and of ranges of the previous list.
func TestBuilder_MatchesSlice(t *testing.T) {
	t.Parallel()
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	random := rand.New(rand.NewPCG(seed, 0))
	const limit = packed.MaxInlineBytes
	for _, lengths := range [][]int{{0, 1, limit, limit + 1, 1000}, {limit}, {limit + 1}} {
		var builder packed.Builder
		var list packed.List
		var previous []record
		for range 500 {
			var want []record
			for count := random.IntN(packed.MaxRecords + 1); len(want) < count; {
				r := randomRecord(random, lengths)
				r.addTo(&builder)
				want = append(want, r)
				start := random.IntN(len(previous) + 1)
				end := start + random.IntN(min(len(previous)-start, count-len(want))+1)
				builder.CopyRecords(&list, start, end)
				want = append(want, previous[start:end]...)
			}
			list, previous = builder.List(), want
			if got := recordsOf(&list); !slices.Equal(got, want) {
				t.Fatalf("got %v, want %v", got, want)
			}
			checkSummaries(t, &list, want)
		}
	}
}

func checkSummaries(t *testing.T, l *packed.List, want []record) {
	t.Helper()
	var wantLong []string
	for i, r := range want {
		wantBytes := 3 + 8*len(r.numbers) + len(r.texts)
		for _, text := range r.texts {
			if len(text) > packed.MaxInlineBytes {
				wantLong = append(wantLong, text)
			} else {
				wantBytes += len(text)
			}
		}
		if l.InlineBytes(i) != wantBytes || l.FirstNumber(i) != r.numbers[0] {
			t.Fatalf("%v has %d bytes and begins with %d, want %d bytes", r, l.InlineBytes(i), l.FirstNumber(i), wantBytes)
		}
	}
	if got := l.LongStrings(); !slices.Equal(got, wantLong) {
		t.Fatalf("got the long strings %q, want %q", got, wantLong)
	}
}

func TestDetach_CopiesOnlyInlineStrings(t *testing.T) {
	t.Parallel()
	for length, wantCopy := range map[int]bool{1: true, packed.MaxInlineBytes: true, packed.MaxInlineBytes + 1: false} {
		s := strings.Repeat("x", length)
		detached := packed.Detach(s)
		if isCopy := unsafe.StringData(detached) != unsafe.StringData(s); detached != s || isCopy != wantCopy {
			t.Errorf("%d bytes: got %q, a copy: %v; want a copy: %v", length, detached, isCopy, wantCopy)
		}
	}
}

func TestIndex_ComparesBothFields(t *testing.T) {
	t.Parallel()
	type key struct {
		number uint64
		text   string
	}
	long := strings.Repeat("x", packed.MaxInlineBytes)
	keys := []key{{1, "a"}, {2, long + "a"}, {1, ""}, {1, long + "b"}, {1, long}, {2, "a"}, {1, long + "a"}, {1, "a"}}
	var builder packed.Builder
	for count := range len(keys) + 1 {
		for _, k := range keys[:count] {
			builder.AddNumber(k.number)
			builder.AddText(k.text)
			builder.AddText(long + "value")
			builder.EndRecord()
		}
		list := builder.List()
		for _, k := range keys {
			if got, want := list.Index(k.number, k.text), slices.Index(keys[:count], k); got != want {
				t.Errorf("%v in %d records: got %d, want %d", k, count, got, want)
			}
		}
	}
}
