package mem

import (
	"slices"
	"sort"
)

const seqRun = 512

// SeqIndex lists the stored sessions in the order of their creation. Sequence numbers only grow, so it is an
// append-only sorted list of runs. Empty runs are dropped and sparse neighbours are merged. It takes 8 bytes per
// session, at worst 32.
type SeqIndex[S Slot] struct {
	runs []seqRunHeader
}

type seqRunHeader struct {
	base uint64 // the run's deltas are relative to this sequence number
	run  *seqRunEntries
}

type seqRunEntries struct {
	n      int
	deltas [seqRun]uint32
	slots  [seqRun]uint32
}

// Append adds a session whose number is greater than all earlier ones.
func (l *SeqIndex[S]) Append(seq uint64, slot S) {
	last := len(l.runs) - 1
	if last < 0 || l.runs[last].run.n == seqRun || seq-l.runs[last].base > 1<<32-1 {
		l.runs = append(l.runs, seqRunHeader{base: seq, run: &seqRunEntries{}})
		last++
	}
	r := l.runs[last]
	r.run.deltas[r.run.n] = uint32(seq - r.base)
	r.run.slots[r.run.n] = uint32(slot)
	r.run.n++
}

// SeqCursor is a position in a SeqIndex. It is valid until the next write.
type SeqCursor struct{ run, at int }

// Seek returns the position of the first session with at least this number.
func (l *SeqIndex[S]) Seek(seq uint64) SeqCursor {
	i := sort.Search(len(l.runs), func(i int) bool { return l.runs[i].base > seq }) - 1
	if i < 0 {
		return SeqCursor{}
	}
	r := l.runs[i]
	if seq-r.base > 1<<32-1 {
		return SeqCursor{run: i + 1}
	}
	at, _ := slices.BinarySearch(r.run.deltas[:r.run.n], uint32(seq-r.base))
	return l.normalizeCursor(SeqCursor{run: i, at: at})
}

func (l *SeqIndex[S]) normalizeCursor(c SeqCursor) SeqCursor {
	if c.run < len(l.runs) && c.at == l.runs[c.run].run.n {
		return SeqCursor{run: c.run + 1}
	}
	return c
}

// Next returns the position after c, which must not be the end.
func (l *SeqIndex[S]) Next(c SeqCursor) SeqCursor {
	return l.normalizeCursor(SeqCursor{run: c.run, at: c.at + 1})
}

// Prev returns the position before c, which may be the end.
func (l *SeqIndex[S]) Prev(c SeqCursor) SeqCursor {
	if c.at > 0 {
		return SeqCursor{run: c.run, at: c.at - 1}
	}
	if c.run > 0 {
		return SeqCursor{run: c.run - 1, at: l.runs[c.run-1].run.n - 1}
	}
	return SeqCursor{run: -1}
}

// Get returns the session at a position, or false if the position is out of range.
func (l *SeqIndex[S]) Get(c SeqCursor) (seq uint64, slot S, ok bool) {
	if c.run < 0 || c.run >= len(l.runs) {
		return 0, 0, false
	}
	r := l.runs[c.run]
	return r.base + uint64(r.run.deltas[c.at]), S(r.run.slots[c.at]), true
}

// Find returns the slot of a recorded session, or 0.
func (l *SeqIndex[S]) Find(seq uint64) S {
	at, slot, ok := l.Get(l.Seek(seq))
	if !ok || at != seq {
		return 0
	}
	return slot
}

// Remove deletes a session, which must be present.
func (l *SeqIndex[S]) Remove(seq uint64) {
	c := l.Seek(seq)
	r := l.runs[c.run].run
	copy(r.deltas[c.at:r.n], r.deltas[c.at+1:r.n])
	copy(r.slots[c.at:r.n], r.slots[c.at+1:r.n])
	r.n--
	switch {
	case r.n == 0:
		l.runs = slices.Delete(l.runs, c.run, c.run+1)
	case r.n <= seqRun/4:
		l.mergeWithNextRun(c.run)
		if c.run > 0 {
			l.mergeWithNextRun(c.run - 1)
		}
	}
}

// mergeWithNextRun merges the next run into run i if the result is at most three quarters full.
func (l *SeqIndex[S]) mergeWithNextRun(i int) {
	if i+1 >= len(l.runs) {
		return
	}
	a, b := l.runs[i], l.runs[i+1]
	if a.run.n+b.run.n > seqRun*3/4 || b.base+uint64(b.run.deltas[b.run.n-1])-a.base > 1<<32-1 {
		return
	}
	shift := uint32(b.base - a.base)
	for j := range b.run.n {
		a.run.deltas[a.run.n+j] = b.run.deltas[j] + shift
		a.run.slots[a.run.n+j] = b.run.slots[j]
	}
	a.run.n += b.run.n
	l.runs = slices.Delete(l.runs, i+1, i+2)
}
