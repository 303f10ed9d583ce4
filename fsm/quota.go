package fsm

import (
	"slices"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

const (
	// sparePerEnd gives the endings that the log-ins of one entry share beyond the first of each limit, as a multiple of
	// what the entry ends by itself. They are needed where a limit was lowered below what lives.
	sparePerEnd = 4
	// looksPerEntry bounds how many sessions the log-ins of one entry look at in search of dead ones: a few milliseconds.
	// It suffices for the largest owner that is within its limit.
	looksPerEntry = 4 * session.MaxSessionsPerOwner
)

// quotaWork is what enforcing the quotas may still cost in the present entry, and what it has ended.
type quotaWork struct {
	backlog bool // there may be sessions that are due
	spare   int  // endings
	looks   int
}

func newQuotaWork(backlog bool, endsPerEntry int) quotaWork {
	return quotaWork{backlog: backlog, spare: sparePerEnd * endsPerEntry, looks: looksPerEntry}
}

// spend allows the first ending for a limit, and further ones as long as the entry has some to spare.
func (w *quotaWork) spend(done int) bool {
	if done == 0 {
		return true
	}
	if w.spare == 0 {
		return false
	}
	w.spare--
	return true
}

// sessionLimit is one limit as a log-in meets it.
type sessionLimit struct {
	field   string
	most    int
	onLimit session.OnLimit
	cause   Cause // of what it evicts
	counts  counted
	leaving int // of them, the sessions that the log-in ends whatever the limits say: see login.leaving
	freed   int // of those, the permanent ones
}

// over is how many sessions are too many for one more to fit, those of them that are going left out; 0 or less = it
// fits.
func (l sessionLimit) over() int { return l.counts.count() - l.leaving - l.most + 1 }

// stuck tells whether permanent sessions alone leave no room. Nothing evicts those.
func (l sessionLimit) stuck() bool { return l.counts.permanentCount()-l.freed >= l.most }

// rejects reports whether a login fails when the limit is reached.
func (l sessionLimit) rejects() bool { return !l.onLimit.Evicts() || l.stuck() }

// counted is a set of sessions that a limit counts: an owner's under one policy, or all of some policies.
type counted interface {
	has(r *sessionRec) bool
	count() int          // those not ended and not revoked; of an address, the revoked too
	permanentCount() int // the permanent ones among them
	// dead finds a session of the set that is dead but not removed yet; 0 = none. It is not known when looking would take
	// too long. For a log-in that may not evict it is enough to find those that count.
	dead(o session.OnLimit) (slot uint32, known bool)
	victim(o session.OnLimit) uint32 // the next to be evicted; 0 = there is none, all are permanent
}

// enforceQuotas lets one more session under the limits that l meets: dead sessions go first, then the one that l
// replaces, the one that its user has chosen to end, and those that a limit evicts. It answers with the limit that
// refuses, after having ended nothing but dead sessions. Rules and proofs are in DESIGN.md.
func (s *state) enforceQuotas(c *fsmpb.CreateSession, l *login) *session.Error {
	limits := s.limitsOf(l)
	if l.byAdmin() {
		limits = slices.DeleteFunc(limits, sessionLimit.rejects)
	}
	if len(limits) == 0 && l.old == 0 && l.ends == 0 {
		return nil
	}
	s.pinned = l.user // its numbers go on, though its last session may go here
	err := s.judgeLimits(limits, l)
	if err == nil {
		s.actsByLogin(c, l.id)
		if l.old != 0 {
			s.endByCommand(l.old, CauseReplaced)
		}
		if l.ends != 0 {
			s.endByCommand(l.ends, CauseReplaced)
		}
		for _, limit := range limits {
			s.evict(limit)
		}
	}
	s.pinned = 0
	if err != nil && l.user != 0 {
		s.dropIfForgotten(l.user)
	}
	return err
}

// limitsOf lists the limits that a log-in meets, from the smallest set of sessions to the largest.
func (s *state) limitsOf(l *login) (limits []sessionLimit) {
	p := s.policies.byIndex[l.policy]
	permanent := l.flags&sessionPermanent != 0
	if permanent && !p.PermanentCounted {
		return nil
	}
	add := func(field string, most int, o session.OnLimit, c Cause, of counted) {
		if most > 0 {
			leaving, freed := s.leaving(l, of)
			limits = append(limits, sessionLimit{field, most, o, c, of, leaving, freed})
		}
	}
	user := ownerSessions{s: s, kind: ofUser, user: l.user, policy: l.policy}
	single := l.user != 0 && p.SingleSession && !permanent
	if single { // which permanent sessions are outside of, counted or not
		add("single_session", 1, session.OnLimitOldest, CauseReplaced, user)
	}
	if user.countPermanent = p.PermanentCounted; l.user != 0 && (!single || user.countPermanent) {
		add("max_sessions_per_user", p.MaxSessionsPerUser, p.OnLimit, CauseEvicted, user)
	}
	if l.address != ([16]byte{}) {
		address := ownerSessions{s: s, kind: ofAddress, address: l.address, policy: l.policy}
		address.countPermanent = p.PermanentCounted
		add("max_sessions_per_address", p.MaxSessionsPerAddress, p.OnLimit, CauseEvicted, address)
	}
	all := policySessions{s: s, policy: l.policy, countPermanent: p.PermanentCounted}
	add("max_sessions", p.MaxSessions, p.OnLimit, CauseEvicted, anonymousFirst{all, s})
	if !permanent {
		add("cluster", s.limits.MaxSessions, s.limits.OnLimit, CauseEvicted, anonymousFirst{allSessions{s: s}, s})
	}
	return limits
}

// leaving tells how many of the sessions that a log-in ends whatever the limits say a set counts, and how many of those
// are permanent.
func (s *state) leaving(l *login, of counted) (leaving, permanent int) {
	for _, slot := range [...]uint32{l.old, l.ends} {
		if slot == 0 || s.sessions.recs.At(slot).ofProgram() || !of.has(s.sessions.recs.At(slot)) {
			continue // limits do not count programs' sessions, so the end of one makes no room
		}
		leaving++
		permanent += listNumber(s.sessions.recs.At(slot).permanent())
	}
	return leaving, permanent
}

// judgeLimits removes what is dead where a limit is reached, and tells whether all of them will let the log-in pass.
func (s *state) judgeLimits(limits []sessionLimit, l *login) *session.Error {
	for _, limit := range limits {
		if !s.clear(limit) {
			return errRemoving(limit.field)
		}
	}
	freed := 0 // what is certain to be evicted, and is counted by the limits that follow
	freedAnonymous := 0
	for _, limit := range limits {
		over := limit.over() - freed
		if o, ok := limit.counts.(ownerSessions); ok && o.kind == ofAddress {
			over = limit.over() - s.freedAt(limits[0], freed, l)
		}
		if over <= 0 {
			continue
		}
		if limit.rejects() && over > limit.anonymousCount()-freedAnonymous {
			return session.ErrSessionLimit(limit.field)
		}
		freed = max(freed, min(over, 1+s.quota.spare))
		freedAnonymous = min(over, limit.anonymousCount())
	}
	return nil
}

// freedAt tells how many of the sessions that a user's limit evicts came from the log-in's address. That matters where
// an address refuses and its user's limit evicts, which is where a user may have one session: so all of them go, unless
// they are more than an entry can end.
func (s *state) freedAt(limit sessionLimit, freed int, l *login) (n int) {
	user, ok := limit.counts.(ownerSessions)
	if !ok || freed == 0 || freed != user.count()-limit.leaving {
		return 0
	}
	tree, root := user.tree(false)
	tree.each(root, indexKeyOf(user.policy, false), func(slot uint32) bool {
		if !l.leaving(slot) && sameClient(s.sessions.recs.At(slot).address, l.address) {
			n++
		}
		return true
	})
	return n
}

// clear removes dead sessions until the limit has room or none is left. False: that takes more than this entry can
// spare.
func (s *state) clear(limit sessionLimit) bool {
	for n := 0; limit.over() > 0; n++ {
		slot, known := limit.counts.dead(limit.onLimit)
		if slot == 0 || !known {
			return known
		}
		if !s.quota.spend(n) {
			return false
		}
		s.endDead(slot)
	}
	return true
}

// evict ends living sessions until one more fits. Where the limit was lowered below what lives that may take several
// log-ins; none of them adds to the excess.
func (s *state) evict(limit sessionLimit) {
	for n := 0; limit.counts.count() >= limit.most && s.quota.spend(n); n++ {
		slot := limit.counts.victim(limit.onLimit)
		if slot == 0 {
			return
		}
		if !s.alive(slot) {
			s.endDead(slot)
			continue
		}
		s.endByCommand(slot, limit.cause)
	}
}

// endDead removes a session that is due or revoked, before its turn.
func (s *state) endDead(slot uint32) {
	s.byTime(func() { s.endByCommand(slot, s.causeOfDeath(s.sessions.recs.At(slot))) })
}

// causeOfDeath returns why a recorded session is no longer alive.
func (s *state) causeOfDeath(r *sessionRec) Cause {
	if ends := s.endsOf(r); ends.first() <= s.clock {
		return ends.cause()
	}
	return CauseUser
}
