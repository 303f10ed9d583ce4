package auth

import (
	"context"
	"math/rand/v2"
	"net/netip"
	"sync"
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"

	"github.com/hydrastore/hydrastore/internal/clientnet"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
)

// reservedShare is the divisor for reserving slots: 1/4 for callers from networks with an earlier successful login, and
// 1/4 for all other callers even while the former are waiting.
const reservedShare = 4

// checkCost is the cost of a check of the first tier. It doubles with each tier; only the ratios matter.
const checkCost = time.Millisecond

const (
	// resetInterval is how often one user's successful logins can reset the attempts of a subnet. An attacker with an
	// account thus gains at most eight attempts a minute in the first tiers.
	resetInterval = time.Minute
	// maxRecentResets limits the users whose last reset is remembered.
	maxRecentResets = 4096
)

// PasswordCheckQueue limits concurrent and waiting password checks. It schedules callers by origin, so that a flood of
// wrong passwords delays only itself:
//
//  1. Callers from known networks go first. A quarter of the slots is reserved for them, and a quarter for the others
//     even when many known callers are waiting.
//  2. Within both classes, the direct callers take turns with each service, because a service can name any address.
//  3. Within these, subnets form tiers by their recent attempts, and each tier gets half the turns of the one before.
//     From a known network, only unsuccessful attempts count, and a success resets them (CountSuccess). A flood from
//     many subnets soon has the last tier to itself, so it locks out neither a user from another subnet nor that user's
//     next attempts. Unknown networks of busy allocations have separate tiers.
//  4. Within each tier, the known networks with the same last user share a turn, because one account can make hundreds
//     known. Then allocations (IPv4 /16, IPv6 /32) take turns, as do their subnets (/24, /48), the networks within a
//     subnet (address, /64), and the users within a network. No throttle limits correct passwords, so from the third
//     on, one user's checks in a class share the turn of a single allocation. Only two of a class run at a time, and
//     three in all, or they would fill the slots and the Hasher's queue, which has no shares.
//  5. A caller from an unknown network that cannot expect its turn in time is rejected at once. When the queue is full,
//     a new caller evicts a random waiter of the largest group.
//  6. No check starts with less than a quarter of its time left. Under overload, all would otherwise start just before
//     their deadlines, and fail after their hashes.
//
// Only one check per user, subnet and service runs at a time: a pending attempt is not known to be wrong, so it must
// not use up the login throttle's allowance. PasswordCheckQueue is safe for concurrent use.
type PasswordCheckQueue struct {
	random          func(n int) int // 0 to n-1
	maxUnknown      int             // limit of unknown
	reservedUnknown int             // limit on running checks from unknown networks while known ones are waiting

	mu              sync.Mutex
	free            int // unused slots
	unknown         int // running checks from unknown networks
	maxWaiting      int
	waiting         fairqueue.Queue[any, *waiter]
	busy            map[origin]int                    // running checks and calls of Exclude; no zero values
	pending         map[userAndClass]int              // waiting and running checks; no zero values
	running         map[userAndClass]int              // no zero values
	direct, relayed fairqueue.RecentAttempts          // see recentLocked
	resets          *simplelru.LRU[string, time.Time] // by user
}

// Caller identifies the client of a password check.
type Caller struct {
	Address netip.Addr // invalid = unknown
	User    string     // case-folded
	Service string     // that relays the check and has named Address; "" = none
	// Known is true if any user has logged in from the caller's network before. It must not depend on the named user, or
	// the response time would reveal which accounts exist.
	Known bool
	// LastUser identifies the user who last logged in from a Known network; 0 = any.
	LastUser uint32
}

// origin is a user, and the subnet and service from which its password is checked.
type origin struct {
	subnet        netip.Addr
	user, service string
}

func originOf(c Caller) origin {
	return origin{subnet: clientnet.Subnet(c.Address), user: c.User, service: c.Service}
}

// userAndClass separates a user's checks from known networks from the others, which any client can cause.
type userAndClass struct {
	user  string
	known bool
}

// waiter is a caller that has no slot yet.
type waiter struct {
	origin
	known    bool
	lastUser uint32
	network  netip.Addr
	item     *fairqueue.Item[any, *waiter] // nil unless it was queued
	admitted chan bool                     // capacity 1: true = run, false = rejected
}

func newWaiter(c Caller) *waiter {
	return &waiter{
		origin:   originOf(c),
		known:    c.Known,
		lastUser: c.LastUser,
		network:  clientnet.Network(c.Address),
		admitted: make(chan bool, 1),
	}
}

