package fsm

import (
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// A short command can remove hundreds of sessions, and any that removes one also removes its delegated sessions. The
// node that submits a command estimates that work from its own state. A client can exceed the estimate by the sessions
// that it creates meanwhile, but each of those costs it a write. Concurrent logins are all charged for the same
// victim, although they evict successive ones.

// RevocationBatchLen returns how many of ids belong in the next RevokeSessions, so that it removes about MaxRevokeIDs
// sessions with the delegated ones. It is at least 1, unless ids is empty.
func (m *Machine) RevocationBatchLen(ids []session.ID) int {
	return withReadLock(m, func(s *state) (n int) {
		for removals := 0; n < len(ids) && removals < MaxRevokeIDs; n++ {
			removals += max(1, s.sessions.removalsByID(ids[n][:]))
		}
		return n
	})
}

// estimateRemovals takes the message of a command that node submits. The message may be invalid.
func (s *state) estimateRemovals(message any, node string) (removals int) {
	switch c := message.(type) {
	case *fsmpb.RevokeSession:
		removals = s.sessions.removalsByID(c.GetId()) + s.removalsByKey(c.GetKeyHash(), node)
	case *fsmpb.RevokeSessions:
		for _, id := range c.GetIds() {
			removals += s.sessions.removalsByID(id)
		}
	case *fsmpb.RevokeIdentity:
		removals = s.sessions.removalsByIdentity(revokedIdentity(c))
	case *fsmpb.CreateSession:
		removals = s.removalsByKey(c.GetReplaces(), node) + s.sessions.removalsByID(c.GetRevokeId())
		removals = max(removals, s.removalsByEviction(c, node)) // a login that removes a session needs no eviction
	case *fsmpb.DelegateSession:
		removals = max(s.removalsBySupersededKey(c.GetKeyHash(), node), s.removalsByDelegation(c, node))
	case interface{ GetKeyHash() []byte }:
		removals = s.removalsBySupersededKey(c.GetKeyHash(), node)
	}
	if c, ok := message.(interface{ GetCaller() *fsmpb.Caller }); ok {
		removals += s.removalsBySupersededKey(c.GetCaller().GetKeyHash(), node)
	}
	return removals
}

// removalsWith returns the number of sessions that end with the one in slot, which may be 0.
func (ss *sessionTable) removalsWith(slot sessionSlot) int {
	if slot == 0 {
		return 0
	}
	return 1 + len(ss.delegated.Get(slot))
}

func (ss *sessionTable) removalsByID(id []byte) int {
	if len(id) != session.IDBytes {
		return 0
	}
	return ss.removalsWith(ss.findByID(session.ID(id)))
}

// removalsByIdentity also counts sessions that the command's caller may not revoke.
func (ss *sessionTable) removalsByIdentity(hash contract.ProviderIdentityHash) (removals int) {
	ss.identities.AscendGreaterOrEqual(providerIdentityIndexEntry{hash: hash}, func(e providerIdentityIndexEntry) bool {
		if e.hash != hash {
			return false
		}
		removals += ss.removalsWith(ss.order.Find(e.seq))
		return removals < MaxIdentityRevocations
	})
	return removals
}

// findPresentedKey is findSessionAndKeyState for a hash of any length.
func (s *state) findPresentedKey(hash []byte, node string) (sessionSlot, keyState) {
	if len(hash) != len(session.KeyHash{}) {
		return 0, keyUnknown
	}
	return s.findSessionAndKeyState(session.KeyHash(hash), node)
}

// removalsByKey returns the number of sessions that a logout with a key removes.
func (s *state) removalsByKey(hash []byte, node string) int {
	slot, _ := s.findPresentedKey(hash, node)
	if slot == 0 {
		return 0
	}
	return s.sessions.removalsWith(s.sessions.browserSessionOf(slot))
}

// removalsBySupersededKey returns the number of sessions that any use of a key removes. A rotated key counts during its
// grace period, which may end before the command is applied.
func (s *state) removalsBySupersededKey(hash []byte, node string) int {
	slot, state := s.findPresentedKey(hash, node)
	if state == keyCurrent {
		return 0
	}
	return s.sessions.removalsWith(slot)
}

// removalsByEviction returns the most sessions that one limit or quota evicts for a login. It is no sum, because one
// eviction usually makes room under all of them.
func (s *state) removalsByEviction(c *fsmpb.CreateSession, node string) int {
	user := s.users.find(c.GetUser())
	index, p := s.findLoginPolicy(user, c.GetPolicy())
	if p == nil {
		return 0
	}
	l := loginRequest{policy: index} // without the user, whose limits removalsByUserLimit covers
	l.old, _ = s.findPresentedKey(c.GetReplaces(), node)
	copy(l.address[:], c.GetAddress())
	setFlag(&l.flags, sessionPermanent, c.GetPermanent())
	growth := userGrowth{user: user, policy: index, permanent: c.GetPermanent(), kib: estimateChargeKiB(c)}
	return max(s.removalsByUserLimit(user, p), s.removalsBySharedLimits(&l), s.removalsByQuota(growth))
}

// estimateChargeKiB omits the attributes that a login inherits, because the replaced session frees as much.
func estimateChargeKiB(c *fsmpb.CreateSession) int64 {
	bytes := len(c.GetUserAgent()) + len(c.GetExternal().GetProvider().GetTokens())
	for _, attribute := range c.GetAttributes() {
		bytes += attribute.SizeVT()
	}
	return sessionChargeKiB(bytes)
}

// removalsBySharedLimits counts the sessions that end with the next victim of a full limit. With an upper bound
// instead, one user's delegated sessions would make all logins expensive.
func (s *state) removalsBySharedLimits(l *loginRequest) (removals int) {
	for _, limit := range s.limitsForLogin(l) {
		if limit.onLimit.Evicts() && limit.excess() > 0 {
			victim := limit.scope.evictionVictim(limit.onLimit)
			removals = max(removals, s.sessions.removalsWith(victim))
		}
	}
	return removals
}

func (s *state) removalsByDelegation(c *fsmpb.DelegateSession, node string) int {
	slot, _ := s.findPresentedKey(c.GetKeyHash(), node)
	if slot == 0 {
		return 0
	}
	return s.removalsByQuota(s.delegationGrowth(c, slot))
}

// removalsByQuota bounds the sessions that the user quota evicts for g.
func (s *state) removalsByQuota(g userGrowth) (removals int) {
	victims, _ := s.planQuotaEviction(g) // none if the command would be rejected
	for _, seq := range victims {
		removals += s.sessions.removalsWith(s.sessions.order.Find(seq))
	}
	return removals
}

// removalsByUserLimit bounds the sessions that a login evicts because of its policy's limit for one user. The limit
// counts no delegated sessions, so any of the user's sessions beyond it may be those of the evicted one.
func (s *state) removalsByUserLimit(user userSlot, p *policy) int {
	if user == 0 {
		return 0
	}
	limit := 0
	switch {
	case p.SingleSession:
		limit = 1
	case p.OnLimit.Evicts():
		limit = p.MaxSessionsPerUser
	}
	if limit == 0 {
		return 0
	}
	stored := int(s.sessions.treap(ofUser).size(*s.users.links.At(user).treapRoot(false)))
	return min(1+contract.MaxDelegatedSessions, max(0, 1+stored-limit))
}
