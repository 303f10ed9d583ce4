package ttlmap_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/hydrastore/hydrastore/fsm/internal/ttlmap"
)

func TestShared_EvictsFromTheLargestOwner(t *testing.T) {
	t.Parallel()
	const maxLen = 4
	s := ttlmap.NewShared(func() *ttlmap.Map[int] { return ttlmap.New[int](ttlmap.ByExpiry, 7, new(uint64)) })
	put := func(owner string, keys ...byte) {
		for _, key := range keys {
			s.Put(owner, ttlmap.Entry[int]{Key: ttlmap.Key{key}, ExpiryMS: int64(key)}, maxLen)
		}
	}
	want := func(step string, want ...string) {
		t.Helper()
		var got []string
		for e := range s.Freeze() {
			got = append(got, fmt.Sprint(e.Owner, e.Key[0]))
		}
		if !slices.Equal(got, want) || s.Len() != len(want) {
			t.Fatalf("%s: got %v of length %d, want %v", step, got, s.Len(), want)
		}
	}
	put("b", 11, 12, 13, 14, 15)
	want("one owner uses all the room", "b12", "b13", "b14", "b15")
	put("a", 1, 2, 2)
	want("another one gets its share", "a1", "a2", "b14", "b15")
	put("b", 16, 17, 18)
	want("and keeps it", "a1", "a2", "b17", "b18")
	s.Expire(2)
	put("b", 19, 20)
	want("expiry frees it", "b17", "b18", "b19", "b20")
	s.Delete("b", ttlmap.Key{18})
	s.Delete("a", ttlmap.Key{19})
	want("an owner deletes only its own", "b17", "b19", "b20")
}
