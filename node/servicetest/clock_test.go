package servicetest_test

import (
	"context"
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hydrastore/hydrastore/node/storelog"
)

// clock is shared by all servers of a log and its store. Only advance moves it, however slow the machine is, except
// that each reading adds a microsecond so that servers can order events.
type clock struct {
	mu     sync.Mutex
	start  time.Time
	passed time.Duration
}

func newClock() *clock { return &clock{start: time.Now()} }

// Monotonic implements node.Clock.
func (c *clock) Monotonic() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.passed += time.Microsecond
	return c.passed
}

// Wall implements node.Clock.
func (c *clock) Wall() time.Time { return c.start.Add(c.Monotonic()) }

func (c *clock) advance(d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.passed += d
}

// storeWithClock is a store with a replaced clock.
type storeWithClock struct {
	storelog.Store
	now func() time.Time
}

func (t storeWithClock) Get(ctx context.Context, names ...string) ([]storelog.Record, time.Time, error) {
	records, _, err := t.Store.Get(ctx, names...)
	return records, t.now(), err
}

// Close lets the node close the store, which would otherwise reconnect until the process ends.
func (t storeWithClock) Close() error {
	if c, ok := t.Store.(io.Closer); ok {
		return c.Close()
	}
	return nil
}

// lossyStore loses the response to every tenth write. Half of those writes succeed.
type lossyStore struct {
	storelog.Store
	writes atomic.Int64
}

func (f *lossyStore) Put(
	ctx context.Context, name string, value []byte, was string, options ...storelog.WriteOption,
) (string, error) {
	n := f.writes.Add(1)
	if n%20 == 0 {
		return "", errors.New("the request is lost")
	}
	version, err := f.Store.Put(ctx, name, value, was, options...)
	if n%20 == 10 && err == nil {
		return "", errors.New("the response is lost")
	}
	return version, err
}
