package sessions_test

import (
	"runtime"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/policyfield"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

// The touch is applied five seconds after the response, as happens during a leader change.
func TestTouch_DelayedEntryDoesNotExtendSession(t *testing.T) {
	t.Parallel()
	n := nodetest.New(t, nodetest.Options{})
	key := n.AddUser(t, "ada", "a password of ada")
	call := contract.Call{Key: key}
	initial, err := n.Peek(t.Context(), call)
	if err != nil {
		t.Fatal(err)
	}
	// Past half of the touch window a use is written asynchronously.
	if err := n.Log.Advance(policyfield.DefaultIdleTimeout / session.TouchWindowFraction * 3 / 4); err != nil {
		t.Fatal(err)
	}
	n.Log.Delay(5 * time.Second)
	used, err := n.Check(t.Context(), call)
	if err != nil {
		t.Fatal(err)
	}
	for {
		written, err := n.Peek(t.Context(), call)
		if err != nil {
			t.Fatal(err)
		}
		if written.LastUsedAt.After(initial.LastUsedAt) {
			if late := written.ExpiresAt.Sub(used.ExpiresAt); late > 0 {
				t.Errorf("the session ends %v after the end that was promised", late)
			}
			return
		}
		runtime.Gosched()
	}
}
