package service

import (
	"context"
	"runtime"

	"github.com/hydrastore/hydrastore/internal/contract"
)

// newQuerySlots returns the semaphore for expensive queries: searches, histories and previews. It leaves half of the
// processors to checks and logins.
func newQuerySlots() chan struct{} { return make(chan struct{}, max(1, runtime.GOMAXPROCS(0)/2)) }

// acquireQuerySlot waits for a slot until ctx is done. On success the caller must call done once.
func (s *Service) acquireQuerySlot(ctx context.Context) (done func(), err error) {
	select {
	case s.querySlots <- struct{}{}:
		return func() { <-s.querySlots }, nil
	case <-ctx.Done():
		return nil, contract.AsError("wait for other searches", ctx.Err())
	}
}
