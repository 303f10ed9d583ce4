package service

import (
	"log/slog"
	"net/netip"
	"sync"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/session"
)

// mismatchPause is the least time between two log lines about keys at wrong addresses: whoever holds one must not fill
// the log.
const mismatchPause = time.Second

// addressMismatches counts and logs keys that are presented at another address than that of their log-in.
type addressMismatches struct {
	service *Service

	mu      sync.Mutex
	last    time.Duration // on the monotonic clock
	omitted int           // since the last line
	begun   bool
}

// find looks up the living session of a presented key and holds it to its address. An address that is wrong for a
// strict policy gets the answer of an unknown key.
func (s *Service) find(p session.Presented) (fsm.Record, bool) {
	record, ok := s.sessionOf(p.Key)
	if !ok || !s.allowsAddress(record, p.Address) {
		return fsm.Record{}, false
	}
	return record, true
}

// allowsAddress reports whether the session may be used from the address, and counts a mismatch.
func (s *Service) allowsAddress(r fsm.Record, address netip.Addr) bool {
	if !addressMismatch(r, address) {
		return true
	}
	s.addressMismatches.count(r, address)
	return r.BindAddress != session.BindStrict
}

// addressMismatch reports whether a session that is bound to its address is presented by another client, or at an
// address that is not known. A session whose own address is not known is bound to nothing.
func addressMismatch(r fsm.Record, address netip.Addr) bool {
	return r.BindAddress != session.BindOff && r.Address.IsValid() &&
		session.Network(r.Address) != session.Network(address)
}

func (m *addressMismatches) count(r fsm.Record, address netip.Addr) {
	m.service.metrics.addressMismatches.WithLabelValues(string(r.BindAddress)).Inc()
	now := m.service.config.Monotonic()
	m.mu.Lock()
	if m.begun && now-m.last < mismatchPause {
		m.omitted++
		m.mu.Unlock()
		return
	}
	omitted := m.omitted
	m.begun, m.last, m.omitted = true, now, 0
	m.mu.Unlock()
	m.service.logger.Warn("a session key was presented at another address than its log-in's",
		slog.String("session", r.ID.String()), slog.String("user", r.User), slog.String("login_address", r.Address.String()),
		slog.String("address", addressText(address)), slog.String("bind_address", string(r.BindAddress)),
		slog.Bool("refused", r.BindAddress == session.BindStrict), slog.Int("omitted", omitted))
}

func addressText(a netip.Addr) string {
	if !a.IsValid() {
		return "unknown"
	}
	return a.String()
}
