package fsm_test

import (
	"fmt"
	"runtime"
	"strings"
	"sync"
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/session"
)

// largeKeys of 1 MB each are more than the runs on a full node may retain.
const largeKeys = 48

// doForLargeKeys applies a command for each number below largeKeys, which replaces its %d.
func (a *shop) doForLargeKeys(command string) {
	a.t.Helper()
	for n := range largeKeys {
		a.doAll(strings.ReplaceAll(command, "%d", fmt.Sprint(n)))
	}
}

// existsOfLargeKeys loads the keys "large0" and following.
func existsOfLargeKeys() *fsmpb.Operation {
	names := make([]string, largeKeys)
	for n := range names {
		names[n] = fmt.Sprint("large", n)
	}
	return operation("exists", names...)
}

// readBesideChanges returns the error of a slow read of the large keys, during which change is applied to each. The
// node has that much memory.
func (a *shop) readBesideChanges(change string, nodeBytes int64) error {
	tx := transaction(0, existsOfLargeKeys(), a.slowScan())
	a.must(reportMemory(nodeBytes, ""))
	options := fsm.LocalRunOptions{Key: keyOf(0), Checkpoint: sync.OnceFunc(func() { a.doForLargeKeys(change) })}
	return a.m.DryRunUnlocked(a.t.Context(), options, tx).Err
}

func TestDryRunUnlocked_IsInterruptedIfItRetainsTooMuch(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		change    string
		nodeBytes int64
		want      session.Code
	}{
		"overwritten keys": {"setrange large%d 0 y", smallNodeBytes, session.CodeOverloaded},
		"deleted keys":     {"del large%d", smallNodeBytes, session.CodeOverloaded},
		"flush":            {"flushdb", smallNodeBytes, session.CodeOverloaded},
		"other keys":       {"setrange other 0 %d", smallNodeBytes, ""},
		"free memory":      {"setrange large%d 0 y", 1 << 30, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a := newShop(t, fsm.Options{})
			a.doForLargeKeys("setrange large%d 999999 x")
			a.doAll("setrange other 999999 x")
			if err := a.readBesideChanges(c.change, c.nodeBytes); session.CodeOf(err) != c.want {
				t.Errorf("got %v, want the code %q", err, c.want)
			}
		})
	}
}

// Apply cannot tell whether an edit replaces elements that the read has, or those of an earlier edit.
func TestDryRunUnlocked_IsInterruptedByEditsOnlyIfMemoryIsShort(t *testing.T) {
	t.Parallel()
	element := strings.Repeat("x", 999_999)
	for name, c := range map[string]struct {
		change  string
		isShort bool
		want    session.Code
	}{
		"large edits":           {"lset large%d 1 " + element, true, session.CodeOverloaded},
		"large edits with room": {"lset large%d 1 " + element, false, ""},
		"small edits":           {"lset large%d 0 z", true, ""},
		"removals with room":    {"ltrim large%d 0 0", false, session.CodeOverloaded},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a := newShop(t, fsm.Options{IsMemoryShort: func() bool { return c.isShort }})
			a.doForLargeKeys("rpush large%d y " + element)
			if err := a.readBesideChanges(c.change, smallNodeBytes); session.CodeOf(err) != c.want {
				t.Errorf("got %v, want the code %q", err, c.want)
			}
		})
	}
}

func TestScript_IsInterruptedIfItRetainsTooMuch(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		change func(*shop, fsm.SpeculativeTx)
		want   session.Code
	}{
		"flush":    {func(a *shop, _ fsm.SpeculativeTx) { a.doAll("flushdb") }, session.CodeOverloaded},
		"snapshot": {func(a *shop, _ fsm.SpeculativeTx) { restoreInto(a, snapshotOf(a.t, a.m)) }, session.CodeOverloaded},
		"closed":   {func(a *shop, d fsm.SpeculativeTx) { d.Close(); a.doAll("flushdb") }, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a := newShop(t, fsm.Options{})
			a.doForLargeKeys("setrange large%d 999999 x")
			a.must(reportMemory(smallNodeBytes, ""))
			draft := a.m.NewSpeculativeTx(fsm.LocalRunOptions{Key: keyOf(0)})
			draft.Begin(transaction(0), nil)
			if _, err := draft.Run(existsOfLargeKeys()); err != nil {
				t.Fatal(err)
			}
			draft.End()
			var got error
			draft.Begin(transaction(0), func(err error) { got = err }) // it has the keys of the first, too
			c.change(a, draft)
			if session.CodeOf(got) != c.want {
				t.Errorf("got %v, want the code %q", got, c.want)
			}
		})
	}
}

// Not parallel: it measures the heap.
func TestScript_RetainsNoNeighboursOfItsKeys(t *testing.T) {
	const keys, loaded, maxBytesPerKey = 24_000, 1000, 1000 // a bucket has about 2,500
	a := newShop(t, fsm.Options{})
	name := func(n int) string { return fmt.Sprintf("%064d", n) }
	a.fill(func(n int) *fsmpb.Command { return ofShop(operation("set", name(n), name(n)), n) }, keys)
	draft := a.m.NewSpeculativeTx(fsm.LocalRunOptions{Key: keyOf(0)})
	draft.Begin(transaction(0), nil)
	for n := range loaded {
		if _, err := draft.RunUnrecorded(operation("get", name(n))); err != nil {
			t.Fatal(err)
		}
	}
	a.doAll("flushdb")
	retained := testutil.ReleasedBytes(func() {
		draft.Close()
		draft = nil
	})
	if retained > loaded*maxBytesPerKey {
		t.Errorf("the script has retained %d bytes for each key, want at most %d", retained/loaded, maxBytesPerKey)
	}
	runtime.KeepAlive(a)
}
