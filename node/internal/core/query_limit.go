package core

import (
	"context"
	"runtime"

	"github.com/hydrastore/hydrastore/internal/contract"
)

// QueryLimiter bounds the expensive queries of a node: searches, histories and previews. It leaves half of the
// processors to checks and logins.
type QueryLimiter struct{ slots chan struct{} }

// NewQueryLimiter returns a limiter for the current GOMAXPROCS.
func NewQueryLimiter() *QueryLimiter {
	return &QueryLimiter{slots: make(chan struct{}, max(1, runtime.GOMAXPROCS(0)/2))}
}

// Acquire waits for a slot until ctx is done. On success the caller must call done once.
func (l *QueryLimiter) Acquire(ctx context.Context) (done func(), err error) {
	select {
	case l.slots <- struct{}{}:
		return func() { <-l.slots }, nil
	case <-ctx.Done():
		return nil, contract.AsError("wait for other searches", ctx.Err())
	}
}
