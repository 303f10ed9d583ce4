package keyspace

import (
	"strings"
	"testing"
)

// An FNV collision survives any common suffix.
func TestHashName_CollisionsDoNotExtendToLongNames(t *testing.T) {
	t.Parallel()
	const a, b = "\x5c\x74\x7f\x41\xf5\x31\x00\x69", "\xb3\x36\xca\xc9\x7b\x2f\x00\xf9"
	collides := map[int]bool{maxShortNameBytes: true, maxShortNameBytes + 1: false, 1 << 16: false}
	for length, wantCollision := range collides {
		suffix := strings.Repeat("x", length-len(a))
		if got := hashName(a+suffix) == hashName(b+suffix); got != wantCollision {
			t.Errorf("names of %d bytes: got a collision: %v, want %v", length, got, wantCollision)
		}
	}
}

func TestHashName_DoesNotCopyTheName(t *testing.T) { // not parallel: other tests' allocations would count
	name := strings.Repeat("x", 1<<16)
	if got := testing.AllocsPerRun(10, func() { hashName(name) }); got > 0 {
		t.Errorf("got %v allocations, want none", got)
	}
}
