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
func (l *hierarchicalWaitQueue) child(key any) *hierarchicalWaitQueue {
	i := slices.IndexFunc(l.children, func(o *hierarchicalWaitQueue) bool { return o.key == key })
	if i < 0 {
		return nil
	}
	return l.children[i]
}

// add appends w to the queue at path.
func (l *hierarchicalWaitQueue) add(w *waiter, path []any) {
	l.n++
	if len(path) == 0 {
		l.waiters = append(l.waiters, w)
		return
	}
	o := l.child(path[0])
	if o == nil {
		o = &hierarchicalWaitQueue{key: path[0]}
		l.children = append(l.children, o)
	}
	o.add(w, path[1:])
}

// remove removes w from the queue at path, and reports whether it was there.
func (l *hierarchicalWaitQueue) remove(w *waiter, path []any) bool {
	if len(path) == 0 {
		i := slices.Index(l.waiters, w)
		if i < 0 {
			return false
		}
		l.waiters = slices.Delete(l.waiters, i, i+1)
		l.n--
		return true
	}
	o := l.child(path[0])
	if o == nil || !o.remove(w, path[1:]) {
		return false
	}
	l.n--
	l.children = slices.DeleteFunc(l.children, func(o *hierarchicalWaitQueue) bool { return o.n == 0 })
	return true
}

// popEligible removes and returns the first eligible waiter, or nil, and moves its queues behind their siblings.
func (l *hierarchicalWaitQueue) popEligible(eligible func(*waiter) bool) *waiter {
	if i := slices.IndexFunc(l.waiters, eligible); i >= 0 {
		w := l.waiters[i]
		l.waiters = slices.Delete(l.waiters, i, i+1)
		l.n--
		return w
	}
	for i, o := range l.children {
		w := o.popEligible(eligible)
		if w == nil {
			continue
		}
		l.n--
		l.children = slices.Delete(l.children, i, i+1)
		if o.n > 0 {
			l.children = append(l.children, o)
		}
		return w
	}
	return nil
}

// pickWaiterToEvict chooses a waiter to evict: it descends into the longest child queue at each level and returns a
// random waiter there. newcomer is the path of the arriving waiter, which counts toward those lengths. The queue must
// not be empty.
func (l *hierarchicalWaitQueue) pickWaiterToEvict(newWaiterPath []any, random func(n int) int) *waiter {
	if len(l.children) == 0 {
		return l.waiters[random(len(l.waiters))]
	}
	limit, longest := 0, []*hierarchicalWaitQueue(nil)
	for _, o := range l.children {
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
