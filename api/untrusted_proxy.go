package api

import (
	"log/slog"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/hydrastore/hydrastore/api/internal/httpx"
)

// untrustedProxyWarnInterval is the minimum time between two warnings about an untrusted proxy.
const untrustedProxyWarnInterval = 10 * time.Minute

// untrustedProxyWarning rate-limits the warning about a load balancer missing from api.trusted_proxies. All its clients
// then share one address, so a few wrong passwords from one client lock out the others, with no other hint why.
type untrustedProxyWarning struct {
	started time.Time    // monotonic
	next    atomic.Int64 // earliest next warning, relative to started
}

// warnUntrustedProxy counts a request whose X-Forwarded-For is ignored and logs a rate-limited warning.
func (s *Server) warnUntrustedProxy(r *http.Request) {
	if r.Header["X-Forwarded-For"] == nil || s.config.ProxyProtocol {
		return
	}
	sender := httpx.PeerAddr(r.RemoteAddr)
	if !sender.IsValid() || s.addresses.IsTrustedProxy(sender) {
		return
	}
	s.metrics.untrustedForwarded.Inc()
	now, next := int64(time.Since(s.proxyWarning.started)), s.proxyWarning.next.Load()
	if now < next || !s.proxyWarning.next.CompareAndSwap(next, now+int64(untrustedProxyWarnInterval)) {
		return
	}
	s.config.Logger.Warn("X-Forwarded-For was ignored, because its sender is not in api.trusted_proxies. "+
		"If the sender is your load balancer, add it there: else all of its clients count as one, "+
		"and wrong passwords of one lock out all", slog.String("sender", sender.String()))
}
