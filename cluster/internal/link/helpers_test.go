package link_test

import (
	"bytes"
	"context"
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/cluster/internal/link"
	"github.com/hydrastore/hydrastore/internal/testutil"
)

// waitLimit limits every wait. It only detects hangs: a thousand calls with megabytes of data are slow on a busy
// machine.
const waitLimit = 2 * time.Minute

// as returns an Identity setting that never changes.
func as(node, cluster string) func() link.Identity {
	return func() link.Identity { return link.Identity{NodeID: node, ClusterID: cluster} }
}

// open opens a link on a free loopback port and closes it when the test ends. Links without credentials get keyA.
func open(tb testing.TB, cfg link.Config) *link.Link {
	tb.Helper()
	if cfg.TLS == nil && cfg.GossipKey == nil && cfg.GossipKeys == nil {
		cfg.GossipKey = keyA
	}
	if cfg.Listen == "" {
		cfg.Listen = testutil.ReserveAddress(tb)
	}
	l, err := link.Open(cfg)
	if err != nil {
		tb.Fatalf("open link: %v", err)
	}
	tb.Cleanup(func() {
		if err := l.Close(); err != nil {
			tb.Errorf("close link: %v", err)
		}
	})
	return l
}

// echo returns its payload.
func echo(_ context.Context, _ link.Identity, payload []byte) ([]byte, error) { return payload, nil }

// bounded returns a context that expires only if the test hangs.
func bounded(tb testing.TB) context.Context {
	tb.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), waitLimit)
	tb.Cleanup(cancel)
	return ctx
}

// logBuffer is a log that a test can read while it is written.
type logBuffer struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

func (b *logBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.Write(p)
}

func (b *logBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.String()
}

func (b *logBuffer) logger() *slog.Logger { return slog.New(slog.NewJSONHandler(b, nil)) }
