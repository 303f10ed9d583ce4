package auth

import (
	"context"
	"math/rand/v2"
	"net/netip"
	"sync"
	"time"

	"github.com/hydrastore/hydrastore/session"
)

// reservedShare is the part of the places that is kept for callers from known networks, and, while those wait, for the
// others: one of four.
const reservedShare = 4

// FairQueue lets a bounded number of password checks go on at once, and a bounded number wait. It serves callers by
// where they come from, so that a flood of wrong passwords waits for itself:
//
//  1. Callers from known networks go first. A quarter of the places is kept for them, and a quarter for others even
//     when many of them wait.
//  2. Among the others, sites from which no password was checked lately take turns with all other sites. So a flood
//     from many sites keeps out no user who comes from another one for the first time.
//  3. Among each of these, sites take turns (IPv4 /24, IPv6 /48), and within a site its networks (an IPv4 address, an
//     IPv6 /64).
//  4. When all places to wait are taken, a newcomer takes that of a random caller. It is one of those who wait in the
//     greatest numbers.
//
// Of one user from one site only one check goes on at a time: what is under way is not known to be wrong, so it must
// not use up what the login throttle allows. Safe for concurrent use.
type FairQueue struct {
	random     func(n int) int // 0 to n-1
	mostOthers int             // of those below
	fewOthers  int             // that go on while callers from known networks wait

	mu      sync.Mutex
	free    int // places that nobody has
	others  int // callers from other than known networks whose checks are going on: at most mostOthers
	most    int // that may wait
	waiting line
	busy    map[subject]struct{} // whose checks are going on
	served  servedSites          // other than known networks are in
}

// Caller is who wants a password checked.
type Caller struct {
	Address netip.Addr // invalid = unknown
	User    string     // folded
	// Known tells that somebody has logged in from the caller's network before. It must not depend on the user that is
	// named: how long an answer takes would tell who has an account.
	Known bool
}

// subject is whose password is checked, and from where.
type subject struct {
	site netip.Addr
	user string
}

func subjectOf(address netip.Addr, user string) subject { return subject{session.Site(address), user} }

// waiter is a caller that has no place yet.
type waiter struct {
	subject
	known   bool
	network netip.Addr
	path    []any     // the lines in which it waits, each within the one before
	turn    chan bool // capacity 1: true = go on, false = gave way
}

func newWaiter(c Caller) *waiter {
	return &waiter{
		subject: subjectOf(c.Address, c.User),
		known:   c.Known,
		network: session.Network(c.Address),
		turn:    make(chan bool, 1),
	}
}

// NewFairQueue makes a FairQueue with so many places at once and so many to wait in; both are at least 1.
func NewFairQueue(atOnce, waiting int) *FairQueue {
	atOnce = max(1, atOnce)
	return &FairQueue{
		random: rand.IntN, mostOthers: atOnce - atOnce/reservedShare, fewOthers: max(1, atOnce/reservedShare),
		free: atOnce, most: max(1, waiting), busy: map[subject]struct{}{},
	}
}

// Wait waits until c's password may be checked. done must be called once after it. Errors: session.CodeOverloaded when
// too many wait, ctx's error.
func (q *FairQueue) Wait(ctx context.Context, c Caller) (done func(), err error) {
	w := newWaiter(c)
	q.enter(w)
	select {
	case goOn := <-w.turn:
		if !goOn {
			return nil, errTooManyWait()
		}
		return sync.OnceFunc(func() { q.done(w) }), nil
	case <-ctx.Done():
		if !q.leave(w) && <-w.turn {
			q.done(w) // the turn came in the same moment
		}
		return nil, ctx.Err()
	}
}

// Busy reports whether a check of this user's password from the site of address is going on.
func (q *FairQueue) Busy(address netip.Addr, user string) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	_, busy := q.busy[subjectOf(address, user)]
	return busy
}

// Waiting returns how many callers wait now.
func (q *FairQueue) Waiting() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.waiting.n
}

func errTooManyWait() error {
	return &session.Error{
		Code:       session.CodeOverloaded,
		Message:    "too many log-ins are waiting for their password check",
		RetryAfter: time.Second,
	}
}

// enter gives w a turn, or a place to wait: if there is none, another one's.
func (q *FairQueue) enter(w *waiter) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.mayGoLocked(w) {
		q.goLocked(w)
		return
	}
	w.path = []any{w.known, !w.known && q.served.has(w.site), w.site, w.network}
	if q.waiting.n >= q.most {
		gone := q.waiting.draw(w.path, q.random)
		q.waiting.remove(gone, gone.path)
		gone.turn <- false
	}
	q.waiting.add(w, w.path)
}

func (q *FairQueue) mayGoLocked(w *waiter) bool {
	_, busy := q.busy[w.subject]
	return !busy && q.free > 0 && (w.known || q.others < q.mostOthers)
}

func (q *FairQueue) goLocked(w *waiter) {
	q.free--
	if !w.known {
		q.others++
		q.served.add(w.site)
	}
	q.busy[w.subject] = struct{}{}
	w.turn <- true
}

// leave takes w out; false when it waits no more.
func (q *FairQueue) leave(w *waiter) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.waiting.remove(w, w.path)
}

// done hands w's place on to whose turn it is.
func (q *FairQueue) done(w *waiter) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.free++
	if !w.known {
		q.others--
	}
	delete(q.busy, w.subject)
	for next := q.nextLocked(); next != nil; next = q.nextLocked() {
		q.goLocked(next)
	}
}

// nextLocked takes out the waiter whose turn it is; nil when none may go.
func (q *FairQueue) nextLocked() *waiter {
	if q.free == 0 {
		return nil
	}
	first := q.waiting.next(func(w *waiter) bool { return (w.known || q.others < q.fewOthers) && q.mayGoLocked(w) })
	if first != nil {
		return first
	}
	return q.waiting.next(q.mayGoLocked)
}
