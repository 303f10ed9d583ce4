package core

import (
	"context"
	"runtime"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
)

// newQuerySlots leaves half of the processors to checks and logins.
func newQuerySlots() *fairqueue.Semaphore {
	return fairqueue.NewSemaphore(runtime.GOMAXPROCS(0)/2, "searches")
}

// AcquireQuerySlot waits until the caller may run an expensive query: a search, a history or a preview. Users share the
// slots fairly. On success the caller must call release. Errors: CodeOverloaded.
func (c *Core) AcquireQuerySlot(ctx context.Context, call contract.Call) (release func(), err error) {
	owner := c.fsm.KeyOwner(call.Key.Hash())
	release, err = c.querySlots.Acquire(ctx, owner.Name)
	if err != nil {
		c.CountShed(owner)
	}
	return release, err
}
