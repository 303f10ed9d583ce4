package kvstore_test

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/fsm/internal/kvstore"
	"github.com/hydrastore/hydrastore/internal/keyspace"
)

// model is the content of a table.
type model map[[32]byte]kvstore.Item

func byHash(a, b kvstore.Item) int { return bytes.Compare(a.Hash[:], b.Hash[:]) }

func (m model) sorted() []kvstore.Item { return slices.SortedFunc(maps.Values(m), byHash) }

// randomHash returns one of 1,024 hashes. Groups of them differ only in their last byte, and one is the greatest.
func randomHash(random *rand.Rand) (hash [32]byte) {
	hash = [32]byte(bytes.Repeat([]byte{byte(2*random.IntN(128) + 1)}, len(hash)))
	hash[len(hash)-1] = byte(252 + random.IntN(4))
	hash[len(hash)/2] -= byte(random.IntN(2))
	return hash
}

// randomItem returns an item with inline or long strings, or with a packed or an unpacked collection. Many have the
// same expiry.
func randomItem(random *rand.Rand) kvstore.Item {
	text := func() string { return strings.Repeat(fmt.Sprint(random.IntN(10)), random.IntN(100)) }
	it := kvstore.Item{Hash: randomHash(random), Name: text()}
	it.ExpireAt = random.Int64N(4)
	it.Value = keyspace.String(text())
	switch random.IntN(10) {
	case 0:
		it.Value = keyspace.Hash{}.With("field", strings.Repeat("large", 1000))
	case 1, 2:
		it.Value = keyspace.Hash{}.With("field", text())
	}
	return it
}

// The table grows and shrinks to nothing several times, so that buckets are split and merged.
func TestTable_MatchesMap(t *testing.T) {
	t.Parallel()
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	random := rand.New(rand.NewPCG(seed, 0))
	var table kvstore.Table
	want := model{}
	for round := range 60 {
		frozen, wantFrozen := table.Freeze(), want.sorted()
		deletedPercent := []int{10, 10, 50, 90, 100, 100}[round%6]
		for range 1000 {
			it := randomItem(random)
			wantOld := want[it.Hash]
			stored := it
			stored.Value = keyspace.Pack(it.Value)
			want[it.Hash] = stored
			if random.IntN(100) < deletedPercent {
				it.Value = nil
				delete(want, it.Hash)
			}
			if old := valueOf(table.Put(&it)); old != wantOld {
				t.Fatalf("Put returned %+v, want %+v", old, wantOld)
			}
			hash := randomHash(random)
			if got := valueOf(table.Get(hash)); got != want[hash] {
				t.Fatalf("Get returned %+v, want %+v", got, want[hash])
			}
		}
		checkItems(t, "the frozen table", slices.Collect(frozen), wantFrozen)
		checkHashOrder(t, &table, want, randomHash(random))
		checkExpiryOrder(t, &table, want)
	}
}

func valueOf(it *kvstore.Item) kvstore.Item { return *cmp.Or(it, &kvstore.Item{}) }

func checkItems(t *testing.T, what string, got []*kvstore.Item, want []kvstore.Item) {
	t.Helper()
	if !slices.EqualFunc(got, want, func(got *kvstore.Item, want kvstore.Item) bool { return *got == want }) {
		t.Fatalf("%s has %d items, which differ from the %d expected ones", what, len(got), len(want))
	}
}

func totalSize(items []kvstore.Item) (size int64) {
	for _, it := range items {
		size += it.Size()
	}
	return size
}

func checkHashOrder(t *testing.T, table *kvstore.Table, m model, start [32]byte) {
	t.Helper()
	want := m.sorted()
	if table.Len != len(want) || table.Bytes != totalSize(want) {
		t.Fatalf("got %d items with %d bytes, want %d with %d", table.Len, table.Bytes, len(want), totalSize(want))
	}
	checkItems(t, "the table", slices.Collect(table.All()), want)
	first, _ := slices.BinarySearchFunc(want, kvstore.Item{Hash: start}, byHash)
	checkItems(t, "the end of the table", slices.Collect(table.AllFrom(start)), want[first:])
}

func checkExpiryOrder(t *testing.T, table *kvstore.Table, m model) {
	t.Helper()
	want := slices.DeleteFunc(m.sorted(), func(it kvstore.Item) bool { return it.ExpireAt == 0 })
	slices.SortStableFunc(want, func(a, b kvstore.Item) int { return cmp.Compare(a.ExpireAt, b.ExpireAt) })
	if table.Expiring != len(want) || table.ExpiringBytes != totalSize(want) {
		t.Fatalf("got %d expiring items with %d bytes, want %d with %d", table.Expiring, table.ExpiringBytes, len(want),
			totalSize(want))
	}
	var got []*kvstore.Item
	for it := table.NextToExpire(nil); it != nil && len(got) <= len(want); it = table.NextToExpire(it) {
		got = append(got, it)
	}
	checkItems(t, "the order of expiry", got, want)
	if at, ok := table.EarliestExpiry(); ok != (len(want) > 0) || (ok && at != want[0].ExpireAt) {
		t.Fatalf("the earliest of %d expiries is %d, %v", len(want), at, ok)
	}
}

func TestEarliestExpiry_FollowsItemsWithTheSamePrefix(t *testing.T) {
	t.Parallel()
	var table kvstore.Table
	for _, step := range []struct {
		hash                   byte
		expireAt, wantEarliest int64
	}{{1, 5, 5}, {2, 5, 5}, {1, 9, 5}, {2, 7, 7}, {2, 0, 9}} {
		entry := keyspace.Entry{Value: keyspace.String("v"), ExpireAt: step.expireAt}
		table.Put(&kvstore.Item{Hash: [32]byte{31: step.hash}, Entry: entry})
		if got, _ := table.EarliestExpiry(); got != step.wantEarliest {
			t.Fatalf("%+v: got %d", step, got)
		}
	}
}
