package auth

import "slices"

// waitQueue is a queue of waiters, or of child queues that are served round-robin. The zero value is empty.
type waitQueue struct {
	key      any // unique among its siblings
	n        int // waiters, including those of all descendants
	children []*waitQueue
	waiters  []*waiter // in arrival order; leaf queues only
}

// child returns the child queue for key, or nil.
func (l *waitQueue) child(key any) *waitQueue {
	i := slices.IndexFunc(l.children, func(o *waitQueue) bool { return o.key == key })
	if i < 0 {
		return nil
	}
	return l.children[i]
}

// add appends w to the queue at path.
func (l *waitQueue) add(w *waiter, path []any) {
	l.n++
	if len(path) == 0 {
		l.waiters = append(l.waiters, w)
		return
	}
	o := l.child(path[0])
	if o == nil {
		o = &waitQueue{key: path[0]}
		l.children = append(l.children, o)
	}
	o.add(w, path[1:])
}

// remove removes w from the queue at path, and reports whether it was there.
func (l *waitQueue) remove(w *waiter, path []any) bool {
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
	l.children = slices.DeleteFunc(l.children, func(o *waitQueue) bool { return o.n == 0 })
	return true
}

// popEligible removes and returns the first eligible waiter, or nil, and moves its queues behind their siblings.
func (l *waitQueue) popEligible(eligible func(*waiter) bool) *waiter {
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
		if l.children = slices.Delete(l.children, i, i+1); o.n > 0 {
			l.children = append(l.children, o)
		}
		return w
	}
	return nil
}

// pickVictim descends into the longest queue at each level and returns a random waiter from it. It counts one extra
// waiter along the path newcomer. The queue must not be empty.
func (l *waitQueue) pickVictim(newcomer []any, random func(n int) int) *waiter {
	if len(l.children) == 0 {
		return l.waiters[random(len(l.waiters))]
	}
	limit, longest := 0, []*waitQueue(nil)
	for _, o := range l.children {
		n := o.n
		if len(newcomer) > 0 && o.key == newcomer[0] {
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
	if len(newcomer) > 0 && o.key == newcomer[0] {
		return o.pickVictim(newcomer[1:], random)
	}
	return o.pickVictim(nil, random)
}
