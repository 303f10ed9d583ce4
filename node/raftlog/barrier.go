package raftlog

import (
	"context"
	"slices"
	"sync"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
)

// barrierQueue holds functions to run on the apply goroutine between two entries.
type barrierQueue struct {
	mu      sync.Mutex
	waiting []*barrierTask
}

type barrierTask struct {
	run  func()
	done chan struct{} // closed when run has returned
}

func (b *barrierQueue) add(f func()) *barrierTask {
	b.mu.Lock()
	defer b.mu.Unlock()
	p := &barrierTask{run: f, done: make(chan struct{})}
	b.waiting = append(b.waiting, p)
	return p
}

// withdraw removes p from the queue. It returns false if p has already started.
func (b *barrierQueue) withdraw(p *barrierTask) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	i := slices.Index(b.waiting, p)
	if i >= 0 {
		b.waiting = slices.Delete(b.waiting, i, i+1)
	}
	return i >= 0
}

// run runs the queued functions. The apply goroutine calls it after each entry.
func (b *barrierQueue) run() {
	b.mu.Lock()
	waiting := b.waiting
	b.waiting = nil
	b.mu.Unlock()
	for _, p := range waiting {
		p.run()
		close(p.done)
	}
}

// RunAtBarrier runs f between two entries, once this node has applied every write acknowledged before the call. f
// blocks the apply loop, so it must be quick. If RunAtBarrier returns an error, f has not run and will not run.
func (l *Log) RunAtBarrier(ctx context.Context, f func()) error {
	if err := l.submitNoOp(ctx); err != nil { // also advances the replicated clock
		return err
	}
	for {
		p := l.barriers.add(f)
		err := l.submitNoOp(ctx) // f must not depend on other traffic
		if !l.barriers.withdraw(p) {
			<-p.done
			return nil
		}
		if err != nil {
			return err
		}
		// A snapshot replaced the entry, so f did not run. Retry.
	}
}

// submitNoOp submits a no-op and waits until this node has applied it.
func (l *Log) submitNoOp(ctx context.Context) error {
	_, index, err := l.Submit(ctx, &fsmpb.Command{Kind: &fsmpb.Command_NoOp{NoOp: &fsmpb.NoOp{}}})
	if err != nil {
		return err
	}
	return l.WaitApplied(ctx, index)
}
