package keyspace_test

import (
	"fmt"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/internal/testutil"
)

// restore passes a value through a snapshot.
func restore(t *testing.T, v keyspace.Value) (restored keyspace.Value) {
	for chunk := range slices.Chunk(slices.Collect(v.Elements()), 50) {
		var err error
		if restored, err = keyspace.AppendElements(restored, v.Type(), chunk); err != nil {
			t.Fatal(err)
		}
	}
	if !sameValue(v, restored) {
		t.Fatalf("the restored %s differs from %q", v.Type(), slices.Collect(v.Elements()))
	}
	return restored
}

func sameValue(a, b keyspace.Value) bool {
	if a == nil || b == nil {
		return a == b
	}
	return a.Type() == b.Type() && a.Size() == b.Size() &&
		slices.Equal(slices.Collect(a.Elements()), slices.Collect(b.Elements()))
}

// collections has the commands that add and remove an element of the key k.
var collections = []struct{ add, remove, scan string }{
	{"HSET k %v value", "HDEL k %v", "HSCAN"},
	{"SADD k %v", "SREM k %v", "SSCAN"},
	{"ZADD k 0.5 %v", "ZREM k %v", "ZSCAN"},
	{"RPUSH k %v", "LREM k 1 %v", ""},
	{"XADD k 1-%v field value", "XDEL k 1-%v", ""},
}

func TestExtend_RejectsInvalidInput(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		start    keyspace.Value
		t        keyspace.Type
		elements string
	}{
		{nil, keyspace.TypeNone, "a"}, {nil, 99, "a"}, {nil, keyspace.TypeList, ""}, {nil, keyspace.TypeString, "a b"},
		{keyspace.String("a"), keyspace.TypeString, "b"}, {keyspace.String("a"), keyspace.TypeList, "b"},
		{nil, keyspace.TypeHash, "a"}, {nil, keyspace.TypeHash, "a 1 a 2"}, {nil, keyspace.TypeSet, "a a"},
		{nil, keyspace.TypeSortedSet, "a"}, {nil, keyspace.TypeSortedSet, "a 1.5"},
		{nil, keyspace.TypeSortedSet, "a " + keyspace.ScoreElement(math.NaN())},
		{nil, keyspace.TypeSortedSet, "a " + keyspace.ScoreElement(1) + " a " + keyspace.ScoreElement(2)},
	} {
		if v, err := keyspace.AppendElements(c.start, c.t, strings.Fields(c.elements)); v != nil || err == nil {
			t.Errorf("%v: got %v, %v", c, v, err)
		}
	}
}

