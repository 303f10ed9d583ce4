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
	load    *Generator
	store   Store
	user    int // user number for the next session; differs between workers
	step    int
	random  *rand.Rand
	created []session.Key // this caller's active sessions
	stats   map[string]*OpStats
}

func newWorker(l *Generator, number, workerCount int) *worker {
	return &worker{
		load: l, store: l.Stores[(l.First+number)%len(l.Stores)], user: number, step: workerCount,
		stats:  map[string]*OpStats{},
		random: rand.New(rand.NewPCG(uint64(number), l.Responses.all.Load())),
	}
}

// run sends requests until the context running is done. A request in flight at that point completes under ctx and is
// counted, because dropping it would hide the slowest ones.
func (c *worker) run(ctx, runCtx context.Context) {
	for runCtx.Err() == nil {
		name, do := c.nextOperation()
		begin := time.Now()
		err := do(ctx)
		took := time.Since(begin)
		if ctx.Err() != nil {
			return // interrupted, so not a valid sample
		}
		c.recordResult(name, took, err)
		if err != nil {
			pauseAfterError(runCtx)
		}
	}
}

func (c *worker) nextOperation() (name string, do func(context.Context) error) {
	switch c.load.Workload {
	case Create:
		return "create", c.createSession
	case Mixed:
		switch n := c.random.IntN(100); {
		case n < 4:
			return "create", c.createSession
		case n < 7 && len(c.created) > 0:
			return "logout", c.logout
		}
	}
	return "check", c.checkSession
}

func (c *worker) createSession(ctx context.Context) error {
	c.user += c.step
	key, err := c.store.Create(ctx, userForSession(c.user), c.load.Policy)
	if err == nil && len(c.created) < maxCreated {
		c.created = append(c.created, key)
	}
	return err
}

func (c *worker) checkSession(ctx context.Context) error {
	key := c.load.keys[c.random.IntN(len(c.load.keys))]
	return c.store.Check(ctx, key, c.load.Consistency)
}

func (c *worker) logout(ctx context.Context) error {
	last := len(c.created) - 1
	key := c.created[last]
	c.created = c.created[:last]
	return c.store.Logout(ctx, key)
}

func (c *worker) recordResult(name string, took time.Duration, err error) {
	if c.stats[name] == nil {
		c.stats[name] = newOpStats()
	}
	c.stats[name].record(took, err)
	c.load.Responses.add(err)
}

// pauseAfterError keeps a caller from spinning when its requests fail immediately.
func pauseAfterError(runCtx context.Context) {
	const afterError = 10 * time.Millisecond
	select {
	case <-runCtx.Done():
	case <-time.After(afterError):
	}
}
