package keyspace_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/internal/keyspace"
)

func TestPack_KeepsContentOfSmallCollections(t *testing.T) {
	t.Parallel()
	for _, c := range collections {
		for _, digits := range []int{1, 65, 120, 2100} {
			s := newStore()
			for i := range 17 {
				s.must(t, fmt.Sprintf(c.add, fmt.Sprintf("%0*d", digitsFor(c.add, digits), i+1)))
				checkPacking(t, s.dbs[0]["k"].Value)
			}
		}
	}
}

// digitsFor returns the length of a numeric element for a command. The ID of a stream entry cannot be long.
func digitsFor(command string, digits int) int {
	if strings.HasPrefix(command, "XADD") {
		return 1
	}
	return digits
}

func checkPacking(t *testing.T, v keyspace.Value) {
	t.Helper()
	count := keyspace.ElementCount(v)
	stored := keyspace.Pack(v)
	if !sameValue(stored, v) || keyspace.ElementCount(stored) != count {
		t.Fatalf("packing changed a %s of %d elements", v.Type(), count)
	}
	packed, isPacked := stored.(keyspace.PackedValue)
	if want := count <= 16 && v.Size() <= 2048; isPacked != want {
		t.Fatalf("a %s of %d elements and %d bytes: packed = %v, want %v", v.Type(), count, v.Size(), isPacked, want)
	}
	if !isPacked {
		return
	}
	if unpacked, err := packed.Unpack(); err != nil || !sameValue(unpacked, v) {
		t.Fatalf("unpacking changed a %s of %d elements: %v", v.Type(), count, err)
	}
}

func TestPack_KeepsEmptyStream(t *testing.T) {
	t.Parallel()
	s := newStore()
	s.must(t, "XADD k MAXLEN 0 7-7 field value")
	checkPacking(t, s.dbs[0]["k"].Value)
}

// An import stores the first record of a key before it reads the next.
func TestAppendElements_ContinuesPackedValue(t *testing.T) {
	t.Parallel()
	start := keyspace.Pack(keyspace.Hash{}.With("a", "1"))
	v, err := keyspace.AppendElements(start, keyspace.TypeHash, []string{"b", "2"})
	if err != nil {
		t.Fatal(err)
	}
	if got, want := slices.Collect(v.Elements()), []string{"a", "1", "b", "2"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
