package fsm

import (
	"bytes"
	"cmp"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// The other tests' histories are too small to reach the edge cases of these structures.

func TestHeap_MatchesSortedList(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(9, 9))
	var s sessionTable
	h := deadlineHeap{sessions: &s, posIndex: 1}
	keys := map[sessionSlot]int64{}
	for range 3000 {
		slot := s.recs.Grow(0)
		s.links.Grow(0)
		random := random.Uint64()
		copy(s.recs.At(slot).id[:], []byte{byte(random) % 3, 0, 0, 0, byte(random >> 8), byte(slot >> 8), byte(slot)})
	}
	order := func(a, b sessionSlot) int {
		return cmp.Or(cmp.Compare(keys[a], keys[b]), bytes.Compare(s.recs.At(a).id[:], s.recs.At(b).id[:]))
	}
	for step := range 40_000 {
		slot := 1 + sessionSlot(random.Uint32N(3000))
		key, there := keys[slot]
		switch {
		case !there:
			keys[slot] = int64(random.IntN(500))
			h.push(slot, keys[slot])
		case random.IntN(3) == 0:
			keys[slot] = key + int64(random.IntN(100))
			h.increaseKey(slot, keys[slot])
		case random.IntN(3) > 0 || step > 30_000:
			delete(keys, slot)
			h.remove(slot)
		}
		if step%400 != 0 {
			continue
		}
		if int(h.n) != len(keys) {
			t.Fatalf("step %d: %d in the heap, want %d", step, h.n, len(keys))
		}
		for i := range h.n {
			item := h.at(i)
			precedesParent := i > 0 && h.less(item, h.at((i-1)/heapArity))
			if item.key != keys[item.slot] || s.links.At(item.slot).heapPos[1] != i || precedesParent {
				t.Fatalf("step %d: item %d is out of order", step, i)
			}
		}
	}
	for _, want := range slices.SortedFunc(maps.Keys(keys), order) {
		slot, key, ok := h.min()
		if !ok || slot != want || key != keys[want] {
			t.Fatalf("got session %d, want %d", slot, want)
		}
		h.remove(slot)
	}
	if _, _, ok := h.min(); ok || len(h.pages) > 2 {
		t.Fatalf("an empty heap has %d pages", len(h.pages))
	}
}

// impliedRoles repeats on bitmasks what contract.ScopesOfRoles defines.
func TestImpliedRoles_MatchScopes(t *testing.T) {
	t.Parallel()
	for mask := 1; mask < len(roleSets.domain); mask++ {
		granted := contract.ScopesOfRoles(roleSets.domain[mask])
		for bit := 1; bit < len(roleSets.domain); bit <<= 1 {
			role := roleSets.domain[bit]
			got, want := int(impliedRoles(uint8(mask)))&bit != 0, contract.ScopesOfRoles(role)&^granted == 0
			if got != want {
				t.Errorf("%v imply %v: got %t, want %t", roleSets.domain[mask], role, got, want)
			}
		}
	}
}

// SetFormatLevel lets the package's external tests lower the level, which no command can.
func (m *Machine) SetFormatLevel(level uint32) { stateOf(m).level = level }

// EvictionOrder lists the sessions that an application loses at its memory quota.
func (m *Machine) EvictionOrder(application string) (ids []session.ID) {
	s := stateOf(m)
	for seq := range s.applications.Find(application).EvictionOrder() {
		ids = append(ids, s.sessions.recs.At(s.sessions.order.Find(seq)).id)
	}
	return ids
}
