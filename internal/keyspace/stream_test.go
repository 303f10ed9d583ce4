package keyspace_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/internal/keyspace"
)

func TestXtrim_ApproximateRemovesWholeBlocks(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		entries, valueBytes int
		trim                string
		wantLeft            int64
	}{
		{1000, 1, "MAXLEN ~ 444", 500}, {1000, 1, "MAXLEN ~ 400", 400}, {1000, 1, "MINID ~ 1-250", 800},
		{1000, 1, "MAXLEN ~ 0 LIMIT 199", 900}, {50, 1, "MAXLEN ~ 1", 50}, {50, 1, "MAXLEN ~ 0", 0},
		{10_250, 1, "MAXLEN ~ 0", 250}, {10_250, 1, "MAXLEN ~ 0 LIMIT 0", 0},
		{50, 5000, "MAXLEN ~ 9", 9}, // a surplus of large entries would waste the quota
	} {
		s := newStore()
		for range test.entries {
			s.must(t, "XADD k 1-* f "+strings.Repeat("v", test.valueBytes))
		}
		s.must(t, "XTRIM k "+test.trim)
		if got := s.must(t, "XLEN k").Int; got != test.wantLeft {
			t.Errorf("%+v: %d entries are left", test, got)
		}
	}
}

// The entries move from the tree of the newest into that of the older ones, and are removed from both.
func TestStream_MatchesSlice(t *testing.T) {
	t.Parallel()
	s, random := newStore(), rand.New(rand.NewPCG(7, 8))
	var want []string
	for step := 1; step < 3000; step++ {
		id := fmt.Sprint(step, "-0")
		s.must(t, "XADD k "+id+" a b")
		want = append(want, id)
		i := random.IntN(len(want))
		switch random.IntN(60) {
		case 0:
			s.must(t, "XDEL k "+want[i])
			want = slices.Delete(want, i, i+1)
		case 1:
			s.must(t, "XTRIM k MINID "+want[i])
			want = want[i:]
		default:
			end := i + random.IntN(len(want)-i)
			var got []string
			for _, entry := range s.must(t, "XRANGE k "+want[i]+" "+want[end]).Elems {
				got = append(got, entry.Elems[0].Str)
			}
			if !slices.Equal(got, want[i:end+1]) {
				t.Fatalf("step %d: got %v, want %v", step, got, want[i:end+1])
			}
		}
		if step%50 == 0 {
			restore(t, s.dbs[0]["k"].Value)
		}
	}
}

// A snapshot could not be restored if it had a longer element.
func TestXadd_LimitsTheWholeEntry(t *testing.T) {
	t.Parallel()
	const overhead = 16 + 4*3 // the ID and four lengths
	s, quarter := newStore(), strings.Repeat("x", keyspace.MaxElementBytes/4)
	s.budget = 1 << 30
	if got := s.run("XADD", "k", "*", quarter, quarter, quarter, quarter[overhead-1:]); s.writes > 0 ||
		!strings.HasPrefix(got.Str, keyspace.CodeTooLarge) {
		t.Fatalf("got %.80s and %d writes", got.Str, s.writes)
	}
	s.run("XADD", "k", "*", quarter, quarter, quarter, quarter[overhead:])
	if got := len(slices.Collect(s.dbs[0]["k"].Value.Elements())[1]); got != keyspace.MaxElementBytes {
		t.Errorf("the entry has %d bytes, want %d", got, keyspace.MaxElementBytes)
	}
}

func TestAppendElements_RejectsInvalidStreams(t *testing.T) {
	t.Parallel()
	id := func(millis int) keyspace.StreamID {
		id, _ := keyspace.ParseStreamID(fmt.Sprint(millis))
		return id
	}
	entry := func(millis int, fields ...string) string { return keyspace.StreamEntryElement(id(millis), fields) }
	header := keyspace.StreamHeader{LastID: id(5)}.Element()
	start, err := keyspace.AppendElements(nil, keyspace.TypeStream, []string{header, entry(2, "a", "b")})
	if err != nil {
		t.Fatal(err)
	}
	for name, element := range map[string]string{
		"empty": "", "no fields": entry(3), "no value": entry(3, "a"), "cut off": entry(3, "a", "bc")[:20],
		"same ID": entry(2, "a", "b"), "lower ID": entry(1, "a", "b"), "after the last ID": entry(6, "a", "b"),
	} {
		if _, err := keyspace.AppendElements(start, keyspace.TypeStream, []string{element}); err == nil {
			t.Errorf("%s: no error", name)
		}
	}
	if _, err := keyspace.AppendElements(nil, keyspace.TypeStream, []string{header[1:]}); err == nil {
		t.Error("short header: no error")
	}
}
