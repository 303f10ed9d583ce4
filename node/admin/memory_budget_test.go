package admin_test

import (
	"context"
	"log/slog"
	"math"
	"strings"
	"sync"
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

// logOutput is the text of a logger. It is safe for concurrent use.
type logOutput struct {
	mu   sync.Mutex
	text strings.Builder
}

func (o *logOutput) Write(line []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.Write(line)
}

func (o *logOutput) contains(text string) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return strings.Contains(o.text.String(), text)
}

func newServerWithLogOutput(t *testing.T) (*nodetest.Server, *logOutput) {
	t.Helper()
	out := &logOutput{}
	return nodetest.New(t, nodetest.Options{Logger: slog.New(slog.NewTextHandler(out, nil))}), out
}

func TestMemoryReport_WarnsOfBudgetBelowData(t *testing.T) {
	t.Parallel()
	s, out := newServerWithLogOutput(t)
	shop, err := s.CreateApplication(t.Context(), contract.Call{Operator: true}, session.Application{Name: "shop"})
	if err != nil {
		t.Fatal(err)
	}
	nodetest.FillCache(t, s, shop.Key, 6<<20)
	for _, c := range []struct {
		nodeBytes   int64 // of which a sixteenth is the budget
		wantWarning bool
	}{{128 << 20, false}, {64 << 20, true}} {
		if err := s.ReportMemoryLimit(t.Context(), fsm.NodeMemory{Node: s.Log.NodeID(), Bytes: c.nodeBytes}); err != nil {
			t.Fatal(err)
		}
		if got := out.contains("budget to less than its data"); got != c.wantWarning {
			t.Errorf("with %d bytes, the node has warned: %v, want %v", c.nodeBytes, got, c.wantWarning)
		}
	}
}

func TestMemoryReport_LogsRejection(t *testing.T) {
	t.Parallel()
	s, out := newServerWithLogOutput(t)
	ctx, cancel := context.WithCancel(t.Context())
	var loop sync.WaitGroup
	defer loop.Wait()
	defer cancel()
	loop.Go(func() {
		s.ReportMemoryLimitLoop(ctx, func() fsm.NodeMemory {
			return fsm.NodeMemory{Node: s.Log.NodeID(), Bytes: math.MaxInt64}
		})
	})
	testutil.Eventually(t, "the warning", func() bool { return out.contains("reporting this node's memory failed") })
}
