package kv

import (
	"context"
	"sync"
	"time"
)

// retryDelay equals the RetryAfter of fairqueue.ErrOverloaded.
const retryDelay = time.Second

// backgroundTasks owns reclassifications and the workers of the ownerBacklog. It is safe for concurrent use.
type backgroundTasks struct {
	mu      sync.Mutex // orders start and close
	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup
}

func newBackgroundTasks() *backgroundTasks {
	ctx, cancel := context.WithCancel(context.Background())
	return &backgroundTasks{ctx: ctx, cancel: cancel}
}

// start runs task on a new goroutine, unless close has been called.
func (b *backgroundTasks) start(task func(context.Context)) (started bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.isClosed() {
		return false
	}
	b.running.Go(func() { task(b.ctx) })
	return true
}

func (b *backgroundTasks) isClosed() bool { return b.ctx.Err() != nil }

// close cancels the tasks, and waits for them.
func (b *backgroundTasks) close() {
	b.mu.Lock()
	b.cancel()
	b.mu.Unlock()
	b.running.Wait()
}

// awaitRetry waits for retryDelay, or until ctx is done.
func awaitRetry(ctx context.Context) {
	select {
	case <-time.After(retryDelay):
	case <-ctx.Done():
	}
}
