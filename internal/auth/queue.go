package auth

import "slices"

// hierarchicalWaitQueue is a queue of waiters, or of child queues that are served round-robin. The zero value is empty.
type hierarchicalWaitQueue struct {
	key      any // unique among its siblings
	n        int // waiters, including those of all descendants
	children []*hierarchicalWaitQueue
	waiters  []*waiter // in arrival order; leaf queues only
}

// child returns the child queue for key, or nil.
func (q *hierarchicalWaitQueue) child(key any) *hierarchicalWaitQueue {
	i := slices.IndexFunc(q.children, func(o *hierarchicalWaitQueue) bool { return o.key == key })
	if i < 0 {
		return nil
	}
	return q.children[i]
}

// add appends w to the queue at path.
func (q *hierarchicalWaitQueue) add(w *waiter, path []any) {
	q.n++
	if len(path) == 0 {
		q.waiters = append(q.waiters, w)
		return
	}
	o := q.child(path[0])
	if o == nil {
		o = &hierarchicalWaitQueue{key: path[0]}
		q.children = append(q.children, o)
	}
	o.add(w, path[1:])
}

// remove removes w from the queue at path, and reports whether it was there.
func (q *hierarchicalWaitQueue) remove(w *waiter, path []any) bool {
	if len(path) == 0 {
		i := slices.Index(q.waiters, w)
		if i < 0 {
			return false
		}
		q.waiters = slices.Delete(q.waiters, i, i+1)
		q.n--
		return true
	}
	o := q.child(path[0])
	if o == nil || !o.remove(w, path[1:]) {
		return false
	}
	q.n--
	q.children = slices.DeleteFunc(q.children, func(o *hierarchicalWaitQueue) bool { return o.n == 0 })
	return true
}

// popEligible removes and returns the first eligible waiter, or nil, and moves its queues behind their siblings.
func (q *hierarchicalWaitQueue) popEligible(eligible func(*waiter) bool) *waiter {
	if i := slices.IndexFunc(q.waiters, eligible); i >= 0 {
		w := q.waiters[i]
		q.waiters = slices.Delete(q.waiters, i, i+1)
		q.n--
		return w
	}
	for i, o := range q.children {
		w := o.popEligible(eligible)
		if w == nil {
			continue
		}
		q.n--
		q.children = slices.Delete(q.children, i, i+1)
		if o.n > 0 {
			q.children = append(q.children, o)
		}
		return w
	}
	return nil
}

// pickWaiterToEvict chooses a waiter to evict: it descends into the longest child queue at each level and returns a
// random waiter there. newcomer is the path of the arriving waiter, which counts toward those lengths. The queue must
// not be empty.
func (q *hierarchicalWaitQueue) pickWaiterToEvict(newWaiterPath []any, random func(n int) int) *waiter {
	if len(q.children) == 0 {
		return q.waiters[random(len(q.waiters))]
	}
	limit, longest := 0, []*hierarchicalWaitQueue(nil)
	for _, o := range q.children {
		n := o.n
		if len(newWaiterPath) > 0 && o.key == newWaiterPath[0] {
			n++
		}
		if n > limit {
			limit, longest = n, nil
		}
		if n == limit {
			longest = append(longest, o)
		}
	}
	o := longest[random(len(longest))]
	if len(newWaiterPath) > 0 && o.key == newWaiterPath[0] {
		return o.pickWaiterToEvict(newWaiterPath[1:], random)
	}
	return o.pickWaiterToEvict(nil, random)
}
