package fsm

import (
	"cmp"
	"slices"

	"github.com/google/btree"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

// keyState is what a presented key turns out to be.
type keyState uint8

const (
	keyUnknown keyState = iota // or its session is dead, or another node's
	keyCurrent
	keyInGrace // rotated, and works still
	// rotated, or a bound session's, and works no more: whoever presents it has stolen it, or was stolen from
	keySpent
)

// findRetired finds the session that a retired key belongs to, 0 when it is none.
func (s *state) findRetired(h session.KeyHash) uint32 {
	if s.sessions.byRetired.Len == 0 {
		return 0
	}
	return s.sessions.byRetired.Find(s.hasher.Random(h[:]), func(slot uint32) bool {
		p := s.keyHistoryOf(slot)
		return p.find(h) >= 0
	})
}

// keyTaken tells whether a key is, or was lately, some session's.
func (s *state) keyTaken(h session.KeyHash) bool { return s.findKey(h) != 0 || s.findRetired(h) != 0 }

// findAny finds the session of a key, whatever the key is good for at the clock, for a node at which it is presented.
func (s *state) findAny(h session.KeyHash, node string) (uint32, keyState) {
	slot, state := s.findKey(h), keyCurrent
	if slot == 0 {
		if slot = s.findRetired(h); slot == 0 {
			return 0, keyUnknown
		}
		state = keySpent
		if p := s.keyHistoryOf(slot); s.clock < p.retired[p.find(h)].graceMS {
			state = keyInGrace
		}
	} else if end := s.keyEnd(slot); end != 0 && s.clock >= end {
		state = keySpent
	}
	if s.sessions.recs.At(slot).ofApplication() || !s.alive(slot) || !s.servedBy(node, slot) {
		return 0, keyUnknown
	}
	return slot, state
}

// live finds the session that a key opens now at a node: 0 when there is none.
func (s *state) live(h session.KeyHash, node string) (uint32, keyState) {
	slot, state := s.findAny(h, node)
	if state == keySpent {
		return 0, keyUnknown
	}
	return slot, state
}

// present is live for a key that a command presents, from an address, which must not be wrong for the session.
func (s *state) present(h session.KeyHash, address []byte, judged bool) (uint32, keyState) {
	slot, state := s.presentAnywhere(h, address, judged)
	if slot == 0 || !s.bound(slot, address) {
		return 0, keyUnknown
	}
	return slot, state
}

// presentAnywhere is present for what may be asked from everywhere. A spent key ends its session, wherever it turns up
// and whatever becomes of the command, unless it was judged good when it was presented. That of a session that is bound
// to a device ends nothing: the session's user can prove itself, and whoever has the key cannot.
func (s *state) presentAnywhere(h session.KeyHash, address []byte, judged bool) (uint32, keyState) {
	slot, state := s.findAny(h, s.origin)
	if state != keySpent {
		return slot, state
	}
	if !judged {
		s.events.stranger(address)
		if s.sessions.recs.At(slot).ofDevice() {
			s.reportSpentKey(slot)
		} else {
			s.endByCommand(slot, CauseReused)
		}
	}
	return 0, keyUnknown
}

// endByCommand ends a session beside what a command is for, and reports it.
func (s *state) endByCommand(slot uint32, cause Cause) {
	deadline := s.deadline(s.sessions.recs.At(slot))
	s.endedByCommands = append(s.endedByCommands, s.endedEvent(slot, deadline, cause))
	s.removeSession(slot, cause)
}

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

// rotation is a RotateSession whose parts have been judged.
type rotation struct {
	successor session.KeyHash
	sealed    [session.SealedKeyBytes]byte
	device    bool  // the session's device asks for it
	outside   uint8 // roles that an authenticator outside gives; 0 = none was asked
	methods   uint8 // by which the user proved anew who it is; 0 = it did not
}

func (s *state) rotateSession(c *fsmpb.RotateSession, r *fsmpb.Result) *session.Error {
	var rot rotation
	if !rot.parse(c) {
		return errMalformed()
	}
	shown, err := s.presented(c, c.Caller)
	if err != nil {
		return err
	}
	slot := shown.slot
	if err := s.mayRotate(c, &rot, shown); err != nil {
		return err
	}
	if c.Caller == nil {
		s.actsBySession(slot, c.Address)
	}
	if shown.state == keyCurrent {
		s.rotate(slot, &rot)
		s.reportRotation(slot, &rot)
	}
	s.use(slot, false)
	s.sessionResult(slot, "", r)
	if shown.state == keyInGrace {
		r.Successors = s.successors(slot, shown.key)
	}
	return nil
}

// parse judges what does not depend on the state.
func (rot *rotation) parse(c *fsmpb.RotateSession) bool {
	var ok bool
	rot.successor, ok = keyHash(c.SuccessorHash)
	if !ok || len(c.SealedSuccessor) != copy(rot.sealed[:], c.SealedSuccessor) ||
		len(c.SealedSuccessor) != len(rot.sealed) {
		return false
	}
	switch a := c.Reauthentication; {
	case a == nil:
	case !a.External && a.Roles != nil:
		return false
	case !a.Trusted:
		rot.methods = methodVerified(a.External)
		if a.External {
			rot.outside, ok = outsideRoles(a.Roles)
			return ok
		}
	case c.Caller == nil || a.UserVersion != 0 || a.External:
		return false
	default:
		rot.methods = methodService
	}
	return true
}

// mayRotate judges what else can stand against a rotation of a living session.
func (s *state) mayRotate(c *fsmpb.RotateSession, rot *rotation, shown presentation) *session.Error {
	if rot.methods == 0 && s.sessions.recs.At(shown.slot).ofDevice() {
		return session.ErrDeviceProof()
	}
	if shown.state == keyInGrace {
		if rot.methods != 0 {
			return session.ErrKeyRotated() // it would end whoever holds the successor
		}
		return nil
	}
	if err := s.mayReauthenticate(c.Reauthentication, shown); err != nil {
		return err
	}
	if s.keyTaken(rot.successor) {
		return errChanged("successor_hash")
	}
	p := s.keyHistoryOf(shown.slot)
	full := len(p.retired) == session.MaxRetiredKeys && s.clock < p.retired[0].graceMS
	if full && s.graceAfter(shown.slot, rot) > 0 {
		return session.ErrRotatedTooOften() // the oldest key would be forgotten before its grace is over
	}
	return nil
}

// mayReauthenticate judges who speaks for the user, as a log-in does.
func (s *state) mayReauthenticate(a *fsmpb.Reauthentication, shown presentation) *session.Error {
	if a == nil {
		return nil
	}
	user := s.sessions.recs.At(shown.slot).user
	switch {
	case s.sessions.recs.At(shown.slot).ofProgram():
		return session.ErrProgramProves()
	case !a.Trusted:
		_, err := s.admitVerified(user, a.UserVersion, a.External)
		return err
	case !shown.by.mayActForOthers():
		return errRole()
	case s.users.recs.At(user).roles&(roleService|roleAdmin) != 0:
		return session.ErrVouchForPowerful()
	}
	return nil
}

// graceAfter is how many milliseconds the present key works on after a rotation. None when the session is worth more
// afterwards: whoever got hold of the key before must not share in that.
func (s *state) graceAfter(slot uint32, rot *rotation) int64 {
	rec := s.sessions.recs.At(slot)
	if rot.methods != 0 || s.gains(rec) {
		return 0
	}
	if rot.device { // the browser may not have got the next one, and keeps its cookie
		return max(0, s.keyEnd(slot)-s.clock)
	}
	return s.policies.byIndex[rec.policy].RotateGrace.Milliseconds()
}

// rotate gives a session its next key. Everything has been judged.
func (s *state) rotate(slot uint32, rot *rotation) {
	grace := s.graceAfter(slot, rot)
	p := s.keyHistoryOf(slot)
	p.capGraces(s.clock+grace, s.clock) // a key leads to its successor, so it must not outlast that one
	old := retiredKey{hash: s.sessions.recs.At(slot).key}
	if grace > 0 {
		old.graceMS, old.sealed = s.clock+grace, rot.sealed
	}
	if len(p.retired) == session.MaxRetiredKeys {
		s.sessions.byRetired.Remove(s.hasher.Random(p.retired[0].hash[:]), slot)
		p.retired = p.retired[1:]
	}
	p.retired = append(p.retired, old)
	if rot.methods != 0 {
		p.authMS = s.clock
	}
	s.rekey(slot, rot.successor)
	s.setKeyHistory(slot, &p)
	s.sessions.byRetired.Insert(s.hasher.Random(old.hash[:]), slot)
	rec := s.mutSession(slot)
	rec.methods |= rot.methods
	if rec.roles = s.rolesDue(rec); rot.outside != 0 && !s.hasAccount(rec.user) {
		rec.roles = rot.outside
	}
	s.renewKeyEnd(slot)
}

// successors lists the keys that followed one in its grace, up to the present one.
func (s *state) successors(slot uint32, key session.KeyHash) (out []*fsmpb.Successor) {
	p := s.keyHistoryOf(slot)
	for i := p.find(key); i < len(p.retired); i++ {
		next := s.sessions.recs.At(slot).key
		if i+1 < len(p.retired) {
			next = p.retired[i+1].hash
		}
		out = append(out, &fsmpb.Successor{Hash: next[:], Sealed: p.retired[i].sealed[:]})
	}
	return out
}
