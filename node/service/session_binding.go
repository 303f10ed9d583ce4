package service

import (
	"log/slog"
	"net/netip"
	"sync"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/internal/clientnet"
	"github.com/hydrastore/hydrastore/session"
)

// mismatchLogInterval is the minimum time between two log lines about address mismatches, so that a client cannot flood
// the log.
const mismatchLogInterval = time.Second

// addressMismatchCounter counts and logs keys presented from an address other than their login address.
type addressMismatchCounter struct {
	service *Service

	mu      sync.Mutex
	last    time.Duration // monotonic
	omitted int           // since the last line
	logged  bool
}

// findByPresentedKey looks up the active session of a presented key and enforces its address binding. Under a strict
// policy a mismatch looks like an unknown key.
func (s *Service) findByPresentedKey(p session.PresentedKey) (fsm.SessionRecord, bool) {
	record, ok := s.sessionByKey(p.Key)
	if !ok || !s.allowsAddress(record, p.Address) {
		return fsm.SessionRecord{}, false
	}
	return record, true
}

// allowsAddress reports whether the session may be used from the address, and counts a mismatch.
func (s *Service) allowsAddress(r fsm.SessionRecord, address netip.Addr) bool {
	if !isAddressMismatch(r, address) {
		return true
	}
	s.addressMismatches.count(r, address)
	return r.BindAddress != session.BindStrict
}

// isAddressMismatch reports whether an address-bound session is presented from another network or an unknown address. A
// session without a login address is not bound.
func isAddressMismatch(r fsm.SessionRecord, address netip.Addr) bool {
	return r.BindAddress != session.BindOff && r.Address.IsValid() &&
		clientnet.Network(r.Address) != clientnet.Network(address)
}

func (m *addressMismatchCounter) count(r fsm.SessionRecord, address netip.Addr) {
	m.service.metrics.addressMismatches.WithLabelValues(string(r.BindAddress)).Inc()
	now := m.service.config.Monotonic()
	m.mu.Lock()
	if m.logged && now-m.last < mismatchLogInterval {
		m.omitted++
		m.mu.Unlock()
		return
	}
	omitted := m.omitted
	m.logged, m.last, m.omitted = true, now, 0
	m.mu.Unlock()
	m.service.logger.Warn("a session key was presented at another address than its login address",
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
