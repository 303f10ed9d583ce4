package redis_test

import (
	"cmp"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/node/storelog/redis"
)

const waitTimeout = 30 * time.Second // generous, for a busy machine

// withFastHealthChecks shortens the health check interval.
func withFastHealthChecks(c redis.Config) redis.Config {
	c.HealthInterval = 20 * time.Millisecond
	return c
}

// withLongTimeouts raises unset timeouts, because the test machine may be busy.
func withLongTimeouts(c redis.Config) redis.Config {
	c.Timeout, c.DialTimeout = cmp.Or(c.Timeout, waitTimeout), cmp.Or(c.DialTimeout, waitTimeout)
	return c
}

func open(t *testing.T, c redis.Config) *redis.Store {
	t.Helper()
	s, err := redis.Open(t.Context(), withLongTimeouts(c))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	return s
}

// logBuffer collects a Store's log output.
type logBuffer struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *logBuffer) logger() *slog.Logger { return slog.New(slog.NewTextHandler(l, nil)) }

// Write implements io.Writer.
func (l *logBuffer) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(line)
}

// String returns the output so far.
func (l *logBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}
