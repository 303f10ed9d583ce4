package fsm

import (
	"cmp"
	"net/netip"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/fsm/internal/table"
	"github.com/hydrastore/hydrastore/fsm/internal/throttle"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// CheckLoginThrottle returns the error with which this node's state would reject c at the given replicated time, or
// nil. It does not count the attempt.
func (m *Machine) CheckLoginThrottle(c *fsmpb.TakeAttempt, clockMS int64) *session.Error {
	return withReadLock(m, func(s *state) *session.Error { return s.throttle.Check(c, clockMS) })
}

// LastUserOfNetwork reports whether any user has recently logged in with a password from the network of address, and
// returns an opaque id of the last one. Users can share an id; it is 0 for all while the throttle is off.
func (m *Machine) LastUserOfNetwork(address netip.Addr) (user uint32, isKnown bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return stateOf(m).throttle.LastUser(address)
}

func (s *state) resetAttempts(c *fsmpb.ResetAttempts, r *fsmpb.Result) *session.Error {
	if err := checkResetAttempts(c); err != nil {
		return err
	}
	by, err := s.authorize(c.Caller, 0)
	if err != nil {
		return err
	}
	s.countThrottleScan()
	var count uint64
	switch {
	case c.User == "" && by.isAdmin():
		count = s.throttle.ResetAddress(c.Address)
	case c.User == "":
		count = s.throttle.ResetSharedCounters(c.Address)
	case by.isAdmin():
		count = s.throttle.ResetUser(c.UserHash)
	case s.isPrivilegedUser(s.users.find(c.User)):
		return contract.ErrPrivilegedTarget()
	default:
		if count, err = s.throttle.ResetUserRarely(c.UserHash); err != nil {
			return err
		}
	}
	table.SetCount(r, count)
	s.events.add(Event{Kind: EventUnlocked, User: c.User, Address: parseAddress(c.Address), Count: count})
	return nil
}

func checkResetAttempts(c *fsmpb.ResetAttempts) *session.Error {
	if c.User != "" {
		return cmp.Or(
			check.UserName("user", c.User),
			throttle.CheckUserHash("user_hash", c.UserHash),
			check.That("address", len(c.Address) == 0, "excludes user"),
		)
	}
	return cmp.Or(
		check.That("address", len(c.Address) > 0, "is required without user"),
		check.Address("address", c.Address),
		check.That("user_hash", c.UserHash == 0, "requires user"),
	)
}

// recordPasswordSuccess refunds a login's attempt and remembers its network. A trusted login checks no password, so its
// network is not remembered.
func (s *state) recordPasswordSuccess(c *fsmpb.CreateSession) {
	s.throttle.Refund(c.Attempt)
	switch {
	case c.Trusted:
	case c.Attempt != nil:
		s.throttle.RememberLogin(c.Attempt) // the client's address, or the calling service's if it did not pass one
	default:
		s.throttle.RememberNetwork(c.Address)
	}
}
