package ttlmap_test

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/hydrastore/hydrastore/fsm/internal/ttlmap"
	"github.com/hydrastore/hydrastore/internal/testutil"
)

type entry = ttlmap.Entry[int]

func same(a entry, b *entry) bool {
	return a.Key == b.Key && a.Value == b.Value && a.ExpiryMS == b.ExpiryMS
}

func TestMap_MatchesSliceModel(t *testing.T) {
	t.Parallel()
	const maxLen = 60
	for _, order := range []ttlmap.EvictionOrder{ttlmap.ByInsertion, ttlmap.ByExpiry} {
		random := rand.New(rand.NewPCG(1, uint64(order)))
		var shared uint64
		m := ttlmap.New[int](order, 7, &shared)
		var want, wantFrozen []entry // in the order of insertion
		frozen := m.Freeze()
		first := func() (index int) {
			for i, e := range want {
				if order == ttlmap.ByExpiry && e.ExpiryMS < want[index].ExpiryMS {
					index = i
				}
			}
			return index
		}
		drop := func(i int) { want = slices.Delete(want, i, i+1) }
		for step := range 20_000 {
			now, key := int64(step/10), ttlmap.Key{31: byte(random.IntN(150))}
			i := slices.IndexFunc(want, func(e entry) bool { return e.Key == key })
			if got := m.Get(key, now); m.Has(key) != (i >= 0) || (got != nil) != (i >= 0 && want[i].ExpiryMS > now) {
				t.Fatalf("order %d, step %d: got %v at position %d", order, step, got, i)
			}
			switch n := random.IntN(100); {
			case n < 70:
				if i >= 0 {
					drop(i)
				} else if len(want) == maxLen {
					drop(first())
				}
				want = append(want, entry{Key: key, Value: step, ExpiryMS: now + random.Int64N(30)})
				m.Put(want[len(want)-1], maxLen)
			case n < 80 && i >= 0:
				m.GetForUpdate(key).Value, want[i].Value = step, step
			case n < 90 && i >= 0:
				m.Delete(key)
				drop(i)
			case n == 90:
				m.DeleteFunc(func(e *entry) bool { return e.Value%2 == 0 })
				want = slices.DeleteFunc(want, func(e entry) bool { return e.Value%2 == 0 })
			case n > 95:
				for m.Expire(now); len(want) > 0 && want[first()].ExpiryMS <= now; {
					drop(first())
				}
			}
			if m.Len() != len(want) {
				t.Fatalf("order %d, step %d: got %d entries, want %d", order, step, m.Len(), len(want))
			}
			if step%50 == 0 {
				if !slices.EqualFunc(wantFrozen, slices.Collect(frozen), same) {
					t.Fatalf("order %d, step %d: the frozen entries differ from the model's", order, step)
				}
				frozen, wantFrozen = m.Freeze(), slices.Clone(want)
				shared++
			}
		}
	}
}

// Otherwise each owner of a Shared could keep the memory of the common limit. Not parallel: it measures the heap.
func TestMap_ReleasesExpiredEntries(t *testing.T) {
	const count, keepOneIn = 64_000, 16
	m := ttlmap.New[int](ttlmap.ByExpiry, 7, new(uint64))
	empty := testutil.LiveHeapBytes()
	for n := range count {
		m.Put(entry{Key: ttlmap.Key{byte(n), byte(n >> 8)}, ExpiryMS: int64(1 + n%keepOneIn)}, count)
	}
	full := testutil.LiveHeapBytes() - empty
	for range 200 {
		m.Expire(keepOneIn - 1)
	}
	if left := testutil.LiveHeapBytes() - empty; left > full/4 || m.Len() != count/keepOneIn {
		t.Errorf("%d of %d entries take %d of %d bytes", m.Len(), count, left, full)
	}
}
