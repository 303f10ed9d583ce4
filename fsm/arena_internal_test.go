package fsm

import (
	"bytes"
	"testing"
)

func TestArena_SnapshotsPinOnlyBlobsThatTheyRead(t *testing.T) {
	t.Parallel()
	var a arena
	value := func(n uint64) []byte { return bytes.Repeat([]byte{byte(n)}, 10_000) }
	first := a.put(value(0))
	slow, ref := a.freeze(), first
	overwrite := func(newest, n uint64) {
		a.setSnapshots(1, newest)
		a.reclaim(1)
		a.drop(ref, newest)
		ref = a.put(value(n))
	}
	for generation := uint64(2); generation < 100; generation++ {
		overwrite(1, generation)
		short, frozen := a.freeze(), ref
		overwrite(generation, 200)
		overwrite(generation, 201)
		if !bytes.Equal(short.get(frozen), value(generation)) || !bytes.Equal(slow.get(first), value(0)) {
			t.Fatalf("a blob changed during snapshot %d", generation)
		}
	}
	if got := len(a.classes[ref.class()].slabs); got != 1 {
		t.Errorf("one value occupies %d slabs, want 1", got)
	}
}
