package api

import (
	"log/slog"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/hydrastore/hydrastore/api/internal/httpx"
)

// unknownProxyPause is the least time between two warnings of unknownProxy.
const unknownProxyPause = 10 * time.Minute

// unknownProxy notices a load balancer that is not in api.trusted_proxies. All of its clients have one address then,
// so that a few wrong passwords of one of them lock out all others. Nothing else would say why.
type unknownProxy struct {
	started time.Time    // monotonic
	next    atomic.Int64 // since started: no warning before
}

// notice counts a request that names its client in vain, and now and then writes a warning.
func (s *Server) notice(r *http.Request) {
	if r.Header["X-Forwarded-For"] == nil || s.config.ProxyProtocol {
		return
	}
	sender := httpx.Peer(r.RemoteAddr)
	if !sender.IsValid() || s.addresses.IsTrusted(sender) {
		return
	}
	s.metrics.unbelieved.Inc()
	now, next := int64(time.Since(s.unknownProxy.started)), s.unknownProxy.next.Load()
	if now < next || !s.unknownProxy.next.CompareAndSwap(next, now+int64(unknownProxyPause)) {
		return
	}
	s.config.Logger.Warn("X-Forwarded-For was ignored, because its sender is not in api.trusted_proxies. "+
		"If the sender is your load balancer, add it there: else all of its clients count as one, "+
		"and wrong passwords of one lock out all", slog.String("sender", sender.String()))
}
