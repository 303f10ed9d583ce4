package raftlog

import (
	"context"
	"slices"
	"sync"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
)

// between holds functions that are to run on the applying goroutine, between two entries.
type between struct {
	mu      sync.Mutex
	waiting []*pause
}

type pause struct {
	run  func()
	done chan struct{} // closed when run has returned
}

func (b *between) add(f func()) *pause {
	b.mu.Lock()
	defer b.mu.Unlock()
	p := &pause{run: f, done: make(chan struct{})}
	b.waiting = append(b.waiting, p)
	return p
}

// withdraw returns false when the function has run, or is running.
func (b *between) withdraw(p *pause) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	i := slices.Index(b.waiting, p)
	if i >= 0 {
		b.waiting = slices.Delete(b.waiting, i, i+1)
	}
	return i >= 0
}

// run is called by the applying goroutine after each entry.
func (b *between) run() {
	b.mu.Lock()
	waiting := b.waiting
	b.waiting = nil
	b.mu.Unlock()
	for _, p := range waiting {
		p.run()
		close(p.done)
	}
}

// Between runs f between two entries, when this node has applied everything that was acknowledged anywhere before the
// call. No entry is applied while f runs, so f must be quick. After an error f has not run and will not.
func (l *Log) Between(ctx context.Context, f func()) error {
	if err := l.submitNothing(ctx); err != nil { // also brings the replicated clock up to date
		return err
	}
	for {
		p := l.between.add(f)
		err := l.submitNothing(ctx) // f must not wait for somebody else's entry
		if !l.between.withdraw(p) {
			<-p.done
			return nil
		}
		if err != nil {
			return err
		}
		// A snapshot has taken the place of the entry: this node has not applied it.
	}
}

// submitNothing returns when this node has applied a new entry that changes nothing.
func (l *Log) submitNothing(ctx context.Context) error {
	_, index, err := l.Submit(ctx, &fsmpb.Command{Kind: &fsmpb.Command_NoOp{NoOp: &fsmpb.NoOp{}}})
	if err != nil {
		return err
	}
	return l.WaitApplied(ctx, index)
}
