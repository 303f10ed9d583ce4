package fsm

import (
	"bytes"
	"encoding/binary"
	"slices"
	"strings"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

const (
	// forever is the deadline of a timer that never expires.
	forever = int64(1<<63 - 1)
	// maxLifetimeSteps bounds how many earlier absolute lifetimes of one policy are in force at once.
	maxLifetimeSteps = 64
)

// policy is a session.Policy plus its runtime state: the earlier timeouts that still apply to existing sessions, and
// the expiry heaps of its sessions.
type policy struct {
	session.Policy
	users         int // accounts that list it
	live          int // stored sessions, neither permanent nor revoked
	livePermanent int // stored permanent sessions, not revoked

	uses       slidingTimeout // idle timeout + touch window
	activities slidingTimeout // inactivity timeout + prompt period + touch window
	lifetime   int64          // absolute; forever = none

	// steps are earlier, shorter absolute lifetimes that still apply to older sessions. They are ordered oldest first,
	// which is also shortest first. A policy change can bring a session's absolute expiry forward, but never postpone it.
	steps            []pastLifetimeLimit
	latestCreationMS int64 // creation time of the newest session

	idle       deadlineHeap // by last use: sessions without a per-session idle timeout
	overridden deadlineHeap // by idle expiry: sessions with one
	recent     deadlineHeap // by last use, for eviction: sessions that are not in the idle heap
	absolute   deadlineHeap // by creation: all non-permanent sessions
	// by last user activity: sessions whose inactivity deadline cannot be derived from the idle heap
	inactive  deadlineHeap
	permanent int
}

// pastLifetimeLimit limits the lifetime of sessions created at or before throughMS.
type pastLifetimeLimit struct {
	throughMS int64
	lifetime  int64
}

func newPolicy(p session.Policy, sessions *sessionTable) *policy {
	n := &policy{
		uses:       slidingTimeout{lapsed: noLapse},
		activities: slidingTimeout{lapsed: noLapse},
		idle:       deadlineHeap{sessions: sessions, posIndex: 0},
		overridden: deadlineHeap{sessions: sessions, posIndex: 0}, // no session is in both
		absolute:   deadlineHeap{sessions: sessions, posIndex: 1},
		inactive:   deadlineHeap{sessions: sessions, posIndex: 2},
		recent:     deadlineHeap{sessions: sessions, posIndex: 3},
	}
	n.setTimeouts(p)
	return n
}

func (p *policy) setTimeouts(n session.Policy) {
	p.Policy = n
	p.uses.span, p.activities.span, p.lifetime = policyTimeoutsMS(n)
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

// absoluteExpiry returns the absolute deadline for a creation time. It is monotonic in created.
func (p *policy) absoluteExpiry(created int64) int64 {
	lifetime := p.lifetime
	for _, step := range p.steps {
		if created <= step.throughMS {
			lifetime = step.lifetime
			break
		}
	}
	if lifetime == forever {
		return forever
	}
	return created + lifetime
}

// updateTimeouts applies new timers to all sessions, including active ones, without visiting them. It returns false and
// changes nothing if too many earlier lifetimes are still in effect.
func (p *policy) updateTimeouts(n session.Policy, clock int64) bool {
	use, activity, lifetime := policyTimeoutsMS(n)
	if !p.changeLifetime(lifetime) {
		return false
	}
	_, oldest, hasSessions := p.idle.min()
	p.uses.setDuration(use, clock, oldest, hasSessions)
	if _, inactive, some := p.inactive.min(); some && (!hasSessions || inactive < oldest) {
		oldest, hasSessions = inactive, true
	}
	p.activities.setDuration(activity, clock, oldest, hasSessions)
	p.setTimeouts(n)
	return true
}

// changeLifetime updates steps, so that each session keeps the shortest lifetime in effect since its creation.
func (p *policy) changeLifetime(lifetime int64) bool {
	steps := p.steps
	_, oldest, found := p.absolute.min()
	for len(steps) > 0 && (!found || steps[0].throughMS < oldest) {
		steps = steps[1:]
	}
	for len(steps) > 0 && steps[len(steps)-1].lifetime >= lifetime {
		steps = steps[:len(steps)-1]
	}
	steps = slices.Clone(steps)
	covered := len(steps) > 0 && steps[len(steps)-1].throughMS >= p.latestCreationMS
	if lifetime > p.lifetime && found && !covered {
		if len(steps) == maxLifetimeSteps {
			return false
		}
		steps = append(steps, pastLifetimeLimit{throughMS: p.latestCreationMS, lifetime: p.lifetime})
	}
	p.steps = steps
	return true
}

// newSessionCreationMS returns a new session's creation time. That is the clock, advanced if necessary so that none of
// the policy's earlier lifetimes applies to the session.
func (p *policy) newSessionCreationMS(clock int64) int64 {
	if n := len(p.steps); n > 0 {
		clock = max(clock, p.steps[n-1].throughMS+1)
	}
	p.latestCreationMS = max(p.latestCreationMS, clock)
	return clock
}

// sessionTouchWindowMS returns the touch window for a per-session timeout.
func (p *policy) sessionTouchWindowMS(ttl int64) int64 {
	return p.SessionTouchWindow(time.Duration(ttl) * time.Millisecond).Milliseconds()
}

func (p *policy) hasUsersOrSessions() bool { return p.users > 0 || p.absolute.n > 0 || p.permanent > 0 }

func (p *policy) touchWindowMS() int64 { return p.EffectiveTouchWindow().Milliseconds() }

// policyTable holds at most contract.MaxPolicies policies. Sessions and users refer to a policy by its index, which is
// stable.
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
func (ps *policyTable) add(p *policy) {
	i := slices.Index(ps.byIndex[:], nil)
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

// sessionDeadline is a session and its deadline.
type sessionDeadline struct {
	slot     sessionSlot
	deadline int64
}

// nextToExpire returns the session that expires first, in the total order (deadline, session id) over all policies.
//
// The order is exact. The deadline of a session s is the minimum of its idle expiry I(s), inactivity expiry J(s) and
// absolute expiry A(s). In each heap, a finite expiry is a strictly increasing function of the key: timer.expiry adds
// one constant above lapsed and a smaller one below it, the lifetimes of steps ascend, and in overridden the key is the
// expiry. So a heap's order (key, id) equals the order (expiry, id), and its head is its minimum pair. If the last use
// was an activity, the idle heap yields J. Otherwise it yields a time later than J(s), which is harmless, because the
// inactive heap yields J(s) itself. The minimum over the heads is therefore the minimum of all pairs (I, id), (J, id)
// and (A, id), which is the minimum (deadline, id). The result does not depend on the order in which the heaps were
// built.
func (ps *policyTable) nextToExpire() (d sessionDeadline, ok bool) { return earliestDeadline(ps.all()) }

// earliestDeadline returns the session that expires first among the given policies, with its deadline.
func earliestDeadline(candidates []*policy) (d sessionDeadline, ok bool) {
	d.deadline = forever
	var id []byte
	consider := func(p *policy, slot sessionSlot, deadline int64) {
		if deadline == forever || deadline > d.deadline {
			return
		}
		candidateID := p.absolute.sessions.at(slot).id[:]
		if !ok || deadline < d.deadline || bytes.Compare(candidateID, id) < 0 {
			d, id = sessionDeadline{slot, deadline}, candidateID
			ok = true
		}
	}
	for _, p := range candidates {
		if p == nil {
			continue
		}
		if slot, end, found := p.overridden.min(); found {
			consider(p, slot, end)
		}
		if slot, created, found := p.absolute.min(); found {
			consider(p, slot, p.absoluteExpiry(created))
		}
		if slot, use, found := p.idle.min(); found {
			consider(p, slot, min(p.uses.expiry(use), p.activities.expiry(use)))
		}
		if slot, activity, found := p.inactive.min(); found {
			consider(p, slot, p.activities.expiry(activity))
		}
	}
	return d, ok
}

// slidingTimeout is a sliding timer of a policy. It computes a session's expiry from its last recorded use, and keeps
// expired sessions from being revived by a policy change.
type slidingTimeout struct {
	span int64 // forever = none

	// lapsed is a cutoff: sessions last used at or before it had already expired when a policy change lengthened the
	// timeout. So that they stay expired until they are removed, they keep lapsedSpan, the shortest timeout that any of
	// them had.
	lapsed     int64
	lapsedSpan int64
}

// noLapse precedes every recorded time.
const noLapse = int64(-1)

// expiry returns the deadline for a recorded time. It is monotonic in recorded, and strictly increasing where finite.
func (t *slidingTimeout) expiry(recorded int64) int64 {
	switch {
	case recorded <= t.lapsed:
		return recorded + min(t.lapsedSpan, t.span)
	case t.span == forever:
		return forever
	}
	return recorded + t.span
}

// setDuration changes the timeout to span without reviving sessions that expired under the old one. oldest is the
// earliest recorded use of any session with this timer; hasSessions is false if there is none.
func (t *slidingTimeout) setDuration(span, clock, oldest int64, hasSessions bool) {
	if !hasSessions || oldest > t.lapsed {
		t.lapsed, t.lapsedSpan = noLapse, 0
	}
	if span > t.span && hasSessions && oldest <= clock-t.span {
		if t.lapsed == noLapse {
			t.lapsedSpan = t.span
		}
		t.lapsedSpan = min(t.lapsedSpan, t.span)
		t.lapsed = max(t.lapsed, clock-t.span)
	}
	t.span = span
}

const (
	heapPage  = 1024
	heapArity = 4 // a 4-ary heap touches fewer cache lines per sift-down than a binary heap
)

// heapItem is ordered by key, then by session id. prefix caches the id's first bytes, so ties rarely read the record.
type heapItem struct {
	key    int64
	slot   sessionSlot
	prefix uint32
}

// deadlineHeap is an indexed priority queue of sessions. Each session's heap position is recorded, so it can be updated
// or removed and no stale items accumulate. Storage is paged, so growth never copies.
type deadlineHeap struct {
	sessions *sessionTable
	posIndex int // this heap's index in sessionIndexPositions.heapPos
	pages    []*[heapPage]heapItem
	n        uint32
}

func (h *deadlineHeap) at(i uint32) *heapItem { return &h.pages[i/heapPage][i%heapPage] }

func (h *deadlineHeap) less(a, b *heapItem) bool {
	if a.key != b.key {
		return a.key < b.key
	}
	if a.prefix != b.prefix {
		return a.prefix < b.prefix
	}
	recs := &h.sessions.recs
	return bytes.Compare(recs.At(a.slot).id[:], recs.At(b.slot).id[:]) < 0
}

// min returns the first session and its key; false when there is none.
func (h *deadlineHeap) min() (slot sessionSlot, key int64, ok bool) {
	if h.n == 0 {
		return 0, 0, false
	}
	first := h.at(0)
	return first.slot, first.key, true
}

func (h *deadlineHeap) push(slot sessionSlot, key int64) {
	if int(h.n/heapPage) == len(h.pages) {
		h.pages = append(h.pages, new([heapPage]heapItem))
	}
	id := &h.sessions.at(slot).id
	h.n++
	h.siftUp(h.n-1, heapItem{key: key, slot: slot, prefix: binary.BigEndian.Uint32(id[:])})
}

// increaseKey updates a session's key, which must not decrease.
func (h *deadlineHeap) increaseKey(slot sessionSlot, key int64) {
	i := h.sessions.links.At(slot).heapPos[h.posIndex]
	item := *h.at(i)
	item.key = key
	h.siftDown(i, item)
}

func (h *deadlineHeap) remove(slot sessionSlot) {
	i := h.sessions.links.At(slot).heapPos[h.posIndex]
	h.n--
	last := *h.at(h.n)
	if i != h.n {
		if i > 0 && h.less(&last, h.at((i-1)/heapArity)) {
			h.siftUp(i, last)
		} else {
			h.siftDown(i, last)
		}
	}
	// Keep one spare page, so that a heap that oscillates around a page boundary does not allocate each time.
	if used := int(h.n/heapPage) + 2; used < len(h.pages) {
		h.pages[used] = nil
		h.pages = h.pages[:used]
	}
}

func (h *deadlineHeap) siftUp(i uint32, item heapItem) {
	for i > 0 {
		parent := (i - 1) / heapArity
		if !h.less(&item, h.at(parent)) {
			break
		}
		h.put(i, *h.at(parent))
		i = parent
	}
	h.put(i, item)
}

func (h *deadlineHeap) siftDown(i uint32, item heapItem) {
	for {
		first := i*heapArity + 1
		if first >= h.n {
			break
		}
		child := first
		for c := first + 1; c < min(first+heapArity, h.n); c++ {
			if h.less(h.at(c), h.at(child)) {
				child = c
			}
		}
		if !h.less(h.at(child), &item) {
			break
		}
		h.put(i, *h.at(child))
		i = child
	}
	h.put(i, item)
}

func (h *deadlineHeap) put(i uint32, item heapItem) {
	*h.at(i) = item
	h.sessions.links.At(item.slot).heapPos[h.posIndex] = i
}
