package fsm

import (
	"encoding/binary"

	"github.com/hydrastore/hydrastore/fsm/internal/mem"
	"github.com/hydrastore/hydrastore/session"
)

// attemptDrops bounds how many dry counters one entry removes. Two for each attempt of a full entry would do; whatever
// is left over is bounded by session.MaxAttemptCounters.
const attemptDrops = 2048

// attemptKey says what a counter counts.
type attemptKey struct {
	network [16]byte // session.Network of the address, or with attemptBySite session.Site; zero = unknown
	// attemptByUser and 16 bits of the user's hash, or neither for all attempts from the network; and the other bits below
	user uint32
}

const (
	attemptByUser = 1 << 16
	attemptBySite = 1 << 17
)

// attemptRec is one counter of the login throttle. It is a leaking bucket: each attempt pours in one share, full is the
// window, and a millisecond leaks in a millisecond. So all of it is one instant: the one at which the bucket will be
// dry.
type attemptRec struct {
	attemptKey
	serial uint64 // order of the counters' last attempts; 0 = free
	run    uint64 // serial of the first attempt since the counter was dry, which names that time
	dryMS  int64
}

type attemptLinks struct{ older, newer uint32 } // newer is also the list of free slots

// attempts holds counters in the order of their last attempts.
type attempts struct {
	recs           mem.Array[attemptRec]
	links          mem.Array[attemptLinks]
	free           uint32
	oldest, newest uint32
	byKey          mem.Table
	serial         uint64
	n              int
}

func (s *state) hashAttempt(k attemptKey) uint64 {
	var b [20]byte
	copy(b[:], k.network[:])
	binary.LittleEndian.PutUint32(b[16:], k.user)
	return s.hasher.Bytes(b[:])
}

func (s *state) findAttempts(a *attempts, k attemptKey) uint32 {
	return a.byKey.Find(s.hashAttempt(k), func(slot uint32) bool { return a.recs.At(slot).attemptKey == k })
}

// attemptWait tells how long it is until the counter has room for one more share.
func (s *state) attemptWait(k attemptKey, l attemptLimit, clock int64) int64 {
	if l.shareMS == 0 {
		return 0
	}
	slot := s.findAttempts(&s.attempts, k)
	if slot == 0 {
		return 0
	}
	return max(0, s.attempts.recs.At(slot).dryMS-clock+l.shareMS-l.windowMS)
}

// countAttempt pours one share in and returns the counter's run. The counter whose last attempt is the oldest makes
// room for a new one when there are too many.
func (s *state) countAttempt(k attemptKey, l attemptLimit) uint64 {
	a := &s.attempts
	a.serial++
	rec := attemptRec{attemptKey: k, serial: a.serial, run: a.serial, dryMS: s.clock + l.shareMS}
	if slot := s.findAttempts(a, k); slot != 0 {
		if old := a.recs.At(slot); old.dryMS > s.clock {
			rec.run, rec.dryMS = old.run, old.dryMS+l.shareMS
		}
		a.unlink(slot)
		a.link(slot, rec, s.shared)
		return rec.run
	}
	if a.n >= session.MaxAttemptCounters {
		s.dropOldestAttempts(a)
	}
	s.placeAttempts(a, rec)
	return rec.run
}

// uncountAttempt takes a share out again, unless it has leaked out with all else since.
func (s *state) uncountAttempt(k attemptKey, run uint64, shareMS int64) {
	if slot := s.findAttempts(&s.attempts, k); slot != 0 && s.attempts.recs.At(slot).run == run {
		rec := s.attempts.recs.Mut(slot, s.shared)
		rec.dryMS = max(0, rec.dryMS-shareMS)
	}
}

// placeAttempts stores a new counter.
func (s *state) placeAttempts(a *attempts, rec attemptRec) {
	slot := a.free
	if slot != 0 {
		a.free = a.links.At(slot).newer
	} else {
		slot = a.recs.Grow(s.shared)
		a.links.Grow(0)
	}
	a.byKey.Insert(s.hashAttempt(rec.attemptKey), slot)
	a.n++
	a.link(slot, rec, s.shared)
}

// link writes a counter and makes it the newest.
func (a *attempts) link(slot uint32, rec attemptRec, shared uint64) {
	*a.recs.Mut(slot, shared) = rec
	*a.links.At(slot) = attemptLinks{older: a.newest}
	if a.newest == 0 {
		a.oldest = slot
	} else {
		a.links.At(a.newest).newer = slot
	}
	a.newest = slot
}

func (a *attempts) unlink(slot uint32) {
	l := *a.links.At(slot)
	if l.older == 0 {
		a.oldest = l.newer
	} else {
		a.links.At(l.older).newer = l.newer
	}
	if l.newer == 0 {
		a.newest = l.older
	} else {
		a.links.At(l.newer).older = l.older
	}
}

func (s *state) dropOldestAttempts(a *attempts) { s.dropAttempts(a, a.oldest) }

func (s *state) dropAttempts(a *attempts, slot uint32) {
	a.unlink(slot)
	a.byKey.Remove(s.hashAttempt(a.recs.At(slot).attemptKey), slot)
	*a.recs.Mut(slot, s.shared) = attemptRec{}
	*a.links.At(slot) = attemptLinks{newer: a.free}
	a.free = slot
	a.n--
}

// forgetAttempts removes the counters that match, and returns how many of them were not dry. It looks at all of them,
// in the order of their slots: at most session.MaxAttemptCounters, which takes a millisecond.
func (s *state) forgetAttempts(match func(attemptKey) bool) (forgotten uint64) {
	a := &s.attempts
	for slot := uint32(1); slot < a.recs.Len; slot++ {
		rec := a.recs.At(slot)
		if rec.serial == 0 || !match(rec.attemptKey) {
			continue
		}
		if rec.dryMS > s.clock {
			forgotten++
		}
		s.dropAttempts(a, slot)
	}
	return forgotten
}

// forgetDryAttempts removes counters that count nothing any more. Whether one is dry is judged where it is used: this
// only gives back memory.
func (s *state) forgetDryAttempts(a *attempts) {
	for range attemptDrops {
		if a.oldest == 0 || a.recs.At(a.oldest).dryMS > s.clock {
			return
		}
		s.dropOldestAttempts(a)
	}
}
