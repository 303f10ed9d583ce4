package keyspace_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/internal/keyspace"
)

// If a release of Go changes its size classes, following it needs a new format level.
func TestAllocSize_MatchesAllocator(t *testing.T) {
	t.Parallel()
	text := strings.Repeat("x", 100_000)
	var allocated []byte
	for n := range len(text) {
		if n > cap(allocated) {
			allocated = slices.Grow([]byte(nil), max(n, 16))
		}
		if got, want := keyspace.AllocSize(text[:n]), cap(allocated); got != want {
			t.Fatalf("%d bytes: got %d, want %d", n, got, want)
		}
	}
}
