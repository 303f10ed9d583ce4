package fsm

import (
	"cmp"
	"slices"

	"github.com/hydrastore/hydrastore/internal/keyseal"
	"github.com/hydrastore/hydrastore/session"
)

// retiredKey is a rotated key. Grace deadlines never decrease along the history: if a key is valid, so are all later
// ones.
type retiredKey struct {
	hash    session.KeyHash
	graceMS int64 // valid before this time; 0 = no longer valid
	sealed  [keyseal.SuccessorBytes]byte
}

// retiredKeyBytes is the encoded size of a retiredKey in its grace period.
const retiredKeyBytes = len(session.KeyHash{}) + 8 + keyseal.SuccessorBytes

const (
	gracesPerEntry = 512 // sessions cleaned up per entry; lookups check expiry themselves
	gracesDegree   = 32
)

// keyHistory holds a session's earlier keys and last reauthentication. It is a separate blob, so the majority of
// sessions, which have neither, pay nothing.
type keyHistory struct {
	authMS  int64        // when the user last authenticated; 0 = at creation
	retired []retiredKey // its earlier keys, oldest first, at most contract.MaxRetiredKeys
}

func (p *keyHistory) encode() []byte {
	if p.authMS == 0 && len(p.retired) == 0 {
		return nil
	}
	out := appendUint64s(nil, uint64(p.authMS))
	for i := range p.retired {
		k := &p.retired[i]
		out = appendUint64s(append(out, k.hash[:]...), uint64(k.graceMS))
		if k.graceMS != 0 {
			out = append(out, k.sealed[:]...)
		}
	}
	return out
}

// earliestGraceEnd returns when the earliest grace period ends, or 0 if there is none.
func (p *keyHistory) earliestGraceEnd() int64 {
	for i := range p.retired {
		if g := p.retired[i].graceMS; g != 0 {
			return g
		}
	}
	return 0
}

// capGracePeriods makes the grace periods of all rotated keys end no later than end. For keys whose grace period is
// over, it erases the encrypted copy of the replacement key.
func (p *keyHistory) capGracePeriods(end, clock int64) {
	for i := range p.retired {
		k := &p.retired[i]
		k.graceMS = min(k.graceMS, end)
		if k.graceMS <= clock {
			k.graceMS, k.sealed = 0, [keyseal.SuccessorBytes]byte{}
		}
	}
}

// find returns the index of a retired key, or -1.
func (p *keyHistory) find(h session.KeyHash) int {
	for i := range p.retired {
		if p.retired[i].hash.Equal(h) {
			return i
		}
	}
	return -1
}

func decodeKeyHistory(blob []byte) (p keyHistory) {
	p.authMS = int64(readUint64At(blob, 0))
	for blob = blob[min(8, len(blob)):]; len(blob) > 0; {
		var k retiredKey
		blob = blob[copy(k.hash[:], blob):]
		k.graceMS = int64(readUint64At(blob, 0))
		blob = blob[8:]
		if k.graceMS != 0 {
			blob = blob[copy(k.sealed[:], blob):]
		}
		p.retired = append(p.retired, k)
	}
	return p
}

func (ss *sessionTable) keyHistoryOf(slot sessionSlot) keyHistory {
	return decodeKeyHistory(ss.arena.Get(ss.at(slot).keyHistory))
}

// setKeyHistory stores a session's key history. The caller updates the byRetired index.
func (ss *sessionTable) setKeyHistory(slot sessionSlot, p *keyHistory) {
	ss.cancelGraceExpiry(slot)
	rec := ss.mutable(slot)
	if p.authMS == rec.createdMS {
		// normalize as decodeSession does, so that a replica restored from a snapshot counts the same memory
		p.authMS = 0
	}
	ss.adjustServiceCharge(rec, -1)
	ss.adjustRenewalReserve(rec, -1)
	ss.arena.Replace(&rec.keyHistory, p.encode())
	ss.adjustServiceCharge(rec, 1)
	ss.adjustRenewalReserve(rec, 1)
	ss.scheduleGraceExpiry(slot, p)
}