func TestElements_HaveBinaryScores(t *testing.T) {
	t.Parallel()
	s := newStore()
	s.must(t, "ZADD k -inf a 1.5 b")
	want := []string{"a", "\xff\xf0\x00\x00\x00\x00\x00\x00", "b", "\x3f\xf8\x00\x00\x00\x00\x00\x00"}
	if got := slices.Collect(s.dbs[0]["k"].Value.Elements()); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// The arguments are substrings of a longer line, so a value that failed to copy them would exceed its estimate.
func TestValue_SizeEstimatesHeap(t *testing.T) {
	padding := strings.Repeat(" ", 200)
	for _, add := range []string{
		"SET k %v", "HSET k %v value", "SADD k %v", "ZADD k 1 %v", "RPUSH k %v", "XADD k * field %v",
	} {
		for _, c := range []struct{ elements, bytes int }{{1, 8}, {1, 1100}, {5, 20}, {100, 36}, {10000, 8}, {10000, 300}} {
			if add == "SET k %v" && c.elements > 1 {
				continue
			}
			values := make([]keyspace.Value, 10000/c.elements)
			s, estimate := newStore(), 0
			before := testutil.LiveHeapBytes()
			for i := range values {
				for j := range c.elements {
					s.must(t, fmt.Sprintf(add, fmt.Sprintf("%0*d", c.bytes, j))+padding)
				}
				values[i] = s.dbs[0]["k"].Value
				estimate += values[i].Size()
				s.must(t, "DEL k")
			}
			// An allocation of the runtime makes the first too large, or the second too small.
			grown := float64(testutil.LiveHeapBytes() - before)
			released := float64(testutil.ReleasedBytes(func() { clear(values) }))
			if float64(estimate) < 0.85*released || float64(estimate) > 1.25*max(grown, released) {
				t.Errorf("%s %+v: the values count %d bytes, and take %.0f to %.0f", add, c, estimate, released, grown)
			}
		}
	}
}

func TestValue_SizeEstimatesHeapAfterRemovals(t *testing.T) {
	const elements, keptEvery = 1024, 31 // one or two remain in each leaf
	var members, pairs, scored, list, removed strings.Builder
	for i := range elements {
		fmt.Fprintf(&members, " m%07d", i)
		fmt.Fprintf(&pairs, " m%07d value", i)
		fmt.Fprintf(&scored, " %d m%07d", i, i)
		if i%keptEvery == 0 {
			list.WriteString(" kept")
			continue
		}
		list.WriteString(" removed")
		fmt.Fprintf(&removed, " m%07d", i)
	}
	for _, c := range []struct{ add, remove string }{
		{"RPUSH k" + list.String(), "LREM k 0 removed"},
		{"RPUSH k" + list.String(), "LTRIM k 100 132"},
		{"SADD k" + members.String(), "SREM k" + removed.String()},
		{"HSET k" + pairs.String(), "HDEL k" + removed.String()},
		{"ZADD k" + scored.String(), "ZREM k" + removed.String()},
		{"ZADD k" + scored.String(), "ZREMRANGEBYRANK k 20 1000"},
	} {
		values := make([]keyspace.Value, 50)
		s, estimate := newStore(), 0
		for i := range values {
			s.must(t, c.add)
			s.must(t, c.remove)
			values[i] = s.dbs[0]["k"].Value
			estimate += values[i].Size()
			s.must(t, "DEL k")
		}
		taken := testutil.ReleasedBytes(func() { clear(values) })
		if float64(estimate) < 0.85*float64(taken) || taken <= 0 {
			t.Errorf("%.20s: the values count %d bytes and take %d, want at least 0.85 of that", c.remove, estimate, taken)
		}
	}
}

func TestValue_UnchangedByConcurrentWrites(t *testing.T) {
	t.Parallel()
	for _, c := range collections {
		for _, n := range []int{5, 512, 1500} {
			s := newStore()
			for i := range n {
				s.must(t, fmt.Sprintf(c.add, i))
			}
			shared := s.dbs[0]["k"]
			want := restore(t, shared.Value)
			var writers sync.WaitGroup
			for range 3 {
				writers.Go(func() {
					s := newStore()
					s.dbs[0]["k"] = shared
					for i := range 100 {
						s.must(t, fmt.Sprintf(c.add, n+i))
						s.must(t, fmt.Sprintf(c.remove, i))
					}
				})
			}
			writers.Wait()
			if !sameValue(shared.Value, want) {
				t.Errorf("a %s of %d elements changed", want.Type(), n)
			}
		}
	}
}

// The list grows to three levels of the tree and shrinks to nothing, with updates at random positions.
func TestList_MatchesSlice(t *testing.T) {
	t.Parallel()
	s, random, want := newStore(), rand.New(rand.NewPCG(3, 4)), []string{"first"}
	s.must(t, "RPUSH k first")
	for step := 0; len(want) > 0; step++ {
		if got := slices.Collect(s.dbs[0]["k"].Value.Elements()); !slices.Equal(got, want) {
			t.Fatalf("step %d: got %v, want %v", step, got, want)
		}
		i := random.IntN(len(want))
		if step < 1500 || step%4 == 0 {
			s.must(t, fmt.Sprintf("LINSERT k BEFORE %s %d", want[i], step))
			want = slices.Insert(want, i, strconv.Itoa(step))
		} else {
			s.must(t, "LREM k -1 "+want[i])
			want = slices.Delete(want, i, i+1)
		}
	}
}

func TestScan_ReturnsStableElementsDespiteWrites(t *testing.T) {
	t.Parallel()
	for _, c := range collections[:3] {
		for _, stable := range []int{100, 2000} { // with 100, the collection becomes small during the scan
			s, missing := newStore(), map[string]bool{}
			for i := range 600 + stable {
				s.must(t, fmt.Sprintf(c.add, i))
				if i >= 600 {
					missing[strconv.Itoa(i)] = true
				}
			}
			pages := 0
			for cursor := "0"; pages == 0 || cursor != "0"; pages++ {
				reply := s.must(t, c.scan+" k "+cursor)
				cursor = reply.Elems[0].Str
				if _, err := strconv.ParseUint(cursor, 10, 53); err != nil {
					t.Fatal(err)
				}
				for _, e := range reply.Elems[1].Elems {
					delete(missing, e.Str)
				}
				s.must(t, fmt.Sprintf(c.add, -1-pages))
				for i := range 10 {
					s.must(t, fmt.Sprintf(c.remove, (10*pages+i)%600))
				}
			}
			if len(missing) > 0 || pages < 10 {
				t.Errorf("%s: %d pages missed %v", c.scan, pages, missing)
			}
		}
	}
}

func TestSrandmember_SamplesUniformly(t *testing.T) {
	t.Parallel()
	s, counts := newStore(), map[string]int{}
	s.must(t, "SADD k a b c d")
	for range 24_000 {
		e := s.must(t, "SRANDMEMBER k 3").Elems
		counts[e[0].Str+e[1].Str+e[2].Str]++
	}
	for _, n := range counts {
		if len(counts) != 4*3*2 || n < 850 || n > 1150 {
			t.Fatalf("want each of 24 permutations about 1000 times, got %v", counts)
		}
	}
}

// The ranges are of all sizes, so that each way to update the scores is taken, and they cut through equal scores.
func TestSortedSet_RangeRemovalMatchesZrem(t *testing.T) {
	t.Parallel()
	const n = 4000
	s, add := newStore(), []string{"ZADD", "all"}
	for i := range n {
		add = append(add, strconv.Itoa(i%400), strconv.Itoa(i))
	}
	s.run(add...)
	for _, ranks := range []string{"5 7", "15 1994", "0 1999", "2000 -1", "1003 1004", "3 3995", "0 3700", "0 -1"} {
		s.must(t, "COPY all got REPLACE")
		s.must(t, "COPY all want REPLACE")
		remove := []string{"ZREM", "want"}
		for _, member := range s.must(t, "ZRANGE all "+ranks).Elems {
			remove = append(remove, member.Str)
		}
		if got, want := s.must(t, "ZREMRANGEBYRANK got "+ranks).Int, s.run(remove...).Int; got != want {
			t.Errorf("%s: removed %d members, want %d", ranks, got, want)
		}
		sameScores := reflect.DeepEqual(s.must(t, "ZSCAN got 0 COUNT 9999"), s.must(t, "ZSCAN want 0 COUNT 9999"))
		if !sameScores || !sameValue(s.dbs[0]["got"].Value, s.dbs[0]["want"].Value) {
			t.Errorf("%s: the sorted sets differ", ranks)
		}
	}
}

// The names repeat within a command, and the collection grows from small to large during one.
func TestCollections_BulkWritesMatchSingleOnes(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(5, 6))
	for _, c := range [][2]string{{"HSET k", "HDEL k"}, {"SADD k", "SREM k"}, {"ZADD k GT CH", "ZREM k"}} {
		bulk, single := newStore(), newStore()
		for step := range 12 {
			command, all, want := c[step%3/2], "", int64(0)
			for range 2 * random.IntN(700) {
				args := fmt.Sprintf(" %d %d", random.IntN(2000), random.IntN(2000))
				want += single.must(t, command+args).Int
				all += args
			}
			got := bulk.must(t, command+all).Int
			if got != want || !sameValue(bulk.dbs[0]["k"].Value, single.dbs[0]["k"].Value) {
				t.Fatalf("%s, step %d: got %d, want %d, or the values differ", command, step, got, want)
			}
		}
	}
}

// The matches lie in many leaves, and in several steps of the search.
func TestLpos_FindsAllMatchesFromBothEnds(t *testing.T) {
	t.Parallel()
	for _, element := range []string{"short", strings.Repeat("long", 20)} {
		s, random := newStore(), rand.New(rand.NewPCG(5, 6))
		var want []int64
		for i := range int64(2000) {
			if random.IntN(7) == 0 {
				s.must(t, "RPUSH k "+element)
				want = append(want, i)
			} else {
				s.must(t, fmt.Sprint("RPUSH k ", element, random.IntN(10)))
			}
		}
		for _, rank := range []string{"1", "-1"} {
			var got []int64
			for _, index := range s.must(t, "LPOS k "+element+" COUNT 0 RANK "+rank).Elems {
				got = append(got, index.Int)
			}
			if !slices.Equal(got, want) {
				t.Errorf("RANK %s: got %v, want %v", rank, got, want)
			}
			slices.Reverse(want)
		}
	}
}
