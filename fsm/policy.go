package fsm

import (
	"bytes"
	"encoding/binary"
	"slices"
	"strings"
	"time"

	"github.com/hydrastore/hydrastore/session"
)

const (
	// forever is the deadline that never comes.
	forever = int64(1<<63 - 1)
	// maxLifetimeSteps bounds how many earlier absolute lifetimes of one policy are in force at once.
	maxLifetimeSteps = 64
)

// policy is a policy with what its earlier revisions still mean for living sessions, and its sessions in the order of
// their ends.
type policy struct {
	session.Policy
	users         int // accounts that name it
	live          int // sessions recorded, neither permanent nor revoked
	livePermanent int // the same, and permanent

	uses       timer // idle timeout + touch window
	activities timer // inactivity timeout + time to be asked + touch window
	lifetime   int64 // absolute; forever = none

	// steps are the shorter lifetimes of sessions created earlier, oldest first, lifetimes ascending: an end
	// may come nearer, never further.
	steps            []lifetimeStep
	latestCreationMS int64 // the latest creation under this policy

	idle      deadlineHeap // by last use: sessions that have no idle timeout of their own
	own       deadlineHeap // by their end through it: those that have one
	recent    deadlineHeap // by last use: those that are not in idle, for limits
	absolute  deadlineHeap // by creation: all that are not permanent
	inactive  deadlineHeap // by last activity: those whose place among the former does not tell it
	permanent int
}

// lifetimeStep says that sessions created at or before throughMS live no longer than lifetime.
type lifetimeStep struct {
	throughMS int64
	lifetime  int64
}

func newPolicy(p session.Policy, s *sessions) *policy {
	n := &policy{
		uses: timer{lapsed: noLapse}, activities: timer{lapsed: noLapse},
		idle: deadlineHeap{
			sessions: s,
		}, absolute: deadlineHeap{sessions: s, which: 1}, inactive: deadlineHeap{sessions: s, which: 2},
		own: deadlineHeap{sessions: s}, recent: deadlineHeap{sessions: s, which: 3},
	}
	n.setTimers(p)
	return n
}

func (p *policy) setTimers(n session.Policy) {
	p.Policy = n
	p.uses.span, p.activities.span, p.lifetime = spans(n)
}

