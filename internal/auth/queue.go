package auth

import "slices"

// line is a line of waiters, or of lines that take turns. The zero line is empty.
type line struct {
	key     any // that tells it from the others beside it
	n       int // waiters, those of all lines within it included
	lines   []*line
	waiters []*waiter // in the order of their coming; only of a line without others in it
}

// within returns the line of a key, nil when there is none.
func (l *line) within(key any) *line {
	i := slices.IndexFunc(l.lines, func(o *line) bool { return o.key == key })
	if i < 0 {
		return nil
	}
	return l.lines[i]
}

// add puts w at the end of the line that path leads to.
func (l *line) add(w *waiter, path []any) {
	l.n++
	if len(path) == 0 {
		l.waiters = append(l.waiters, w)
		return
	}
	o := l.within(path[0])
	if o == nil {
		o = &line{key: path[0]}
		l.lines = append(l.lines, o)
	}
	o.add(w, path[1:])
}

// remove takes w out of the line that path leads to; false when it is not there.
func (l *line) remove(w *waiter, path []any) bool {
	if len(path) == 0 {
		i := slices.Index(l.waiters, w)
		if i < 0 {
			return false
		}
		l.waiters = slices.Delete(l.waiters, i, i+1)
		l.n--
		return true
	}
	o := l.within(path[0])
	if o == nil || !o.remove(w, path[1:]) {
		return false
	}
	l.n--
	l.lines = slices.DeleteFunc(l.lines, func(o *line) bool { return o.n == 0 })
	return true
}

// next takes out the first waiter that may go, and puts the lines in which it stood behind the others. nil = none may.
func (l *line) next(may func(*waiter) bool) *waiter {
	if i := slices.IndexFunc(l.waiters, may); i >= 0 {
		w := l.waiters[i]
		l.waiters = slices.Delete(l.waiters, i, i+1)
		l.n--
		return w
	}
	for i, o := range l.lines {
		w := o.next(may)
		if w == nil {
			continue
		}
		l.n--
		if l.lines = slices.Delete(l.lines, i, i+1); o.n > 0 {
			l.lines = append(l.lines, o)
		}
		return w
	}
	return nil
}

// draw returns a random waiter of the longest line within the longest line, and so on, as if one more stood in the line
// that newcomer leads to. There must be a waiter.
func (l *line) draw(newcomer []any, random func(n int) int) *waiter {
	if len(l.lines) == 0 {
		return l.waiters[random(len(l.waiters))]
	}
	most, longest := 0, []*line(nil)
	for _, o := range l.lines {
		n := o.n
		if len(newcomer) > 0 && o.key == newcomer[0] {
			n++
		}
		if n > most {
			most, longest = n, nil
		}
		if n == most {
			longest = append(longest, o)
		}
	}
	o := longest[random(len(longest))]
	if len(newcomer) > 0 && o.key == newcomer[0] {
		return o.draw(newcomer[1:], random)
	}
	return o.draw(nil, random)
}
