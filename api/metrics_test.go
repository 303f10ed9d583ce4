package api_test

import (
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hydrastore/hydrastore/api"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/session"
)

func TestMetrics_LimitsConcurrentScrapes(t *testing.T) {
	t.Parallel()
	const limit = 2
	var started atomic.Int32
	finish := make(chan struct{})
	registry := prometheus.NewRegistry()
	registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "slow"}, func() float64 {
		if started.Add(1) <= limit {
			<-finish
		}
		return 0
	}))
	h := newFixture(t, func(c *api.Config) { c.Registerer, c.Gatherer = registry, registry })
	scrape := request{method: "GET", target: "/metrics"}
	var scrapes sync.WaitGroup
	finishScrapes := sync.OnceFunc(func() {
		close(finish)
		scrapes.Wait()
	})
	defer finishScrapes()
	for range limit {
		scrapes.Go(func() { h.do(scrape) })
	}
	testutil.Eventually(t, "the scrapes to start", func() bool { return started.Load() == limit })

	wantProblem(t, h.do(scrape), http.StatusServiceUnavailable, session.CodeUnavailable)
	if got := started.Load(); got != limit {
		t.Errorf("got %d scrapes at once, want %d", got, limit)
	}
	finishScrapes()
	if got := h.do(scrape).StatusCode; got != http.StatusOK {
		t.Errorf("after the scrapes: got %d, want 200", got)
	}
}

func TestMetrics_NotPublicWithAdminListener(t *testing.T) {
	t.Parallel()
	h := newFixture(t, func(c *api.Config) { c.AdminListener = true })
	p := wantProblem(t, h.do(request{method: "GET", target: "/metrics"}), http.StatusNotFound, session.CodeNotFound)
	if !strings.Contains(p.Detail, "api.admin_listen") {
		t.Errorf("got %q, want the setting named", p.Detail)
	}
}
