package storelog

import (
	"context"
	"sync"
)

// appliedIndex holds the last applied index and lets goroutines wait for it.
type appliedIndex struct {
	mu      sync.Mutex
	index   uint64
	changed chan struct{} // closed at the next change; nil if there are no waiters
}

func (a *appliedIndex) load() uint64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.index
}

func (a *appliedIndex) store(index uint64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.index = index
	if a.changed != nil {
		close(a.changed)
		a.changed = nil
	}
}

func (a *appliedIndex) wait(ctx context.Context, index uint64) error {
	for {
		a.mu.Lock()
		if a.index >= index {
			a.mu.Unlock()
			return nil
		}
		if a.changed == nil {
			a.changed = make(chan struct{})
		}
		changed := a.changed
		a.mu.Unlock()
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
