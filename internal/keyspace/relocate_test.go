package keyspace_test

import (
	"fmt"
	"math"
	"slices"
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
