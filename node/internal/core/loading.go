package core

import (
	"cmp"
	"context"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
)

const (
	// maxLoadingWait hides the load of a small snapshot. It is the time by which the default attempt timeout of the Go
	// client exceeds the default request timeout.
	maxLoadingWait = 2 * time.Second
	loadingPoll    = 25 * time.Millisecond
)

// AwaitState waits for at most 2 s while this node loads a snapshot. Errors: CodeUnavailable.
func (c *Core) AwaitState(ctx context.Context) error {
	if c.hasState() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, maxLoadingWait)
	defer cancel()
	for !c.hasState() {
		if err := c.loadedState.wait(ctx); err != nil {
			return c.errLoading()
		}
	}
	return nil
}

func (c *Core) hasState() bool { return !c.fsm.Summary().Loading }

func (c *Core) errLoading() error {
	return contract.ErrStarting(cmp.Or(c.log.WaitReason(), "it is loading a snapshot"))
}
