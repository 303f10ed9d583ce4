package fsm

import (
	"encoding/binary"

	"github.com/hydrastore/hydrastore/fsm/internal/ttlmap"
	"github.com/hydrastore/hydrastore/session"
)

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

func (k attemptKey) encode() (key ttlmap.Key) {
	binary.LittleEndian.PutUint32(key[copy(key[:], k.network[:]):], k.user)
	return key
}

func decodeAttemptKey(key ttlmap.Key) attemptKey {
	return attemptKey{network: [16]byte(key[:]), user: binary.LittleEndian.Uint32(key[16:])}
}

// attemptWait returns the milliseconds until a counter has capacity for one more attempt.
func (s *state) attemptWait(k attemptKey, l attemptLimit, clock int64) int64 {
	if counter := s.attempts.Get(k.encode(), clock); counter != nil && l.shareMS != 0 {
		return max(0, counter.ExpiryMS-clock+l.shareMS-l.windowMS)
	}
	return 0
}

// countAttempt adds an attempt to a counter and returns its run: the serial of the first attempt since it was empty.
//
// A counter is a leaky bucket whose capacity is the window. Each attempt adds its share, and the bucket drains in real
// time, so the entry's expiry is its whole level. The entry's value is the run.
func (s *state) countAttempt(k attemptKey, l attemptLimit) (run uint64) {
	s.attemptSerial++
	counter := ttlmap.Entry[uint64]{Key: k.encode(), Value: s.attemptSerial, ExpiryMS: s.clock}
	if old := s.attempts.Get(counter.Key, s.clock); old != nil {
		counter = *old
	}
	counter.ExpiryMS += l.shareMS
	s.attempts.Put(counter, session.MaxAttemptCounters)
	return counter.Value
}

// uncountAttempt takes a share back, unless the counter has drained and started another run since.
func (s *state) uncountAttempt(k attemptKey, run uint64, shareMS int64) {
	if counter := s.attempts.Update(k.encode()); counter != nil && counter.Value == run {
		counter.ExpiryMS = max(0, counter.ExpiryMS-shareMS)
	}
}

// forgetAttempts removes the counters that match, and returns how many of them were not empty. It scans at most
// session.MaxAttemptCounters, which takes a millisecond.
func (s *state) forgetAttempts(match func(attemptKey) bool) (removed uint64) {
	s.attempts.DeleteFunc(func(counter *ttlmap.Entry[uint64]) bool {
		matches := match(decodeAttemptKey(counter.Key))
		removed += uint64(bit(matches && counter.ExpiryMS > s.clock))
		return matches
	})
	return removed
}
