package fsm

import (
	"slices"
	"strings"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// policy is a session.Policy plus its runtime state: the earlier timeouts that still apply to existing sessions, and
// the expiry heaps of its sessions.
type policy struct {
	session.Policy
	users         int // accounts that list it
	live          int // stored sessions, neither permanent nor revoked
	livePermanent int // stored permanent sessions, not revoked

	idleTimeout       slidingTimeout // idle timeout + touch window
	inactivityTimeout slidingTimeout // inactivity timeout + prompt period + touch window
	lifetime          int64          // absolute; forever = none

	// pastLifetimes are earlier, shorter absolute lifetimes that still apply to older sessions. They are ordered oldest
	// first, which is also shortest first. A policy change can bring a session's absolute expiry forward, but never
	// postpone it.
	pastLifetimes    []pastLifetime
	latestCreationMS int64 // creation time of the newest session

	idle       deadlineHeap // by last use: sessions without a per-session idle timeout
	overridden deadlineHeap // by idle expiry: sessions with one
	recent     deadlineHeap // by last use: sessions with one
	absolute   deadlineHeap // by creation: all non-permanent sessions
	inactive   deadlineHeap // by last user activity: sessions whose last use was a tickle
	permanent  int
}

func newPolicy(p session.Policy, sessions *sessionTable) *policy {
	n := &policy{
		idleTimeout:       slidingTimeout{lapsed: noLapse},
		inactivityTimeout: slidingTimeout{lapsed: noLapse},
		idle:              deadlineHeap{sessions: sessions, posIndex: 0},
		overridden:        deadlineHeap{sessions: sessions, posIndex: 0}, // no session is in both
		absolute:          deadlineHeap{sessions: sessions, posIndex: 1},
		inactive:          deadlineHeap{sessions: sessions, posIndex: 2},
		recent:            deadlineHeap{sessions: sessions, posIndex: 3},
	}
	n.setTimeouts(p)
	return n
}

func (p *policy) setTimeouts(n session.Policy) {
	p.Policy = n
	p.idleTimeout.span, p.inactivityTimeout.span, p.lifetime = policyTimeoutsMS(n)
}

// policyTimeoutsMS returns how long a session may live after its last use, last activity and creation; forever = the
// timer is off.
func policyTimeoutsMS(p session.Policy) (use, activity, lifetime int64) {
	use, activity, lifetime = forever, forever, forever
	if p.IdleTimeout > 0 {
		use = (p.IdleTimeout + p.EffectiveTouchWindow()).Milliseconds()
	}
	if p.InactivityTimeout > 0 {
		activity = (p.InactivityTimeout + session.PromptPeriod + p.EffectiveTouchWindow()).Milliseconds()
	}
	if p.AbsoluteLifetime > 0 {
		lifetime = p.AbsoluteLifetime.Milliseconds()
	}
	return use, activity, lifetime
}

// updateTimeouts applies new timers to all sessions, including active ones, without visiting them. It returns false and
// changes nothing if too many earlier lifetimes are still in effect.
func (p *policy) updateTimeouts(n session.Policy, clock int64) bool {
	use, activity, lifetime := policyTimeoutsMS(n)
	if !p.changeLifetime(lifetime) {
		return false
	}
	_, oldest, hasSessions := p.idle.min()
	p.idleTimeout.setSpan(use, clock, oldest, hasSessions)
	for _, h := range []*deadlineHeap{&p.recent, &p.inactive} {
		if _, activity, some := h.min(); some && (!hasSessions || activity < oldest) {
			oldest, hasSessions = activity, true
		}
	}
	p.inactivityTimeout.setSpan(activity, clock, oldest, hasSessions)
	p.setTimeouts(n)
	return true
}

// sessionTouchWindowMS returns the touch window for a per-session timeout.
func (p *policy) sessionTouchWindowMS(ttl int64) int64 {
	return p.SessionTouchWindow(time.Duration(ttl) * time.Millisecond).Milliseconds()
}

func (p *policy) hasUsersOrSessions() bool { return p.users > 0 || p.absolute.n > 0 || p.permanent > 0 }

func (p *policy) touchWindowMS() int64 { return p.EffectiveTouchWindow().Milliseconds() }

// policyTable holds at most contract.MaxPolicies policies. Sessions and users refer to a policy by its index, which is
// stable. Snapshots keep it, because results depend on the order of the indexes.
type policyTable struct {
	byIndex [contract.MaxPolicies]*policy
	n       int
	top     int // upper bound of the indexes in use
}

// at returns the policy with an index, or nil.
func (ps *policyTable) at(index uint8) *policy { return ps.byIndex[index] }

// all returns the policies by index, nil where there is none.
func (ps *policyTable) all() []*policy { return ps.byIndex[:ps.top] }

func (ps *policyTable) find(name string) (uint8, *policy) {
	for i, p := range ps.byIndex[:ps.top] {
		if p != nil && p.Name == name {
			return uint8(i), p
		}
	}
	return 0, nil
}

// add stores p at the lowest free index, which must exist.
func (ps *policyTable) add(p *policy) { ps.addAt(slices.Index(ps.byIndex[:], nil), p) }

// addAt stores p at a free index.
func (ps *policyTable) addAt(i int, p *policy) {
	ps.byIndex[i] = p
	ps.n++
	ps.top = max(ps.top, i+1)
}

func (ps *policyTable) remove(i uint8) {
	ps.byIndex[i] = nil
	ps.n--
}

// sorted returns all policies in the order of their names.
func (ps *policyTable) sorted() []*policy {
	all := slices.DeleteFunc(slices.Clone(ps.all()), func(p *policy) bool { return p == nil })
	slices.SortFunc(all, func(a, b *policy) int { return strings.Compare(a.Name, b.Name) })
	return all
}

func (ps *policyTable) stored() (out []session.Policy) {
	for _, p := range ps.sorted() {
		if p.Version != 0 {
			out = append(out, p.Policy)
		}
	}
	return out
}

func (ps *policyTable) indexesOf(names []string) ([]byte, *session.Error) {
	indexes := make([]byte, 0, len(names))
	for _, name := range names {
		index, p := ps.find(name)
		if p == nil {
			return nil, session.Invalid("policies", "there is no policy %q", name)
		}
		if slices.Contains(indexes, index) {
			return nil, session.Invalid("policies", "names %q twice", name)
		}
		indexes = append(indexes, index)
	}
	return indexes, nil
}

// Policy finds a stored policy by name. Sessions can be created before "default" is stored; they then use
// contract.DefaultPolicy.
func (m *Machine) Policy(name string) (session.Policy, bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	_, p := stateOf(m).policies.find(name)
	if p == nil || p.Version == 0 {
		return session.Policy{}, false
	}
	return p.Policy, true
}

// Policies returns all stored policies in the order of their names.
func (m *Machine) Policies() []session.Policy {
	return withReadLock(m, func(s *state) []session.Policy { return s.policies.stored() })
}
