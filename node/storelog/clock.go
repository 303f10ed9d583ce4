package storelog

import (
	"sync"
	"time"
)

// storeClock extrapolates the store's time between its responses.
type storeClock struct {
	monotonic func() time.Duration

	mu         sync.Mutex
	first      time.Time     // the store's first timestamp
	now        time.Time     // the store's latest timestamp; zero = none yet
	observedAt time.Duration // monotonic
}

// observe records the timestamp of a response. The store took it slightly earlier, so this clock is never ahead of the
// store's.
func (c *storeClock) observe(now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.first.IsZero() {
		c.first = now
	}
	c.now, c.observedAt = now, c.monotonic()
}

// firstObservedTimeMS returns the timestamp of the first response.
func (c *storeClock) firstObservedTimeMS() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.first.UnixMilli()
}

// nowMS returns the time in Unix milliseconds, or 0 before the first response.
func (c *storeClock) nowMS() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.now.IsZero() {
		return 0
	}
	return c.now.Add(c.monotonic() - c.observedAt).UnixMilli()
}
