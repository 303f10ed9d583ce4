package fairqueue

import (
	"context"
	"iter"
	"time"
)

// Queue holds waiting requests by flow. All paths in one Queue must have the same length, at least 1. A cost is the
// estimated time for which a request occupies the resource; only the ratios between costs matter. The zero value is
// empty. A Queue must not be copied, and is not safe for concurrent use.
type Queue[K comparable, T any] struct {
	root  flow[K, T]
	count int
	rate  serviceRate

	lastBatchHadLargeItem bool // see NextBatch
}

// Item is a request in a Queue.
type Item[K comparable, T any] struct {
	Value T

	cost time.Duration
	flow *flow[K, T] // nil once the item has left the queue
}

// Len returns the number of items.
func (q *Queue[K, T]) Len() int { return q.count }

// hasGroup reports whether any path with this first element has an item.
func (q *Queue[K, T]) hasGroup(group K) bool { return q.root.byKey[group] != nil }

// groupCost returns the cost of the items whose path has this first element.
func (q *Queue[K, T]) groupCost(group K) time.Duration {
	if !q.hasGroup(group) {
		return 0
	}
	return q.root.byKey[group].cost
}

// Push appends a request to the flow at path. A cost below 1 counts as 1.
func (q *Queue[K, T]) Push(path []K, cost time.Duration, value T) *Item[K, T] {
	if q.count == 0 {
		q.ResetRate()
	}
	item := &Item[K, T]{Value: value, cost: max(1, cost)}
	q.root.add(path, item)
	q.count++
	return item
}

// Next returns the item to serve next, or nil if the queue is empty. The item stays in the queue.
func (q *Queue[K, T]) Next() *Item[K, T] {
	if q.count == 0 {
		return nil
	}
	return q.root.head()
}

// NextInGroup is Next among the groups that are eligible. A group is named by the first element of a path.
func (q *Queue[K, T]) NextInGroup(eligible func(group K) bool) *Item[K, T] {
	for _, group := range q.root.members {
		if eligible(group.key) {
			return group.head()
		}
	}
	return nil
}

// NextFunc is Next among the flows whose oldest request is eligible. It may visit every flow.
func (q *Queue[K, T]) NextFunc(eligible func(T) bool) *Item[K, T] {
	return q.root.firstEligibleHead(eligible)
}

// Values iterates over the requests, flow by flow, and within a flow in the order of their arrival. The queue must not
// change meanwhile.
func (q *Queue[K, T]) Values() iter.Seq[T] {
	return func(yield func(T) bool) { q.root.visit(yield) }
}

// Serve is Start and Finish at once. It suits an owner that serves an item only when earlier work has finished.
func (q *Queue[K, T]) Serve(item *Item[K, T]) {
	item.flow.group().rate.add(item.cost)
	q.Start(item)
	q.Finish(item.cost)
}

// Start removes a waiting item that now gets the resource, and ends the turn of its flow.
func (q *Queue[K, T]) Start(item *Item[K, T]) {
	served := item.flow
	q.Remove(item)
	served.endTurn()
}

// Finish records that the resource has completed work of the given cost. Admits derives the rate from these calls.
func (q *Queue[K, T]) Finish(cost time.Duration) { q.rate.add(max(1, cost)) }

// Remove removes an item without serving it. It returns false if the item has already left the queue.
func (q *Queue[K, T]) Remove(item *Item[K, T]) bool {
	if item.flow == nil {
		return false
	}
	item.flow.remove(item)
	q.count--
	return true
}

// maxWaitDivisor limits the expected wait to a quarter of a request's remaining time. The rest covers the work itself,
// and a share that shrinks because other flows arrive.
const maxWaitDivisor = 4

// Admits reports whether a new request at path can expect its turn within a quarter of the time until ctx's deadline.
// The estimate rests on the rate at which the queue was served since it was last empty. Without a deadline or a
// measured rate, the request is admitted. So is the only request of a group, which has not caused the backlog.
func (q *Queue[K, T]) Admits(ctx context.Context, path []K, cost time.Duration) bool {
	return q.admits(ctx, path, cost, maxWaitDivisor)
}

// maxPreparedWaitDivisor is maxWaitDivisor for AdmitsPrepared.
const maxPreparedWaitDivisor = 3

// AdmitsPrepared is Admits for a request that Admits has passed earlier, and on which its caller has since spent time.
// It allows a third of the remaining time. An overloaded queue is always near its limit, so the same limit would reject
// many such requests.
func (q *Queue[K, T]) AdmitsPrepared(ctx context.Context, path []K, cost time.Duration) bool {
	return q.admits(ctx, path, cost, maxPreparedWaitDivisor)
}

func (q *Queue[K, T]) admits(ctx context.Context, path []K, cost, divisor time.Duration) bool {
	deadline, limited := ctx.Deadline()
	if !limited || !q.hasGroup(path[0]) {
		return true
	}
	return q.rate.timeFor(q.root.costAhead(path, cost)-cost) <= time.Until(deadline)/divisor
}

// admitsAtGroupRate is Admits for a group that the others do not slow down. The estimate rests on the calls of Serve
// for that group since it last had no request.
func (q *Queue[K, T]) admitsAtGroupRate(ctx context.Context, path []K, cost time.Duration) bool {
	deadline, limited := ctx.Deadline()
	group := q.root.byKey[path[0]]
	if !limited || group == nil {
		return true
	}
	return group.rate.timeFor(q.CostAheadInGroup(path, cost)) <= time.Until(deadline)/maxWaitDivisor
}

// CostAheadInGroup estimates the cost that the group of path is served before a new request at path.
func (q *Queue[K, T]) CostAheadInGroup(path []K, cost time.Duration) time.Duration {
	group := q.root.byKey[path[0]]
	if group == nil {
		return 0
	}
	return group.costAhead(path[1:], cost) - cost
}

// ResetRate discards the measured rate. The owner calls it after a pause that says nothing about its capacity, such as
// a leader election.
func (q *Queue[K, T]) ResetRate() { q.rate = serviceRate{} }

// Victim returns the item to evict so that a new request at path finds room: a random item of the flow with the highest
// cost, within the group with the highest cost. The new request counts towards its own flow. random(n) returns a number
// from 0 to n-1. The queue must not be empty.
func (q *Queue[K, T]) Victim(path []K, cost time.Duration, random func(n int) int) *Item[K, T] {
	f, arrival := &q.root, &q.root
	for _, key := range path {
		if arrival != nil {
			arrival = arrival.byKey[key]
		}
		largest := f.largestMembers(arrival, cost)
		f = largest[random(len(largest))]
	}
	return f.items[random(len(f.items))]
}

// MayTakeSlot reports whether a group that holds some slots of a pool may take one of the free ones. One group gets
// half of the pool, two get a third each, and so on, so that slots stay free for a group that arrives later. This is
// the dynamic threshold of Choudhury and Hahne (IEEE/ACM Transactions on Networking 6(2), 1998).
func MayTakeSlot(held, free int) bool { return held < free }
