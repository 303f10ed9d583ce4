package fsm

import (
	"cmp"
	"iter"
	"slices"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/session"
)

// A session whose password a directory has verified has claims, and ends when they expire. If the directory has a
// search account, the claims are also due at some time: a node then rechecks the user, which renews them.

// indexDirectoryClaims indexes the claims of a session, unless they are from an identity provider.
func (ss *sessionTable) indexDirectoryClaims(slot sessionSlot, c sessionClaims) {
	r := ss.at(slot)
	if r.isFromProvider() || c == (sessionClaims{}) {
		return
	}
	if r.methods&methodDirectory != 0 {
		ss.claimExpiries.ReplaceOrInsert(sessionDueTime{ms: c.expiryMS, seq: r.seq, slot: slot})
	}
	if c.dueMS != 0 {
		ss.rechecks.ReplaceOrInsert(sessionDueTime{ms: c.dueMS, seq: r.seq, slot: slot})
	}
	if c.unconfirmed {
		ss.unconfirmed++
	}
}

// unindexDirectoryClaims undoes indexDirectoryClaims.
func (ss *sessionTable) unindexDirectoryClaims(slot sessionSlot, c sessionClaims) {
	r := ss.at(slot)
	if r.isFromProvider() || c == (sessionClaims{}) {
		return
	}
	ss.claimExpiries.Delete(sessionDueTime{ms: c.expiryMS, seq: r.seq})
	ss.rechecks.Delete(sessionDueTime{ms: c.dueMS, seq: r.seq})
	if c.unconfirmed {
		ss.unconfirmed--
	}
}

func (s *state) recheckUser(c *fsmpb.RecheckUser) *session.Error {
	claims, claimsErr := parseClaims(c.Claims)
	roles, rolesErr := parseExternalRoles(c.Roles)
	isConfirmed := c.Outcome == fsmpb.RecheckUser_OUTCOME_CONFIRMED
	err := cmp.Or(
		check.UserName("user", c.User),
		check.Range("outcome", c.Outcome, fsmpb.RecheckUser_OUTCOME_CONFIRMED, fsmpb.RecheckUser_OUTCOME_UNKNOWN),
		check.Time("started_ms", c.StartedMs),
		check.Range("next_ms", c.NextMs, 1, MaxClockMS),
		claimsErr, rolesErr,
		check.That("claims", (c.Claims != nil) == isConfirmed, "must be set exactly for a confirmed user"),
	)
	if err != nil {
		return err
	}
	claims.dueMS = c.NextMs
	s.events.setSystemActor()
	for _, slot := range s.sessionsToRecheck(s.users.find(c.User), c.StartedMs) {
		switch {
		case isConfirmed:
			s.confirmDirectorySession(slot, claims, roles, c.Policies)
		case c.Outcome == fsmpb.RecheckUser_OUTCOME_UNKNOWN:
			kept := s.sessions.relationsOf(s.sessions.at(slot)).claims
			kept.dueMS, kept.unconfirmed = c.NextMs, true
			s.sessions.setClaims(slot, kept)
		case s.sessions.at(slot).isSiteKey():
			s.sessions.setClaims(slot, sessionClaims{expiryMS: suspendedMS})
		case c.Outcome == fsmpb.RecheckUser_OUTCOME_REFUSED:
			s.removeAndReport(slot, CauseRefused)
		default:
			s.removeAndReport(slot, CauseNotAllowed)
		}
	}
	return nil
}

// sessionsToRecheck returns the user's active sessions that are rechecked, except those that the directory has
// authenticated since the recheck started. user may be 0.
func (s *state) sessionsToRecheck(user userSlot, startedMS int64) (slots []sessionSlot) {
	for slot := range s.activeNativeSessionsOf(user) {
		r := s.sessions.at(slot)
		if !r.isFromProvider() && s.sessions.relationsOf(r).claims.dueMS != 0 && s.sessions.lastAuthMS(r) <= startedMS {
			slots = append(slots, slot)
		}
	}
	slices.SortFunc(slots, func(a, b sessionSlot) int { return cmp.Compare(s.sessions.at(a).seq, s.sessions.at(b).seq) })
	return slots
}

// confirmDirectorySession renews a session's claims, or ends it if its user has lost its policy. It gains no role.
func (s *state) confirmDirectorySession(slot sessionSlot, claims sessionClaims, roles uint8, granted []string) {
	r := s.sessions.at(slot)
	if r.isSiteKey() {
		s.sessions.setClaims(slot, s.confirmedKeyClaims(r.user, claims))
		return
	}
	if !s.users.hasAccount(r.user) {
		s.sessions.keepRoles(slot, roles)
		r = s.sessions.at(slot)
	}
	choseFreely := r.methods&methodService != 0 || s.effectiveRoles(r)&roleAdmin != 0
	isGranted := slices.Contains(granted, s.policies.at(r.policy).Name)
	if choseFreely || isGranted || s.policies.listAllows(s.users.policiesOf(r.user), r.policy) {
		s.sessions.setClaims(slot, claims)
	} else {
		s.removeAndReport(slot, CauseNotAllowed)
	}
}

// UsersToRecheck iterates over the sessions that a directory must confirm at nowMS, the longest due first. For each
// pageSize of them, it yields the distinct users of the active ones. It holds no lock while it yields.
func (m *Machine) UsersToRecheck(nowMS int64, pageSize int) iter.Seq[[]string] {
	return func(yield func([]string) bool) {
		page := recheckPage{hasNext: true}
		for page.hasNext {
			page = withReadLock(m, func(s *state) recheckPage { return s.readRecheckPage(page.next, nowMS, pageSize) })
			if !yield(page.users) {
				return
			}
		}
	}
}

type recheckPage struct {
	users   []string
	next    sessionDueTime
	hasNext bool
}

func (s *state) readRecheckPage(from sessionDueTime, nowMS int64, size int) (page recheckPage) {
	s.sessions.rechecks.AscendRange(from, sessionDueTime{ms: nowMS + 1}, func(e sessionDueTime) bool {
		if size == 0 {
			page.next, page.hasNext = e, true
			return false
		}
		size--
		name := string(s.users.name(s.sessions.at(e.slot).user))
		if s.isActive(e.slot) && !slices.Contains(page.users, name) {
			page.users = append(page.users, name)
		}
		return true
	})
	return page
}
