package api

import (
	"log/slog"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/hydrastore/hydrastore/api/internal/httpx"
	"github.com/hydrastore/hydrastore/api/protocol"
)

// untrustedProxyWarnInterval is the minimum time between two warnings about an untrusted proxy.
const untrustedProxyWarnInterval = 10 * time.Minute

// untrustedProxyWarning rate-limits the warning about a load balancer missing from api.trusted_proxies. All its clients
// then share one address, so a few wrong passwords from one client lock out the others, with no other hint why.
type untrustedProxyWarning struct {
	started time.Time    // monotonic
	next    atomic.Int64 // earliest next warning, relative to started
}

// isFromUntrustedProxy reports whether the request has an X-Forwarded-For that is ignored.
func (s *Server) isFromUntrustedProxy(r *http.Request) bool {
	if r.Header["X-Forwarded-For"] == nil || s.config.ProxyProtocol {
		return false
	}
	sender := httpx.PeerAddr(r.RemoteAddr)
	return sender.IsValid() && !s.addresses.IsTrustedProxy(sender)
}

// setupError returns the deployment error that the request reveals, or "".
func (s *Server) setupError(r *http.Request) protocol.SetupError {
	switch {
	case s.isFromUntrustedProxy(r):
		return protocol.UntrustedProxy
	case httpx.IsInsecureNavigation(r):
		return protocol.PlainHTTP
	}
	return ""
}

// warnUntrustedProxy counts a request whose X-Forwarded-For is ignored and logs a rate-limited warning.
func (s *Server) warnUntrustedProxy(r *http.Request) {
	if !s.isFromUntrustedProxy(r) {
		return
	}
	s.metrics.untrustedForwarded.Inc()
	now, next := int64(time.Since(s.proxyWarning.started)), s.proxyWarning.next.Load()
	if now < next || !s.proxyWarning.next.CompareAndSwap(next, now+int64(untrustedProxyWarnInterval)) {
		return
	}
	s.config.Logger.Warn("X-Forwarded-For was ignored, because its sender is not in api.trusted_proxies. "+
		"If the sender is your load balancer, add it there: else all of its clients count as one, "+
		"wrong passwords of one lock out all, and the login pages show an error",
		slog.String("sender", httpx.PeerAddr(r.RemoteAddr).String()))
}
