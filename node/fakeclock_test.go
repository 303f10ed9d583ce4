package node_test

import (
	"sync"
	"time"
)

// fakeClock is a clock that tests control. Its monotonic part follows the real clock unless it is frozen.
type fakeClock struct {
	mu     sync.Mutex
	frozen bool
	step   time.Duration // added to a frozen clock at each monotonic reading
	start  time.Time
	wall   time.Duration // error of the wall clock
	mono   time.Duration // added to the monotonic clock and to the wall clock
}

func newFakeClock() *fakeClock { return &fakeClock{start: time.Now()} }

func (c *fakeClock) Wall() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.start.Add(c.elapsedLocked() + c.wall)
}

func (c *fakeClock) Monotonic() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mono += c.step
	return c.elapsedLocked()
}

func (c *fakeClock) elapsedLocked() time.Duration {
	if c.frozen {
		return c.mono
	}
	return time.Since(c.start) + c.mono
}

// advance moves the clock forward.
func (c *fakeClock) advance(d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mono += d
}

// advanceTogether advances the clocks of a cluster atomically, so that no node observes skew.
func advanceTogether(clocks []*fakeClock, d time.Duration) {
	for _, c := range clocks {
		c.mu.Lock()
		defer c.mu.Unlock()
	}
	for _, c := range clocks {
		c.mono += d
	}
}

// freezeTogether stops the clocks, so that only advance moves them, however slow the machine is. Each reading adds a
// microsecond, so that nodes can still order events.
func freezeTogether(clocks []*fakeClock) {
	for _, c := range clocks {
		c.mu.Lock()
		defer c.mu.Unlock()
	}
	now := time.Now()
	for _, c := range clocks {
		if !c.frozen {
			c.mono, c.frozen, c.step = c.mono+now.Sub(c.start), true, time.Microsecond
		}
	}
}

// setWallError skews the wall clock by d.
func (c *fakeClock) setWallError(d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.wall = d
}
