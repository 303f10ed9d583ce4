package load

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/hydrastore/hydrastore/session"
)

// Work is what a caller does over and over.
type Work string

const (
	Create Work = "create"
	Check  Work = "check"
	Mixed  Work = "mixed" // 93 % checks, 4 % creates, 3 % log-outs, as in a web application
)

// maxOwn bounds the keys that a caller remembers for logging out.
const maxOwn = 1024

// caller is used by one goroutine.
type caller struct {
	load   *Load
	store  Store
	user   int // of the next session; callers have different ones
	step   int
	random *rand.Rand
	own    []session.Key // made by this caller and still alive
	seen   map[string]*Seen
}

func newCaller(l *Load, number, callers int) *caller {
	return &caller{
		load: l, store: l.Stores[(l.First+number)%len(l.Stores)], user: number, step: callers, seen: map[string]*Seen{},
		random: rand.New(rand.NewPCG(uint64(number), l.Answered.all.Load())),
	}
}

// work goes on until running ends. A request that is under way then is waited for with ctx and counted: cutting it off
// would hide the slowest ones.
func (c *caller) work(ctx, running context.Context) {
	for running.Err() == nil {
		name, do := c.next()
		begin := time.Now()
		err := do(ctx)
		took := time.Since(begin)
		if ctx.Err() != nil {
			return // the person has had enough; this is no measurement
		}
		c.count(name, took, err)
		if err != nil {
			pause(running)
		}
	}
}

func (c *caller) next() (name string, do func(context.Context) error) {
	switch c.load.Work {
	case Create:
		return "create", c.create
	case Mixed:
		switch n := c.random.IntN(100); {
		case n < 4:
			return "create", c.create
		case n < 7 && len(c.own) > 0:
			return "logout", c.logout
		}
	}
	return "check", c.check
}

func (c *caller) create(ctx context.Context) error {
	c.user += c.step
	key, err := c.store.Create(ctx, userOf(c.user), c.load.Policy)
	if err == nil && len(c.own) < maxOwn {
		c.own = append(c.own, key)
	}
	return err
}

func (c *caller) check(ctx context.Context) error {
	key := c.load.keys[c.random.IntN(len(c.load.keys))]
	return c.store.Check(ctx, key, c.load.Consistency)
}

func (c *caller) logout(ctx context.Context) error {
	last := len(c.own) - 1
	key := c.own[last]
	c.own = c.own[:last]
	return c.store.Logout(ctx, key)
}

func (c *caller) count(name string, took time.Duration, err error) {
	if c.seen[name] == nil {
		c.seen[name] = newSeen()
	}
	c.seen[name].record(took, err)
	c.load.Answered.add(err)
}

// pause keeps a caller whose requests fail at once from spinning.
func pause(running context.Context) {
	const afterError = 10 * time.Millisecond
	select {
	case <-running.Done():
	case <-time.After(afterError):
	}
}