// dropKeysInGracePeriod removes the rotated keys that are still valid. They become unknown rather than superseded,
// because presenting one is no sign of theft and must not revoke the session. Keys that are already superseded stay so.
func (ss *sessionTable) dropKeysInGracePeriod(slot sessionSlot) {
	p := ss.keyHistoryOf(slot)
	first := slices.IndexFunc(p.retired, func(k retiredKey) bool { return ss.env.ClockMS < k.graceMS })
	if first < 0 {
		return
	}
	for _, k := range p.retired[first:] { // grace deadlines never decrease, so all later keys are valid too
		ss.byRetired.Remove(ss.env.Hasher.HashRandomBytes(k.hash[:]), slot)
	}
	p.retired = p.retired[:first]
	ss.setKeyHistory(slot, &p)
}

// dropKeyHistoryBeforeLast removes all rotated keys but the latest. They become unknown.
func (ss *sessionTable) dropKeyHistoryBeforeLast(slot sessionSlot) {
	p := ss.keyHistoryOf(slot)
	last := max(0, len(p.retired)-1)
	for _, k := range p.retired[:last] {
		ss.byRetired.Remove(ss.env.Hasher.HashRandomBytes(k.hash[:]), slot)
	}
	p.retired = p.retired[last:]
	ss.setKeyHistory(slot, &p)
}

func (ss *sessionTable) scheduleGraceExpiry(slot sessionSlot, p *keyHistory) {
	if ms := p.earliestGraceEnd(); ms != 0 {
		ss.graces.ReplaceOrInsert(sessionDueTime{ms: ms, seq: ss.at(slot).seq, slot: slot})
	}
}

func (ss *sessionTable) cancelGraceExpiry(slot sessionSlot) {
	p := ss.keyHistoryOf(slot)
	if ms := p.earliestGraceEnd(); ms != 0 {
		ss.graces.Delete(sessionDueTime{ms: ms, seq: ss.at(slot).seq})
	}
}

// expireGracePeriods erases the encrypted replacement keys that are stored with rotated keys whose grace period is
// over. It also removes sessions that were not bound to a device in time.
func (s *state) expireGracePeriods() {
	for range gracesPerEntry {
		first, ok := s.sessions.graces.Min()
		if !ok || first.ms > s.ClockMS {
			return
		}
		if s.sessions.awaitsDeviceBinding(first.slot) {
			s.removeAndReport(first.slot, CauseUnbound)
			continue
		}
		p := s.sessions.keyHistoryOf(first.slot)
		p.capGracePeriods(forever, s.ClockMS)
		s.sessions.setKeyHistory(first.slot, &p)
	}
}

// indexKeyHistory adds a session's earlier keys to the indexes.
func (ss *sessionTable) indexKeyHistory(slot sessionSlot) {
	if ss.at(slot).keyHistory == 0 {
		return
	}
	p := ss.keyHistoryOf(slot)
	for i := range p.retired {
		ss.byRetired.Insert(ss.env.Hasher.HashRandomBytes(p.retired[i].hash[:]), slot)
	}
	ss.scheduleGraceExpiry(slot, &p)
}

// dropKeyHistory frees a session's key history.
func (ss *sessionTable) dropKeyHistory(slot sessionSlot) {
	if ss.at(slot).keyHistory == 0 {
		return
	}
	p := ss.keyHistoryOf(slot)
	for i := range p.retired {
		ss.byRetired.Remove(ss.env.Hasher.HashRandomBytes(p.retired[i].hash[:]), slot)
	}
	ss.setKeyHistory(slot, &keyHistory{})
}

// lastAuthMS returns when the user of a session last authenticated.
func (ss *sessionTable) lastAuthMS(r *sessionRec) int64 {
	return cmp.Or(int64(readUint64At(ss.arena.Get(r.keyHistory), 0)), r.createdMS)
}
