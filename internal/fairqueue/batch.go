package fairqueue

import (
	"iter"
	"time"
)

// smallCost is the highest cost of an item that may pass others in NextBatch. In the log, it is a write of 24 kB.
const smallCost = time.Millisecond

// NextBatch iterates over the items for one batch, among the groups whose next item is eligible. The caller must take
// each item out of the queue, or end the iteration. Costs must be estimates of real time.
//
// The order is that of Next, except that small items come first after a batch with a large one. Groups with equal
// costs have equal finish tags, so a small item could otherwise wait for a large one of each.
func (q *Queue[K, T]) NextBatch(eligible func(T) bool) iter.Seq[*Item[K, T]] {
	isEligible := func(item *Item[K, T]) bool { return eligible(item.Value) }
	mayPass := func(item *Item[K, T]) bool { return item.cost <= smallCost && isEligible(item) }
	return func(yield func(*Item[K, T]) bool) {
		passes := []func(*Item[K, T]) bool{isEligible}
		if q.lastBatchHadLargeItem {
			passes = []func(*Item[K, T]) bool{mayPass, isEligible}
		}
		q.lastBatchHadLargeItem = false
		for _, matches := range passes {
			for next := q.firstGroupHead(matches); next != nil; next = q.firstGroupHead(matches) {
				if isTaken := yield(next); !isTaken {
					return
				}
				if next.cost > smallCost {
					q.lastBatchHadLargeItem = true
				}
			}
		}
	}
}

// firstGroupHead returns the first item that is the next of its group and matches, or nil.
func (q *Queue[K, T]) firstGroupHead(matches func(*Item[K, T]) bool) *Item[K, T] {
	for _, group := range q.root.members {
		if next := group.head(); matches(next) {
			return next
		}
	}
	return nil
}
