package api_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hydrastore/hydrastore/api"
	"github.com/hydrastore/hydrastore/session"
)

// newScrapeFixture calls gather during each scrape.
func newScrapeFixture(t *testing.T, gather func()) *fixture {
	registry := prometheus.NewRegistry()
	registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "probe"}, func() float64 {
		gather()
		return 0
	}))
	return newFixture(t, func(c *api.Config) { c.Gatherer, c.Registerer = registry, prometheus.NewRegistry() })
}

func (h *fixture) scrapeFrom(ctx context.Context, address string) *http.Response {
	r := httptest.NewRequestWithContext(ctx, http.MethodGet, "/metrics", nil)
	r.RemoteAddr = address + ":1234"
	w := httptest.NewRecorder()
	h.server.Handler(false).ServeHTTP(w, r)
	return w.Result()
}

func TestMetrics_LimitsConcurrentScrapes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const limit = 2
		var started atomic.Int32
		finish := make(chan struct{})
		h := newScrapeFixture(t, func() {
			started.Add(1)
			<-finish
		})
		ctx, disconnect := context.WithCancel(t.Context())
		var scrapes sync.WaitGroup
		for i := range limit {
			scrapes.Go(func() { h.scrapeFrom(ctx, fmt.Sprintf("10.%d.0.1", i)) })
		}
		synctest.Wait()
		disconnect()
		wantProblem(t, h.scrapeFrom(t.Context(), "192.0.2.1"), http.StatusServiceUnavailable, session.CodeOverloaded)
		scrapes.Wait() // for their timeouts
		wantProblem(t, h.scrapeFrom(t.Context(), "192.0.2.1"), http.StatusServiceUnavailable, session.CodeUnavailable)
		if got := started.Load(); got != limit {
			t.Errorf("got %d scrapes at once, want %d", got, limit)
		}
		close(finish)
		synctest.Wait()
		if got := h.scrapeFrom(t.Context(), "192.0.2.1").StatusCode; got != http.StatusOK {
			t.Errorf("after the scrapes: got %d, want 200", got)
		}
	})
}

func TestMetrics_FloodIsSlowedDownAndSparesOtherClients(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) { // the sleeps are in the bubble's time
		var gathered atomic.Int32
		h := newScrapeFixture(t, func() {
			gathered.Add(1)
			time.Sleep(10 * time.Millisecond)
		})
		ctx, stop := context.WithTimeout(t.Context(), 10*time.Second)
		defer stop()
		var flood sync.WaitGroup
		for range 50 {
			flood.Go(func() {
				for ctx.Err() == nil {
					h.scrapeFrom(ctx, "10.0.0.1")
					time.Sleep(100 * time.Millisecond)
				}
			})
		}
		for _, other := range []string{"10.0.0.2", "10.0.1.1", "10.1.0.1"} {
			synctest.Wait()
			if got := h.scrapeFrom(t.Context(), other).StatusCode; got != http.StatusOK {
				t.Errorf("from %s: got %d, want 200", other, got)
			}
			time.Sleep(2 * time.Second)
		}
		flood.Wait()
		if got := gathered.Load(); got > 70 {
			t.Errorf("got %d scrapes, want at most 20 and 5 for each second", got)
		}
	})
}

func TestMetrics_NotPublicWithAdminListener(t *testing.T) {
	t.Parallel()
	h := newFixture(t, func(c *api.Config) { c.AdminListener = true })
	p := wantProblem(t, h.do(request{method: "GET", target: "/metrics"}), http.StatusNotFound, session.CodeNotFound)
	if !strings.Contains(p.Detail, "api.admin_listen") {
		t.Errorf("got %q, want the setting named", p.Detail)
	}
}
