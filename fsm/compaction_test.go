package fsm_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/testutil"
)

// Not parallel: it measures the heap.
func TestCompaction_BoundsMemoryWhileAllValuesChangeSize(t *testing.T) {
	const count = 10_000
	empty := testutil.LiveHeapBytes()
	a := newShop(t, fsm.Options{})
	a.fill(sessionsOfUsers(4000), count)
	order := rand.New(rand.NewPCG(1, 2)).Perm(count)
	for done := 0; done < count; done += count / 10 {
		a.applyEach(sessionsOfUsers(3500), order[done:done+count/10])
		if heap, accounted := testutil.LiveHeapBytes()-empty, a.m.MemoryBytes(); heap > accounted+12<<20 {
			t.Fatalf("after %d changes, the heap has %d bytes for a state of %d", done, heap, accounted)
		}
	}
	for n := 1; n <= count; n += 97 {
		a.wantText(n, noise(n, 3500))
	}
}

// A replica that has just been restored has nothing to compact, and serves as the control.
func TestCompaction_ChangesNoContent(t *testing.T) {
	t.Parallel()
	const count = 3000
	withBlobs := func(n int) *fsmpb.Command {
		c := trustedLogin(n, fmt.Sprint("user", n))
		c.UserAgent, c.Label = fmt.Sprint("agent ", n), fmt.Sprint("label ", n)
		c.Attributes = []*fsmpb.Attribute{{Name: "a", Value: fmt.Appendf(nil, `"%03000d"`, n)}}
		return create(c)
	}
	l := newLog(t, fsm.Options{})
	l.fill(withBlobs, count)
	l.entries = nil
	var logouts []*fsmpb.Command
	for n := 1; n <= count; n++ {
		if n%8 != 0 {
			logouts = append(logouts, revokeKey(n))
		}
	}
	l.apply(logouts...)
	control := restored(t, snapshotOf(t, l.m), fsm.Options{})
	before := l.m.Stats().FragmentedBytes
	for range 10 {
		l.apply()
		if _, err := control.Apply(l.index, term, l.entries[len(l.entries)-1]); err != nil {
			t.Fatal(err)
		}
	}
	if after := l.m.Stats().FragmentedBytes; before < 6<<20 || after > before/20 {
		t.Errorf("fragmentation went from %d to %d bytes", before, after)
	}
	if !bytes.Equal(snapshotOf(t, l.m), snapshotOf(t, control)) || l.m.MemoryBytes() != control.MemoryBytes() {
		t.Error("the compacted state differs from the control")
	}
}
