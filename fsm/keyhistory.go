package fsm

import (
	"cmp"
	"slices"

	"github.com/google/btree"

	"github.com/hydrastore/hydrastore/session"
)

// keyHistory is what a session remembers of itself: nothing, for most. It is one blob beside the session's record, so
// that a session without it costs nothing.
type keyHistory struct {
	authMS  int64        // when its user last proved who it is; 0 = when it was created
	retired []retiredKey // its earlier keys, oldest first, at most session.MaxRetiredKeys
}

// retiredKey is a key that has been rotated. Graces never fall from one to the next: where a key works, so do those
// after it.
type retiredKey struct {
	hash    session.KeyHash
	graceMS int64 // it works before this instant; 0 = not any more
	sealed  [session.SealedKeyBytes]byte
}

const (
	gracesPerEntry = 512 // how many sessions' graces one entry ends: that they are over is judged, this only forgets
	gracesDegree   = 32
)

func (p *keyHistory) encode() []byte {
	if p.authMS == 0 && len(p.retired) == 0 {
		return nil
	}
	out := appendUints(nil, uint64(p.authMS))
	for i := range p.retired {
		k := &p.retired[i]
		out = appendUints(append(out, k.hash[:]...), uint64(k.graceMS))
		if k.graceMS != 0 {
			out = append(out, k.sealed[:]...)
		}
	}
	return out
}

func decodeKeyHistory(blob []byte) (p keyHistory) {
	p.authMS = int64(readUint(blob, 0))
	for blob = blob[min(8, len(blob)):]; len(blob) > 0; {
		var k retiredKey
		blob = blob[copy(k.hash[:], blob):]
		if k.graceMS, blob = int64(readUint(blob, 0)), blob[8:]; k.graceMS != 0 {
			blob = blob[copy(k.sealed[:], blob):]
		}
		p.retired = append(p.retired, k)
	}
	return p
}

// firstGrace is when the first grace ends; 0 = there is none.
func (p *keyHistory) firstGrace() int64 {
	for i := range p.retired {
		if g := p.retired[i].graceMS; g != 0 {
			return g
		}
	}
	return 0
}

// capGraces lets no grace last beyond end, and forgets the successors of those that are over.
func (p *keyHistory) capGraces(end, clock int64) {
	for i := range p.retired {
		k := &p.retired[i]
		if k.graceMS = min(k.graceMS, end); k.graceMS <= clock {
			k.graceMS, k.sealed = 0, [session.SealedKeyBytes]byte{}
		}
	}
}

// forgetKeysInGrace makes the rotated keys that still work unknown. Whoever presents one has done nothing wrong, so the
// session must not end as it does for a spent key. Keys that were spent before stay so.
func (s *state) forgetKeysInGrace(slot uint32) {
	p := s.keyHistoryOf(slot)
	first := slices.IndexFunc(p.retired, func(k retiredKey) bool { return s.clock < k.graceMS })
	if first < 0 {
		return
	}
	for _, k := range p.retired[first:] { // graces never fall, so all after the first still work
		s.sessions.byRetired.Remove(s.hasher.Random(k.hash[:]), slot)
	}
	p.retired = p.retired[:first]
	s.setKeyHistory(slot, &p)
}

// find returns the place of a retired key, -1 when it is none.
func (p *keyHistory) find(h session.KeyHash) int {
	for i := range p.retired {
		if p.retired[i].hash.Equal(h) {
			return i
		}
	}
	return -1
}

func (s *state) keyHistoryOf(slot uint32) keyHistory {
	return decodeKeyHistory(s.arena.Get(s.sessions.recs.At(slot).keyHistory))
}

// setKeyHistory stores a session's key history. What it retires and forgets is indexed by the caller.
func (s *state) setKeyHistory(slot uint32, p *keyHistory) {
	s.unqueueGrace(slot)
	rec := s.mutSession(slot)
	if p.authMS == rec.createdMS { // as decodeSession has it, so that restored replicas account the same bytes
		p.authMS = 0
	}
	s.arena.Drop(rec.keyHistory, s.shared)
	rec.keyHistory = s.arena.Put(p.encode())
	s.queueGrace(slot, p)
}

// graceEnd is a session that has keys in their grace, and when the first of these graces ends; or one that ends then
// unless a device is bound to it before.
type graceEnd struct {
	ms   int64
	seq  uint64
	slot uint32
}

func newGraces() *btree.BTreeG[graceEnd] {
	return btree.NewG(gracesDegree, func(a, b graceEnd) bool { return a.ms < b.ms || a.ms == b.ms && a.seq < b.seq })
}

func (s *state) queueGrace(slot uint32, p *keyHistory) {
	if ms := p.firstGrace(); ms != 0 {
		s.sessions.graces.ReplaceOrInsert(graceEnd{ms: ms, seq: s.sessions.recs.At(slot).seq, slot: slot})
	}
}

func (s *state) unqueueGrace(slot uint32) {
	p := s.keyHistoryOf(slot)
	if ms := p.firstGrace(); ms != 0 {
		s.sessions.graces.Delete(graceEnd{ms: ms, seq: s.sessions.recs.At(slot).seq})
	}
}

// endGraces forgets the successors of keys whose grace is over, and ends sessions that no device was bound to in time.
func (s *state) endGraces() {
	for range gracesPerEntry {
		first, ok := s.sessions.graces.Min()
		if !ok || first.ms > s.clock {
			return
		}
		if s.awaitsDevice(first.slot) {
			s.endByCommand(first.slot, CauseUnbound)
			continue
		}
		p := s.keyHistoryOf(first.slot)
		p.capGraces(forever, s.clock)
		s.setKeyHistory(first.slot, &p)
	}
}

// indexKeyHistory lets the earlier keys of a session be found.
func (s *state) indexKeyHistory(slot uint32) {
	if s.sessions.recs.At(slot).keyHistory == 0 {
		return
	}
	p := s.keyHistoryOf(slot)
	for i := range p.retired {
		s.sessions.byRetired.Insert(s.hasher.Random(p.retired[i].hash[:]), slot)
	}
	s.queueGrace(slot, &p)
}

// dropKeyHistory forgets a session's key history.
func (s *state) dropKeyHistory(slot uint32) {
	if s.sessions.recs.At(slot).keyHistory == 0 {
		return
	}
	p := s.keyHistoryOf(slot)
	for i := range p.retired {
		s.sessions.byRetired.Remove(s.hasher.Random(p.retired[i].hash[:]), slot)
	}
	s.setKeyHistory(slot, &keyHistory{})
}

// authMS returns when the user of a session last authenticated. A delegated session has its parent's time.
func (s *state) authMS(r *sessionRec) int64 {
	if r.ofProgram() {
		r = s.sessions.recs.At(s.parentOf(r))
	}
	return cmp.Or(int64(readUint(s.arena.Get(r.keyHistory), 0)), r.createdMS)
}
