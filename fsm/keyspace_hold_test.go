package fsm_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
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

func TestDryRunUnlocked_IsInterruptedIfItRetainsTooMuch(t *testing.T) {
	t.Parallel()
	const setString = "setrange large%d 999999 x"
	element := strings.Repeat("x", 999_999)
	for name, c := range map[string]struct {
		store, change string
		nodeBytes     int64
		want          session.Code
	}{
		"overwritten strings": {setString, "setrange large%d 0 y", smallNodeBytes, session.CodeOverloaded},
		"deleted keys":        {setString, "del large%d", smallNodeBytes, session.CodeOverloaded},
		"flush":               {setString, "flushdb", smallNodeBytes, session.CodeOverloaded},
		"overwritten elements": {
			"rpush large%d " + element, "lset large%d 0 " + element, smallNodeBytes, session.CodeOverloaded,
		},
		"small changes": {"rpush large%d y " + element, "lset large%d 0 z", smallNodeBytes, ""},
		"other keys":    {setString, "setrange other 0 %d", smallNodeBytes, ""},
		"free memory":   {setString, "setrange large%d 0 y", 1 << 30, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a := newShop(t, fsm.Options{})
			a.doForLargeKeys(c.store)
			a.doAll("setrange other 999999 x")
			tx := transaction(0, existsOfLargeKeys(), a.slowScan())
			a.must(reportMemory(c.nodeBytes, ""))
			options := fsm.LocalRunOptions{Key: keyOf(0), Checkpoint: sync.OnceFunc(func() { a.doForLargeKeys(c.change) })}
			if d := a.m.DryRunUnlocked(t.Context(), options, tx); session.CodeOf(d.Err) != c.want {
				t.Errorf("got %v, want the code %q", d.Err, c.want)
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
