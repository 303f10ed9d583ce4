package access

import (
	"log/slog"
	"net/netip"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/internal/clientnet"
	"github.com/hydrastore/hydrastore/session"
)

// allowsAddress reports whether the session may be used from the address, and counts a mismatch.
func (ks *Keys) allowsAddress(r fsm.SessionRecord, address netip.Addr) bool {
	if !IsAddressMismatch(r, address) {
		return true
	}
	ks.mismatches.count(r, address)
	return r.BindAddress != session.BindStrict
}

// IsAddressMismatch reports whether an address-bound session is presented from another network or an unknown address. A
// session without a login address is not bound.
func IsAddressMismatch(r fsm.SessionRecord, address netip.Addr) bool {
	return r.BindAddress != session.BindOff && r.Address.IsValid() &&
		clientnet.Network(r.Address) != clientnet.Network(address)
}

// mismatchLogInterval is the minimum time between two log lines about address mismatches, so that a client cannot flood
// the log.
const mismatchLogInterval = time.Second

// mismatchCounter counts and logs keys presented from an address other than their login address.
type mismatchCounter struct {
	total     *prometheus.CounterVec
	monotonic func() time.Duration
	logger    *slog.Logger

	mu      sync.Mutex
	last    time.Duration // monotonic
	omitted int           // since the last line
	logged  bool
}

func (m *mismatchCounter) count(r fsm.SessionRecord, address netip.Addr) {
	m.total.WithLabelValues(string(r.BindAddress)).Inc()
	now := m.monotonic()
	m.mu.Lock()
	if m.logged && now-m.last < mismatchLogInterval {
		m.omitted++
		m.mu.Unlock()
		return
	}
	omitted := m.omitted
	m.omitted = 0
	m.logged, m.last = true, now
	m.mu.Unlock()
	m.logger.Warn("a session key was presented at another address than its login address",
		slog.String("session", r.ID.String()), slog.String("user", r.User), slog.String("login_address", r.Address.String()),
		slog.String("address", addressString(address)), slog.String("bind_address", string(r.BindAddress)),
		slog.Bool("rejected", r.BindAddress == session.BindStrict), slog.Int("omitted", omitted))
}

func addressString(a netip.Addr) string {
	if !a.IsValid() {
		return "unknown"
	}
	return a.String()
}
