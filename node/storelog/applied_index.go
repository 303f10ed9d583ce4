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

func (p *appliedIndex) load() uint64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.index
}

func (p *appliedIndex) store(index uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.index = index
	if p.changed != nil {
		close(p.changed)
		p.changed = nil
	}
}

func (p *appliedIndex) wait(ctx context.Context, index uint64) error {
	for {
		p.mu.Lock()
		if p.index >= index {
			p.mu.Unlock()
			return nil
		}
		if p.changed == nil {
			p.changed = make(chan struct{})
		}
		changed := p.changed
		p.mu.Unlock()
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
