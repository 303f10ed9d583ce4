package storelog

import (
	"context"
	"sync"
)

// progress holds the last applied index and lets goroutines wait for it.
type progress struct {
	mu      sync.Mutex
	index   uint64
	changed chan struct{} // closed at the next change; nil if there are no waiters
}

func (p *progress) load() uint64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.index
}

func (p *progress) store(index uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.index = index
	if p.changed != nil {
		close(p.changed)
		p.changed = nil
	}
}

func (p *progress) wait(ctx context.Context, index uint64) error {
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
