package fsm_test

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

const (
	reject = fsmpb.OnLimit_ON_LIMIT_REJECT
	oldest = fsmpb.OnLimit_ON_LIMIT_EVICT_OLDEST
	idle   = fsmpb.OnLimit_ON_LIMIT_EVICT_IDLE
)

var onLimitNames = map[fsmpb.OnLimit]string{reject: "reject", oldest: "evict_oldest", idle: "evict_idle"}

type modelLimits struct {
	user, address, total   int
	onLimit                fsmpb.OnLimit
	single, countPermanent bool
}

// change applies a command's limits to l and returns the first invalid field.
func (l *modelLimits) change(c *fsmpb.PutPolicy) string {
	take := func(to *int, from *uint32) {
		if from != nil {
			*to = int(*from)
		}
	}
	take(&l.user, c.MaxSessionsPerUser)
	take(&l.address, c.MaxSessionsPerAddress)
	take(&l.total, c.MaxSessions)
	if c.OnLimit != 0 {
		l.onLimit = c.OnLimit
	}
	if c.SingleSession != nil {
		l.single = *c.SingleSession
	}
	if c.PermanentCounted != nil {
		l.countPermanent = *c.PermanentCounted
	}
	return l.impossible()
}

func (l *modelLimits) impossible() string {
	switch {
	case l.user > contract.MaxSessionsPerOwner:
		return "max_sessions_per_user"
	case l.address > contract.MaxSessionsPerOwner:
		return "max_sessions_per_address"
	case l.total > contract.MaxSessions:
		return "max_sessions"
	case onLimitNames[l.onLimit] == "":
		return "on_limit"
	}
	return ""
}

func (m *model) putLimits(c *fsmpb.PutLimits, r *fsmpb.Result) {
	if _, code := m.authorize(c.Caller, nil); code != "" {
		set(r, code, "caller")
		return
	}
	if c.ExpectedVersion != nil && *c.ExpectedVersion != m.limitsVersion {
		set(r, session.CodeVersionMismatch, "limits")
		return
	}
	next := m.limits
	if field := next.change(&fsmpb.PutPolicy{MaxSessions: c.MaxSessions, OnLimit: c.OnLimit}); field != "" {
		set(r, session.CodeInvalid, field)
		return
	}
	m.limits, m.limitsVersion = next, m.nextVersion()
	r.Payload = &fsmpb.Result_Version{Version: m.limitsVersion}
}

// modelLimit is one limit that applies to a login.
type modelLimit struct {
	field   string
	limit   int
	onLimit fsmpb.OnLimit
	cause   fsm.SessionEndCause
	owner   bool
	of      func(*modelSession) bool // the stored sessions in its scope
	covers  func(*modelSession) bool // also those that it does not count
}

// enforceLimits admits s under the limits, in place of the replaced and the chosen session, or sets the rejection.
func (m *model) enforceLimits(s, old, chosen *modelSession, r *fsmpb.Result) bool {
	m.pinned = s.user
	limits, leaves := m.limitsOf(s), func(o *modelSession) bool { return o == old || o == chosen }
	if slices.Contains(s.roles, fsmpb.Role_ROLE_ADMIN) && !s.permanent {
		limits = slices.DeleteFunc(limits, func(l modelLimit) bool { return m.rejects(l, leaves) })
	}
	code, field := m.checkLimits(s, limits, leaves)
	if code == "" {
		if old != nil {
			m.endNow(old, fsm.CauseReplaced)
		}
		if chosen != nil {
			m.endNow(chosen, fsm.CauseReplaced)
		}
		for _, l := range limits {
			for n := 0; m.count(l) >= l.limit && m.spend(n); n++ {
				victim, cause := m.victim(l), l.cause
				if anonymous := m.anonymous(l); len(anonymous) > 0 {
					victim = anonymous[0]
				}
				if !m.alive(victim) {
					cause = m.endCause(victim)
				}
				m.endNow(victim, cause)
			}
		}
	}
	m.pinned = nil
	if code != "" {
		set(r, code, field)
		if s.user != nil {
			m.dropIfUnused(s.user)
		}
	}
	return code == ""
}

func (m *model) limitsOf(s *modelSession) (limits []modelLimit) {
	p := s.policy
	add := func(
		field string, limit int, o fsmpb.OnLimit, cause fsm.SessionEndCause, owner bool, scope func(*modelSession) bool,
	) {
		countPermanent := p.limits.countPermanent && field != "single_session" && field != "cluster"
		if limit > 0 && (countPermanent || !s.permanent) {
			limits = append(
				limits,
				modelLimit{
					field,
					limit,
					o,
					cause,
					owner,
					func(o *modelSession) bool { return o.parent == nil && (countPermanent || !o.permanent) && scope(o) },
					scope,
				},
			)
		}
	}
	own := func(o *modelSession) bool { return o.policy == p && o.user == s.user && !o.revoked }
	single := s.user != nil && p.limits.single && !s.permanent
	if single {
		add("single_session", 1, oldest, fsm.CauseReplaced, true, own)
	}
	if s.user != nil && (!single || p.limits.countPermanent) {
		add("max_sessions_per_user", p.limits.user, p.limits.onLimit, fsm.CauseEvicted, true, own)
	}
	if s.address != "" {
		add("max_sessions_per_address", p.limits.address, p.limits.onLimit, fsm.CauseEvicted, true,
			func(o *modelSession) bool { return o.policy == p && oneClient(o.address, s.address) })
	}
	add(
		"max_sessions",
		p.limits.total,
		p.limits.onLimit,
		fsm.CauseEvicted,
		false,
		func(o *modelSession) bool { return o.policy == p },
	)
	add("cluster", m.limits.total, m.limits.onLimit, fsm.CauseEvicted, false, func(*modelSession) bool { return true })
	return limits
}

