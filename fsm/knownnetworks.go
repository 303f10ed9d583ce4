package fsm

import (
	"net/netip"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/ttlmap"
	"github.com/hydrastore/hydrastore/session"
)

// rememberNetwork notes that somebody has just logged in from an address with a password; an unknown address is
// nobody's.
func (s *state) rememberNetwork(address []byte) {
	if len(address) != 0 {
		s.rememberFrom(attemptKey{network: attemptNetwork(address)})
	}
}

// rememberUserOf notes whose password was right in an attempt, as 16 bits of a hash. The login throttle alone asks for
// that: see attemptKeys.bySite.
func (s *state) rememberUserOf(a *fsmpb.Attempt) {
	if keys, ok := newAttemptKeys(a.Address, a.UserHash); ok && !keys.unknown {
		s.rememberFrom(keys.user)
	}
}

// rememberFrom keeps k for session.KnownNetworkLifetime. The one that was used least lately makes room for a new one
// when there are too many.
func (s *state) rememberFrom(k attemptKey) {
	expiry := s.clock + session.KnownNetworkLifetime.Milliseconds()
	s.knownNetworks.Put(ttlmap.Entry[struct{}]{Key: k.encode(), ExpiryMS: expiry}, session.MaxKnownNetworks)
}

// passwordWasRight gives the attempt of a log-in back and remembers from where it came. Where a service vouches for the
// user, no password was checked.
func (s *state) passwordWasRight(c *fsmpb.CreateSession) {
	s.uncount(c.Attempt)
	switch {
	case c.Trusted:
	case c.Attempt != nil:
		s.rememberNetwork(c.Attempt.Address) // that of the service, where it names no client
		s.rememberUserOf(c.Attempt)
	default:
		s.rememberNetwork(c.Address) // nothing is counted here
	}
}

// KnownNetwork reports whether somebody has logged in with a password from the network of address (session.Network)
// within session.KnownNetworkLifetime. It does not say who, so that it cannot tell which users there are. The address
// may be invalid, which is unknown.
func (m *Machine) KnownNetwork(address netip.Addr) bool {
	if !address.IsValid() {
		return false
	}
	m.mu.RLock()
	defer m.mu.RUnlock()
	raw := address.As16()
	return m.state.knownNetwork(attemptKey{network: attemptNetwork(raw[:])})
}

func (s *state) knownNetwork(k attemptKey) bool {
	return s.knownNetworks.Get(k.encode(), s.clock) != nil
}
