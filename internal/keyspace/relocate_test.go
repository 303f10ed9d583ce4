package keyspace_test

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"unsafe"

	"github.com/hydrastore/hydrastore/internal/keyspace"
)

func TestRelocate_MovesAllStringsOfAnEqualValue(t *testing.T) {
	t.Parallel()
	commands := []string{"SET k %v"}
	for _, c := range collections {
		commands = append(commands, c.add)
	}
	for _, add := range commands {
		for _, n := range []int{1, 64, 100, 1500} {
			s := newStore()
			for i := range n {
				s.must(t, fmt.Sprintf(add, 1000+i))
			}
			original := s.dbs[0]["k"].Value
			relocated := original
			for end := math.MaxInt; end > 0; {
				relocated, end, _ = keyspace.Relocate(relocated, end)
			}
			if !sameValue(relocated, restore(t, original)) {
				t.Fatalf("a %s of %d members changed", original.Type(), n)
			}
			before, after := slices.Collect(original.Elements()), slices.Collect(relocated.Elements())
			for i := range before {
				if unsafe.StringData(before[i]) == unsafe.StringData(after[i]) {
					t.Fatalf("element %d of a %s of %d members has not moved", i, original.Type(), n)
				}
			}
		}
	}
}

// A step runs with the state's lock.
func TestRelocate_DoesNotReadLongElements(t *testing.T) {
	t.Parallel()
	const elements, elementBytes = 20, 100_000
	for _, add := range []string{"RPUSH k %v", "SADD k %v", "HSET k %v 1", "ZADD k 1 %v", "XADD k * field %v"} {
		s := newStore()
		for i := range elements {
			s.must(t, fmt.Sprintf(add, strings.Repeat("0", elementBytes)+fmt.Sprint(i)))
		}
		original := s.dbs[0]["k"].Value
		relocated, _, work := keyspace.Relocate(original, math.MaxInt)
		if !sameValue(relocated, restore(t, original)) {
			t.Errorf("a %s changed", original.Type())
		}
		if limit := keyspace.CopyCost(elementBytes); work > limit {
			t.Errorf("a %s took %d units, want at most %d", original.Type(), work, limit)
		}
	}
}
