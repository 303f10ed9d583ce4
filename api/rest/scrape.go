package rest

import (
	"bytes"
	"context"
	"net/http"
	"net/netip"
	"time"

	"github.com/labstack/echo/v4"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"golang.org/x/time/rate"

	"github.com/hydrastore/hydrastore/internal/clientnet"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
	"github.com/hydrastore/hydrastore/session"
)

// Limits of /metrics, which needs no key. A scrape takes milliseconds of a processor, holds the whole page in memory,
// and continues after its client has left.
const (
	maxScrapes       = 2 // at once, of which one allocation gets half
	scrapesPerSecond = 5
	scrapeBurst      = 20
	scrapeTimeout    = 10 * time.Second // Prometheus' default scrape_timeout
)

// Scraper gathers the metrics for all listeners of a node, whose clients take turns. It is safe for concurrent use.
type Scraper struct {
	handler http.Handler
	slots   *fairqueue.Semaphore
	rate    *rate.Limiter
}

// NewScraper returns a Scraper for the metrics of g.
func NewScraper(g prometheus.Gatherer) *Scraper {
	// MaxRequestsInFlight also counts the scrapes that have timed out, and so have released their slots.
	options := promhttp.HandlerOpts{MaxRequestsInFlight: maxScrapes, Timeout: scrapeTimeout}
	return &Scraper{
		handler: promhttp.HandlerFor(g, options),
		slots:   fairqueue.NewSemaphore(maxScrapes, "scrapes"),
		rate:    rate.NewLimiter(scrapesPerSecond, scrapeBurst),
	}
}

// scrape waits for the turn of client and fills page. Errors: CodeOverloaded, CodeUnavailable.
func (s *Scraper) scrape(page *bufferedResponse, r *http.Request, client netip.Addr) error {
	ctx, cancel := context.WithTimeout(r.Context(), scrapeTimeout)
	defer cancel()
	path := []string{clientnet.Allocation(client).String(), clientnet.Subnet(client).String(), client.String()}
	release, err := s.slots.AcquireAt(ctx, path)
	if err != nil {
		return err
	}
	defer release()
	if err := s.rate.Wait(ctx); err != nil {
		return fairqueue.ErrOverloaded("scrapes")
	}
	s.handler.ServeHTTP(page, r.WithContext(context.WithoutCancel(ctx))) // keeps the slot if the client leaves
	if page.status == http.StatusServiceUnavailable {
		return session.Errorf(session.CodeUnavailable, "gathering the metrics takes too long: try again")
	}
	return nil
}

func (h *Handler) metrics(c echo.Context) error {
	if h.Metrics == nil {
		return session.Errorf(session.CodeNotFound, "this node serves its metrics only at api.admin_listen")
	}
	page := bufferedResponse{header: c.Response().Header(), status: http.StatusOK}
	if err := h.Metrics.scrape(&page, c.Request(), h.Addresses.ClientAddr(c.Request())); err != nil {
		return err
	}
	return h.Budget.WriteResponse(c, page.status, page.body.Bytes())
}

// bufferedResponse buffers a response, so that a slow client cannot block the handler that produces it.
type bufferedResponse struct {
	header http.Header
	status int
	body   bytes.Buffer
}

func (r *bufferedResponse) Header() http.Header         { return r.header }
func (r *bufferedResponse) WriteHeader(status int)      { r.status = status }
func (r *bufferedResponse) Write(b []byte) (int, error) { return r.body.Write(b) }