func (w *waiter) userAndClass() userAndClass { return userAndClass{w.user, w.known} }

// NewPasswordCheckQueue returns a PasswordCheckQueue with the given numbers of concurrent and waiting checks, each at
// least 1.
func NewPasswordCheckQueue(concurrent, waiting int) *PasswordCheckQueue {
	concurrent = max(1, concurrent)
	resets, _ := simplelru.NewLRU[string, time.Time](maxRecentResets, nil) // fails only for a size below 1
	return &PasswordCheckQueue{
		random: rand.IntN, maxUnknown: concurrent - concurrent/reservedShare, reservedUnknown: max(1,
			concurrent/reservedShare),
		free: concurrent, maxWaiting: max(1, waiting), busy: map[origin]int{}, pending: map[userAndClass]int{},
		running: map[userAndClass]int{}, resets: resets,
	}
}

// Acquire blocks until c's password may be checked. The caller must call done afterward. Errors: session.CodeOverloaded
// if the queue is full or too slow, or ctx's error.
func (q *PasswordCheckQueue) Acquire(ctx context.Context, c Caller) (done func(), err error) {
	w := newWaiter(c)
	q.enqueue(ctx, w)
	var tooLate <-chan time.Time
	if deadline, limited := ctx.Deadline(); limited {
		tooLate = time.After(time.Until(deadline) / 4 * 3)
	}
	select {
	case admitted := <-w.admitted:
		if admitted {
			return sync.OnceFunc(func() { q.release(w) }), nil
		}
	case <-tooLate:
		q.withdraw(w)
	case <-ctx.Done():
		q.withdraw(w)
		return nil, ctx.Err()
	}
	return nil, fairqueue.ErrOverloaded("password checks")
}

// withdraw ends the wait of w, which may have been admitted at the same moment.
func (q *PasswordCheckQueue) withdraw(w *waiter) {
	if !q.dequeue(w) && <-w.admitted {
		q.release(w)
	}
}

// Exclude makes further checks of c's user, subnet and service wait until end is called, as a running check does. It
// takes no slot, so no other caller waits. end must be called once.
func (q *PasswordCheckQueue) Exclude(c Caller) (end func()) {
	key := originOf(c)
	q.mu.Lock()
	defer q.mu.Unlock()
	q.busy[key]++
	return func() {
		q.mu.Lock()
		defer q.mu.Unlock()
		q.endBusyLocked(key)
	}
}

// CountFailure records that the credentials of c, which Acquire has admitted, were wrong or throttled.
func (q *PasswordCheckQueue) CountFailure(c Caller) {
	if !c.Known { // counted when it was admitted
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.recentLocked(c.Service).Add(clientnet.Subnet(c.Address))
}

// CountSuccess records that the credentials of c were right. That resets the recent attempts of its subnet, at most
// once a minute for each user. The typos of an office would otherwise put it in the tier of a flood.
func (q *PasswordCheckQueue) CountSuccess(c Caller) {
	subnet := clientnet.Subnet(c.Address)
	q.mu.Lock()
	defer q.mu.Unlock()
	lastReset, _ := q.resets.Peek(c.User)
	recent := q.recentLocked(c.Service)
	if recent.Tier(subnet) == 0 || time.Since(lastReset) < resetInterval {
		return
	}
	recent.Forget(subnet)
	q.resets.Add(c.User, time.Now())
}

// recentLocked returns the attempts that determine the tiers of a service, or of the direct callers for "". All
// services share one record, which only orders the checks within each.
func (q *PasswordCheckQueue) recentLocked(service string) *fairqueue.RecentAttempts {
	if service == "" {
		return &q.direct
	}
	return &q.relayed
}

// HasRunningCheck reports whether a check of c's user, subnet and service is running, or excluded.
func (q *PasswordCheckQueue) HasRunningCheck(c Caller) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.busy[originOf(c)] > 0
}

// WaiterCount returns the number of waiting callers.
func (q *PasswordCheckQueue) WaiterCount() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.waiting.Len()
}

// enqueue admits, queues or rejects w. If the queue is full, it evicts another waiter.
func (q *PasswordCheckQueue) enqueue(ctx context.Context, w *waiter) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.pending[w.userAndClass()]++
	if q.canRunLocked(w) {
		q.admitLocked(w)
		return
	}
	tier := q.tierLocked(w)
	path, cost := q.pathLocked(w, tier), checkCost<<tier.attempts
	// Known callers get more than the equal share that the queue's estimate assumes.
	if !w.known && !q.waiting.Admits(ctx, path, cost) {
		q.rejectLocked(w)
		return
	}
	if q.waiting.Len() >= q.maxWaiting {
		evicted := q.waiting.Victim(path, cost, q.random)
		q.waiting.Remove(evicted)
		q.rejectLocked(evicted.Value)
	}
	w.item = q.waiting.Push(path, cost, w)
}

