package service

import (
	"context"
	"runtime"

	"github.com/hydrastore/hydrastore/session"
)

// newHeavy has a place for each search, history or preview that runs. Half of the processors are left to checks and
// log-ins, however many admins ask at once.
func newHeavy() chan struct{} { return make(chan struct{}, max(1, runtime.GOMAXPROCS(0)/2)) }

// waitForHeavy waits for a place, at most as long as the request may take. done must be called once after it.
func (s *Service) waitForHeavy(ctx context.Context) (done func(), err error) {
	select {
	case s.heavy <- struct{}{}:
		return func() { <-s.heavy }, nil
	case <-ctx.Done():
		return nil, session.AsError("wait for other searches", ctx.Err())
	}
}
