package service_test

import (
	"runtime"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

// TestALateUseKeepsNoSessionLonger: its entry comes five seconds after the answer, as when the leader is lost in
// between.
func TestALateUseKeepsNoSessionLonger(t *testing.T) {
	t.Parallel()
	n := nodetest.New(t, nodetest.Options{})
	key := n.AddUser(t, "ada", "a password of ada")
	call := session.Call{Key: key}
	first, err := n.Look(t.Context(), call)
	if err != nil {
		t.Fatal(err)
	}
	// Past half of the touch window a use is written, and nobody waits for that.
	if err := n.Log.Advance(session.DefaultIdleTimeout / session.TouchWindowFraction * 3 / 4); err != nil {
		t.Fatal(err)
	}
	n.Log.Delay(5 * time.Second)
	used, err := n.Check(t.Context(), call)
	if err != nil {
		t.Fatal(err)
	}
	for {
		written, err := n.Look(t.Context(), call)
		if err != nil {
			t.Fatal(err)
		}
		if written.LastUsedAt.After(first.LastUsedAt) {
			if late := written.ExpiresAt.Sub(used.ExpiresAt); late > 0 {
				t.Errorf("the session ends %v after the end that was promised", late)
			}
			return
		}
		runtime.Gosched()
	}
}