// spans are for how long a session may live after its recorded use, activity and creation; forever = that timer is off.
func spans(p session.Policy) (use, activity, lifetime int64) {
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

// absoluteEnd is when a session created then ends in any case. It never falls as created rises.
func (p *policy) absoluteEnd(created int64) int64 {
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

// change puts new timers in force for all sessions, living ones too, without a walk. False: too many earlier
// lifetimes are in force; nothing has changed.
func (p *policy) change(n session.Policy, clock int64) bool {
	use, activity, lifetime := spans(n)
	if !p.changeLifetime(lifetime) {
		return false
	}
	_, oldest, any := p.idle.min()
	p.uses.change(use, clock, oldest, any)
	if _, inactive, some := p.inactive.min(); some && (!any || inactive < oldest) {
		oldest, any = inactive, true
	}
	p.activities.change(activity, clock, oldest, any)
	p.setTimers(n)
	return true
}

// changeLifetime keeps the shorter lifetimes that sessions have had since they were created.
func (p *policy) changeLifetime(lifetime int64) bool {
	steps := p.steps
	_, oldest, any := p.absolute.min()
	for len(steps) > 0 && (!any || steps[0].throughMS < oldest) {
		steps = steps[1:]
	}
	for len(steps) > 0 && steps[len(steps)-1].lifetime >= lifetime {
		steps = steps[:len(steps)-1]
	}
	steps = slices.Clone(steps)
	covered := len(steps) > 0 && steps[len(steps)-1].throughMS >= p.latestCreationMS
	if lifetime > p.lifetime && any && !covered {
		if len(steps) == maxLifetimeSteps {
			return false
		}
		steps = append(steps, lifetimeStep{throughMS: p.latestCreationMS, lifetime: p.lifetime})
	}
	p.steps = steps
	return true
}

// creationTime gives a new session's instant of creation: the clock, or the next millisecond that is not an earlier
// lifetime's.
func (p *policy) creationTime(clock int64) int64 {
	if n := len(p.steps); n > 0 {
		clock = max(clock, p.steps[n-1].throughMS+1)
	}
	p.latestCreationMS = max(p.latestCreationMS, clock)
	return clock
}

// ownWindowMS is the touch window of a session with a timeout of its own.
func (p *policy) ownWindowMS(ttl int64) int64 {
	return p.OwnTouchWindow(time.Duration(ttl) * time.Millisecond).Milliseconds()
}

func (p *policy) windowMS() int64 { return p.EffectiveTouchWindow().Milliseconds() }

// policies holds at most session.MaxPolicies policies. A policy keeps its index while it lives; sessions and users name
// it by that.
type policies struct {
	byIndex [session.MaxPolicies]*policy
	n       int
	top     int // all indexes in use are below
}

// all returns the policies by index, nil where there is none.
func (ps *policies) all() []*policy { return ps.byIndex[:ps.top] }

func (ps *policies) find(name string) (uint8, *policy) {
	for i, p := range ps.byIndex[:ps.top] {
		if p != nil && p.Name == name {
			return uint8(i), p
		}
	}
	return 0, nil
}

// add takes the lowest free index; there must be one.
func (ps *policies) add(p *policy) {
	i := slices.Index(ps.byIndex[:], nil)
	ps.byIndex[i] = p
	ps.n++
	ps.top = max(ps.top, i+1)
}

func (ps *policies) remove(i uint8) {
	ps.byIndex[i] = nil
	ps.n--
}

// sorted returns all policies in the order of their names.
func (ps *policies) sorted() []*policy {
	all := slices.DeleteFunc(slices.Clone(ps.all()), func(p *policy) bool { return p == nil })
	slices.SortFunc(all, func(a, b *policy) int { return strings.Compare(a.Name, b.Name) })
	return all
}

// due is a session and its end.
type due struct {
	slot     uint32
	deadline int64
}

// first returns the session that ends first, in the total order (deadline, session id) over all policies.
//
// Why the order is exact. A session s ends through idleness at I(s), through inactivity at J(s), through age at A(s);
// its deadline is the least of them. Each heap's items have ends that are a strictly rising function of the key where
// they are finite: timer.end adds a constant on either side of lapsed and the smaller one below it, the lifetimes of
// steps ascend, and in own the key is the end. So a heap's order (key, id) is the order (end, id), and its first item
// is its least pair. J is found in the heap of last uses for sessions whose last use was an activity. For the others
// that heap says something later than J(s), which is harmless, because the heap of last activities says J(s) itself. So
// the least of the heads' pairs is the least of all pairs (I, id), (J, id) and (A, id), and thus the least (deadline,
// id). Nothing here depends on how the heaps came to be.
func (ps *policies) first() (d due, ok bool) { return firstOf(ps.all()) }

// firstOf is first over some of the policies.
func firstOf(some []*policy) (d due, ok bool) {
	d.deadline = forever
	var id []byte
	consider := func(p *policy, slot uint32, deadline int64) {
		if deadline == forever || deadline > d.deadline {
			return
		}
		cid := p.absolute.sessions.recs.At(slot).id[:]
		if !ok || deadline < d.deadline || bytes.Compare(cid, id) < 0 {
			d, id, ok = due{slot, deadline}, cid, true
		}
	}
	for _, p := range some {
		if p == nil {
			continue
		}
		if slot, end, any := p.own.min(); any {
			consider(p, slot, end)
		}
		if slot, created, any := p.absolute.min(); any {
			consider(p, slot, p.absoluteEnd(created))
		}
		if slot, use, any := p.idle.min(); any {
			consider(p, slot, min(p.uses.end(use), p.activities.end(use)))
		}
		if slot, activity, any := p.inactive.min(); any {
			consider(p, slot, p.activities.end(activity))
		}
	}
	return d, ok
}

// timer is one of a policy's timers that recorded uses move. It tells when a session ends by the instant that was
// recorded, and keeps what a change of the policy has left due.
type timer struct {
	span int64 // forever = none

	// Sessions recorded at or before lapsed were due when a change gave the timer a longer span. They stay dead, with
	// lapsedSpan (the shortest that any of them had) as their span. They are ended soon; none are there when lapsed is
	// before all records.
	lapsed     int64
	lapsedSpan int64
}

// noLapse is before every record.
const noLapse = int64(-1)

// end is when a session recorded then ends through this timer. It never falls as recorded rises, and rises strictly
// where it is finite.
func (t *timer) end(recorded int64) int64 {
	switch {
	case recorded <= t.lapsed:
		return recorded + min(t.lapsedSpan, t.span)
	case t.span == forever:
		return forever
	}
	return recorded + t.span
}

// change gives the timer another span and keeps dead what was due under the old one. oldest is the least record of any
// session that follows the timer; any is false when there is none.
func (t *timer) change(span, clock, oldest int64, any bool) {
	if !any || oldest > t.lapsed {
		t.lapsed, t.lapsedSpan = noLapse, 0
	}
	if span > t.span && any && oldest <= clock-t.span {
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
	heapArity = 4 // fewer cache lines on the way down than a binary heap
)

// heapItem orders by key, then by session id, whose first bytes stand beside it so that ties rarely look at the record.
type heapItem struct {
	key    int64
	slot   uint32
	prefix uint32
}

// deadlineHeap is an exact priority queue of sessions. The position of each is kept beside its record, so that any can
// be moved or taken out and no stale items gather. Pages make growth cheap: it never copies.
type deadlineHeap struct {
	sessions *sessions
	which    int // which of sessionLinks.heapPos is this heap's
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
func (h *deadlineHeap) min() (slot uint32, key int64, ok bool) {
	if h.n == 0 {
		return 0, 0, false
	}
	first := h.at(0)
	return first.slot, first.key, true
}

func (h *deadlineHeap) push(slot uint32, key int64) {
	if int(h.n/heapPage) == len(h.pages) {
		h.pages = append(h.pages, new([heapPage]heapItem))
	}
	id := &h.sessions.recs.At(slot).id
	h.n++
	h.up(h.n-1, heapItem{key: key, slot: slot, prefix: binary.BigEndian.Uint32(id[:])})
}

// later gives a session a key that is not smaller than its present one.
func (h *deadlineHeap) later(slot uint32, key int64) {
	i := h.sessions.links.At(slot).heapPos[h.which]
	item := *h.at(i)
	item.key = key
	h.down(i, item)
}

func (h *deadlineHeap) remove(slot uint32) {
	i := h.sessions.links.At(slot).heapPos[h.which]
	h.n--
	last := *h.at(h.n)
	if i != h.n {
		if i > 0 && h.less(&last, h.at((i-1)/heapArity)) {
			h.up(i, last)
		} else {
			h.down(i, last)
		}
	}
	// One spare page, so that a heap that swings around a page's edge does not allocate each time.
	if used := int(h.n/heapPage) + 2; used < len(h.pages) {
		h.pages[used] = nil
		h.pages = h.pages[:used]
	}
}

func (h *deadlineHeap) up(i uint32, item heapItem) {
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

func (h *deadlineHeap) down(i uint32, item heapItem) {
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
	h.sessions.links.At(item.slot).heapPos[h.which] = i
}
