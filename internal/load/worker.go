package load

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/hydrastore/hydrastore/session"
)

// Workload is the mix of operations that a caller repeats.
type Workload string

const (
	Create Workload = "create"
	Check  Workload = "check"
	Mixed  Workload = "mixed" // 93 % checks, 4 % creates, 3 % logouts, as in a web application
)

// maxCreated limits the keys that a caller remembers for logging out.
const maxCreated = 1024

// worker is used by one goroutine.
type worker struct {
	generator *Generator
	store     Store
	user      int // user number for the next session; differs between workers
	step      int
	random    *rand.Rand
	created   []session.Key // this caller's active sessions
	stats     map[string]*OpStats
}

func newWorker(l *Generator, number, workerCount int) *worker {
	return &worker{
		generator: l, store: l.Stores[(l.First+number)%len(l.Stores)], user: number, step: workerCount,
		stats:  map[string]*OpStats{},
		random: rand.New(rand.NewPCG(uint64(number), l.Responses.all.Load())),
	}
}

// run sends requests until the context running is done. A request in flight at that point completes under ctx and is
// counted, because dropping it would hide the slowest ones.
func (w *worker) run(ctx, runCtx context.Context) {
	for runCtx.Err() == nil {
		name, do := w.nextOperation()
		begin := time.Now()
		err := do(ctx)
		took := time.Since(begin)
		if ctx.Err() != nil {
			return // interrupted, so not a valid sample
		}
		w.recordResult(name, took, err)
		if err != nil {
			pauseAfterError(runCtx)
		}
	}
}

func (w *worker) nextOperation() (name string, do func(context.Context) error) {
	switch w.generator.Workload {
	case Create:
		return "create", w.createSession
	case Mixed:
		switch n := w.random.IntN(100); {
		case n < 4:
			return "create", w.createSession
		case n < 7 && len(w.created) > 0:
			return "logout", w.logout
		}
	}
	return "check", w.checkSession
}

func (w *worker) createSession(ctx context.Context) error {
	w.user += w.step
	key, err := w.store.Create(ctx, userForSession(w.user), w.generator.Policy)
	if err == nil && len(w.created) < maxCreated {
		w.created = append(w.created, key)
	}
	return err
}

func (w *worker) checkSession(ctx context.Context) error {
	key := w.generator.keys[w.random.IntN(len(w.generator.keys))]
	return w.store.Check(ctx, key, w.generator.Consistency)
}

func (w *worker) logout(ctx context.Context) error {
	last := len(w.created) - 1
	key := w.created[last]
	w.created = w.created[:last]
	return w.store.Logout(ctx, key)
}

func (w *worker) recordResult(name string, took time.Duration, err error) {
	if w.stats[name] == nil {
		w.stats[name] = newOpStats()
	}
	w.stats[name].record(took, err)
	w.generator.Responses.add(err)
}

// pauseAfterError keeps a caller from spinning when its requests fail immediately.
func pauseAfterError(runCtx context.Context) {
	const afterError = 10 * time.Millisecond
	select {
	case <-runCtx.Done():
	case <-time.After(afterError):
	}
}