// repeatedNames takes the place of an allocation in the paths of users who have many pending checks.
type repeatedNames struct{}

// maxSharesPerUser is how many pending checks of one user and class count towards their subnets, and how many can run.
const maxSharesPerUser = 2

// maxRunningPerUser leaves a slot for others on a node with one processor. It exceeds maxSharesPerUser, so that neither
// class blocks the other.
const maxRunningPerUser = checksPerHash - 1

// checkTier is a group of subnets that share their turns.
type checkTier struct {
	attempts       int // fairqueue.TierOf
	busyAllocation bool
}

func (q *PasswordCheckQueue) tierLocked(w *waiter) checkTier {
	recent := q.recentLocked(w.service)
	return checkTier{attempts: recent.Tier(w.subnet), busyAllocation: !w.known && recent.IsAllocationBusy(w.subnet)}
}

func (q *PasswordCheckQueue) pathLocked(w *waiter, tier checkTier) []any {
	if q.pending[w.userAndClass()] > maxSharesPerUser {
		return []any{w.known, w.service, tier, w.lastUser, repeatedNames{}, w.user, w.subnet, w.network}
	}
	return []any{w.known, w.service, tier, w.lastUser, clientnet.Allocation(w.subnet), w.subnet, w.network, w.user}
}

// rejectLocked counts the attempt. Otherwise a flood that is mostly rejected would stay in the first tier.
func (q *PasswordCheckQueue) rejectLocked(w *waiter) {
	q.recentLocked(w.service).Add(w.subnet)
	q.forgetLocked(w)
	w.admitted <- false
}

// forgetLocked ends a pending check.
func (q *PasswordCheckQueue) forgetLocked(w *waiter) { decrement(q.pending, w.userAndClass()) }

// decrement lowers a count, and deletes it at zero.
func decrement[K comparable](counts map[K]int, key K) {
	counts[key]--
	if counts[key] == 0 {
		delete(counts, key)
	}
}

func (q *PasswordCheckQueue) canRunLocked(w *waiter) bool {
	inClass, inOtherClass := q.running[w.userAndClass()], q.running[userAndClass{w.user, !w.known}]
	switch {
	case q.busy[w.origin] > 0 || q.free == 0:
		return false
	case inClass >= maxSharesPerUser || inClass+inOtherClass >= maxRunningPerUser:
		return false
	}
	return w.known || q.unknown < q.maxUnknown
}

func (q *PasswordCheckQueue) admitLocked(w *waiter) {
	q.free--
	q.running[w.userAndClass()]++
	if !w.known {
		q.unknown++
		q.recentLocked(w.service).Add(w.subnet)
	}
	q.busy[w.origin]++
	w.admitted <- true
}

// dequeue removes w. It returns false if w is no longer waiting.
func (q *PasswordCheckQueue) dequeue(w *waiter) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if w.item == nil || !q.waiting.Remove(w.item) {
		return false
	}
	q.recentLocked(w.service).Add(w.subnet)
	q.forgetLocked(w)
	return true
}

// release frees w's slot and admits the next waiters.
func (q *PasswordCheckQueue) release(w *waiter) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.free++
	decrement(q.running, w.userAndClass())
	if !w.known {
		q.unknown--
	}
	q.forgetLocked(w)
	q.endBusyLocked(w.origin)
}

// endBusyLocked undoes one count in busy, and admits the next waiters.
func (q *PasswordCheckQueue) endBusyLocked(key origin) {
	decrement(q.busy, key)
	for next := q.nextRunnableLocked(); next != nil; next = q.nextRunnableLocked() {
		q.waiting.Serve(next)
		q.admitLocked(next.Value)
	}
}

// nextRunnableLocked returns the next waiter that can run, or nil.
func (q *PasswordCheckQueue) nextRunnableLocked() *fairqueue.Item[any, *waiter] {
	if q.free == 0 {
		return nil
	}
	first := q.waiting.NextFunc(func(w *waiter) bool {
		return (w.known || q.unknown < q.reservedUnknown) && q.canRunLocked(w)
	})
	if first != nil {
		return first
	}
	return q.waiting.NextFunc(q.canRunLocked)
}