func (m *model) spend(done int) bool {
	if done > 0 {
		m.spare--
		if m.spare < 0 {
			m.spare = 0
			return false
		}
	}
	return true
}

// count returns what a limit counts. An address's revoked sessions are removed before they could matter.
func (m *model) count(l modelLimit) int {
	return len(m.of(func(s *modelSession) bool { return l.of(s) && (l.owner || !s.revoked) }))
}

func (m *model) checkLimits(
	s *modelSession, limits []modelLimit, leaves func(*modelSession) bool,
) (session.Code, string) {
	countOf := func(l modelLimit) int {
		return m.count(l) - len(m.of(func(o *modelSession) bool { return leaves(o) && l.of(o) }))
	}
	for _, l := range limits {
		for n := 0; countOf(l) >= l.limit; n++ {
			ended := m.firstEnded(l)
			if ended == nil {
				break
			}
			if !m.spend(n) {
				return session.CodeOverloaded, l.field
			}
			m.endNow(ended, m.endCause(ended))
		}
	}
	freed, freedAnonymous := 0, 0
	for _, l := range limits {
		over := countOf(l) - l.limit + 1
		if l.field != "max_sessions_per_address" {
			over -= freed
		} else if freed > 0 && freed == countOf(limits[0]) {
			over -= len(m.of(func(o *modelSession) bool {
				return !leaves(o) && limits[0].of(o) && oneClient(o.address,
					s.address)
			}))
		}
		anonymous := len(m.anonymous(l))
		if over > max(0, anonymous-freedAnonymous) && m.rejects(l, leaves) {
			return session.CodeSessionLimit, l.field
		}
		freed, freedAnonymous = max(freed, min(over, 1+m.spare)), max(0, min(over, anonymous))
	}
	return "", ""
}

// anonymous lists the anonymous sessions of applications under a limit of a policy or the cluster, oldest first.
func (m *model) anonymous(l modelLimit) []*modelSession {
	return m.of(func(o *modelSession) bool {
		name, anonymous := strings.CutSuffix(o.user.name, "/")
		return anonymous && m.users[name] != nil && m.users[name].app != nil &&
			!l.owner && l.of(o) && !o.revoked && !o.permanent
	})
}

func (m *model) applicationVictim(l modelLimit, s *modelSession, isAnonymous bool) *modelSession {
	if l.owner {
		return m.victim(l)
	}
	anonymous := m.anonymous(l)
	for _, o := range anonymous {
		if o.user.name == s.value.of.name+"/" {
			return o
		}
	}
	if isAnonymous || m.count(l)-len(anonymous) < l.limit {
		return nil
	}
	for _, o := range m.of(l.of) {
		if o.value != nil && o.value.of == s.value.of {
			return o
		}
	}
	return nil
}

func (m *model) rejects(l modelLimit, leaves func(*modelSession) bool) bool {
	permanent := m.of(func(o *modelSession) bool {
		return !leaves(o) && l.of(o) && o.permanent && (l.owner || !o.revoked)
	})
	return l.onLimit == reject || len(permanent) >= l.limit
}

// firstEnded returns the ended session to remove first. An owner's sessions are examined in order of last use.
func (m *model) firstEnded(l modelLimit) *modelSession {
	if l.owner {
		ended := m.of(func(s *modelSession) bool { return l.of(s) && !m.alive(s) })
		return minSession(ended, func(a, b *modelSession) int {
			return cmp.Or(
				cmp.Compare(permanence(a), permanence(b)),
				cmp.Compare(a.lastUse, b.lastUse),
				cmp.Compare(a.seq, b.seq),
			)
		})
	}
	// Delegated sessions free no room, but they are in the same order of expiry.
	due := m.of(func(s *modelSession) bool { return l.covers(s) && s.deadline() <= m.clock })
	if len(due) > 0 {
		return minSession(due, func(a, b *modelSession) int {
			return cmp.Or(cmp.Compare(a.deadline(), b.deadline()), bytes.Compare(a.id[:], b.id[:]))
		})
	}
	if head := m.victim(l); l.onLimit != reject && head != nil && !m.alive(head) {
		return head
	}
	return nil
}

func (m *model) victim(l modelLimit) *modelSession {
	return minSession(m.of(func(s *modelSession) bool { return l.of(s) && !s.permanent }), func(a, b *modelSession) int {
		tie := cmp.Compare(a.seq, b.seq)
		if !l.owner {
			tie = bytes.Compare(a.id[:], b.id[:])
		}
		if l.onLimit == idle {
			return cmp.Or(cmp.Compare(a.lastUse, b.lastUse), tie)
		}
		if l.owner {
			return tie
		}
		return cmp.Or(cmp.Compare(a.created, b.created), tie)
	})
}

// permanence orders permanent sessions behind others.
func permanence(s *modelSession) int {
	if s.permanent {
		return 1
	}
	return 0
}

func minSession(of []*modelSession, compare func(a, b *modelSession) int) *modelSession {
	if len(of) == 0 {
		return nil
	}
	return slices.MinFunc(of, compare)
}
