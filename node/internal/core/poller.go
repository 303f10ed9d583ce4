package core

import (
	"context"
	"sync/atomic"
	"time"
)

// poller lets many goroutines wait for a condition, which only one of them polls. It is safe for concurrent use.
type poller struct {
	condition func() bool
	interval  time.Duration

	polling chan struct{}                 // full while a waiter polls
	met     atomic.Pointer[chan struct{}] // closed and replaced when a poll succeeds
}

func newPoller(condition func() bool, interval time.Duration) *poller {
	p := &poller{condition: condition, interval: interval, polling: make(chan struct{}, 1)}
	met := make(chan struct{})
	p.met.Store(&met)
	return p
}

// wait returns nil after a successful poll, or the context's error. The caller must check the condition again.
func (p *poller) wait(ctx context.Context) error {
	select {
	case <-*p.met.Load():
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case p.polling <- struct{}{}:
	}
	defer func() { <-p.polling }()
	for !p.condition() {
		select {
		case <-time.After(p.interval):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	next := make(chan struct{})
	met := p.met.Swap(&next)
	close(*met)
	return nil
}
