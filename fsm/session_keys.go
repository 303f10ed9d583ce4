package fsm

import (
	"cmp"
	"slices"

	"github.com/google/btree"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/fsm/internal/reject"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/keyseal"
	"github.com/hydrastore/hydrastore/session"
)

// keyState classifies a presented key.
type keyState uint8

const (
	keyUnknown keyState = iota // includes keys of dead sessions and of other nodes' sessions
	keyCurrent
	keyInGrace // rotated, but still valid
	// keySuperseded is a rotated or device-bound key that has expired. Its use indicates theft.
	keySuperseded
)

// findByRetiredKey returns the session that a retired key belongs to, or 0.
func (ss *sessionTable) findByRetiredKey(h session.KeyHash) sessionSlot {
	if ss.byRetired.Len == 0 {
		return 0
	}
	return ss.byRetired.Find(ss.env.Hasher.HashRandomBytes(h[:]), func(slot sessionSlot) bool {
		p := ss.keyHistoryOf(slot)
		return p.find(h) >= 0
	})
}

// isKeyTaken reports whether h is a current or retired key of any session.
func (ss *sessionTable) isKeyTaken(h session.KeyHash) bool {
	return ss.findByKeyHash(h) != 0 || ss.findByRetiredKey(h) != 0
}

// findSessionAndKeyState returns the session and the current state of a key presented at node.
func (s *state) findSessionAndKeyState(h session.KeyHash, node string) (sessionSlot, keyState) {
	slot, state := s.sessions.findByKeyHash(h), keyCurrent
	if slot == 0 {
		if slot = s.sessions.findByRetiredKey(h); slot == 0 {
			return 0, keyUnknown
		}
		state = keySuperseded
		if p := s.sessions.keyHistoryOf(slot); s.ClockMS < p.retired[p.find(h)].graceMS {
			state = keyInGrace
		}
	} else if end := s.sessions.keyExpiry(slot); end != 0 && s.ClockMS >= end {
		state = keySuperseded
	}
	if s.sessions.at(slot).belongsToApplication() || !s.isActive(slot) || !s.sessions.isServedByNode(node, slot) {
		return 0, keyUnknown
	}
	return slot, state
}

// findValidKey returns the session for which a key is currently valid at node, or 0.
func (s *state) findValidKey(h session.KeyHash, node string) (sessionSlot, keyState) {
	slot, state := s.findSessionAndKeyState(h, node)
	if state == keySuperseded {
		return 0, keyUnknown
	}
	return slot, state
}

// resolveSessionKey is findValidKey for a key in a command. It also enforces the session's address binding.
func (s *state) resolveSessionKey(h session.KeyHash, address []byte, validated bool) (sessionSlot, keyState) {
	slot, state := s.resolveKeyAnyAddress(h, address, validated)
	if slot == 0 || !s.allowsAddress(slot, address) {
		return 0, keyUnknown
	}
	return slot, state
}

// resolveKeyAnyAddress is resolveKey without the address check. A superseded key revokes its session, whatever its
// address and the command's outcome, unless it was valid when the request arrived (validated). For a device-bound
// session it is only reported, because the user can prove possession of the device and a thief cannot.
func (s *state) resolveKeyAnyAddress(h session.KeyHash, address []byte, validated bool) (sessionSlot, keyState) {
	slot, state := s.findSessionAndKeyState(h, s.Origin)
	if state != keySuperseded {
		return slot, state
	}
	if !validated {
		s.events.setUnauthenticatedActor(address)
		if s.sessions.at(slot).requiresDeviceBinding() {
			s.reportSupersededKeyUse(slot)
		} else {
			s.removeSessionAndReportEnded(slot, CauseReused)
		}
	}
	return 0, keyUnknown
}

// removeSessionAndReportEnded removes a session as a side effect of a command, and adds it to Applied.Ended.
func (s *state) removeSessionAndReportEnded(slot sessionSlot, cause SessionEndCause) {
	deadline := s.timers.deadlineMS(s.sessions.at(slot))
	s.effects.ended = append(s.effects.ended, s.newEndedSession(slot, deadline, cause))
	s.removeSession(slot, cause)
}

// keyHistory holds a session's earlier keys and last reauthentication. It is a separate blob, so the majority of
// sessions, which have neither, pay nothing.
type keyHistory struct {
	authMS  int64        // when the user last authenticated; 0 = at creation
	retired []retiredKey // its earlier keys, oldest first, at most contract.MaxRetiredKeys
}

// retiredKey is a rotated key. Grace deadlines never decrease along the history: if a key is valid, so are all later
// ones.
type retiredKey struct {
	hash    session.KeyHash
	graceMS int64 // valid before this time; 0 = no longer valid
	sealed  [keyseal.SuccessorBytes]byte
}

const (
	gracesPerEntry = 512 // sessions cleaned up per entry; lookups check expiry themselves
	gracesDegree   = 32
)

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

// find returns the index of a retired key, or -1.
func (p *keyHistory) find(h session.KeyHash) int {
	for i := range p.retired {
		if p.retired[i].hash.Equal(h) {
			return i
		}
	}
	return -1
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
	ss.arena.Replace(&rec.keyHistory, p.encode())
	ss.scheduleGraceExpiry(slot, p)
}

// sessionDueTime is a time at which a session needs attention: a grace period ends, a device must have been bound, its
// claims expire, or its identity provider must revalidate it.
type sessionDueTime struct {
	ms   int64
	seq  uint64
	slot sessionSlot
}

func newDueTimeQueue() *btree.BTreeG[sessionDueTime] {
	return btree.NewG(gracesDegree, func(a, b sessionDueTime) bool {
		return cmp.Or(cmp.Compare(a.ms, b.ms), cmp.Compare(a.seq, b.seq)) < 0
	})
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
			s.removeSessionAndReportEnded(first.slot, CauseUnbound)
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

// rotationRequest is a validated RotateSession.
type rotationRequest struct {
	successor     session.KeyHash
	sealed        [keyseal.SuccessorBytes]byte
	device        bool          // requested by the session's device
	externalRoles uint8         // from an external authenticator; 0 = none was used
	methods       uint8         // of the reauthentication; 0 = plain rotation
	claims        sessionClaims // from an external authenticator
}

func (s *state) rotateSession(c *fsmpb.RotateSession, r *fsmpb.Result) *session.Error {
	var rot rotationRequest
	if err := rot.parse(c); err != nil {
		return err
	}
	presented, err := s.resolvePresentedKey(c, c.Caller)
	if err != nil {
		return err
	}
	slot := presented.slot
	if err := s.checkRotation(c, &rot, presented); err != nil {
		return err
	}
	if c.Caller == nil {
		s.setSessionActor(slot, c.Address)
	}
	if presented.state == keyCurrent {
		s.rotateKey(slot, &rot)
		s.emitRotationEvent(slot, &rot)
	}
	s.recordTouch(slot, false)
	s.setSessionResult(slot, "", r)
	if presented.state == keyInGrace {
		r.Successors = s.sessions.successorsOfRotatedKey(slot, presented.key)
	}
	return nil
}

// parse performs the validation that does not depend on the state.
func (rot *rotationRequest) parse(c *fsmpb.RotateSession) *session.Error {
	err := cmp.Or(
		check.KeyHash("successor_hash", c.SuccessorHash),
		check.Len("sealed_successor", c.SealedSuccessor, len(rot.sealed)),
	)
	if err != nil {
		return err
	}
	rot.successor = session.KeyHash(c.SuccessorHash)
	copy(rot.sealed[:], c.SealedSuccessor)
	if c.Reauthentication == nil {
		return nil
	}
	return check.Within("reauthentication", rot.parseReauthentication(c.Reauthentication, c.Caller != nil))
}

func (rot *rotationRequest) parseReauthentication(a *fsmpb.Reauthentication, hasCaller bool) *session.Error {
	if !a.External && (a.Roles != nil || a.Claims != nil) {
		return session.Invalid("external", "is required with roles or claims")
	}
	if a.Trusted {
		rot.methods = methodService
		return cmp.Or(
			check.That("trusted", hasCaller, "requires a caller"),
			check.That("trusted", a.UserVersion == 0 && !a.External, "excludes user_version and external"),
		)
	}
	rot.methods = passwordAuthMethod(a.External)
	if !a.External {
		return nil
	}
	var rolesErr, claimsErr *session.Error
	rot.externalRoles, rolesErr = parseExternalRoles(a.Roles)
	rot.claims, claimsErr = parseClaims(a.Claims)
	return cmp.Or(rolesErr, claimsErr)
}

// checkRotation performs the remaining checks for rotating an active session.
func (s *state) checkRotation(c *fsmpb.RotateSession, rot *rotationRequest, presented presentedKey) *session.Error {
	if rot.methods == 0 && s.sessions.at(presented.slot).requiresDeviceBinding() {
		return errDeviceProofRequired()
	}
	if presented.state == keyInGrace {
		if rot.methods != 0 {
			// reauthenticating with an old key would lock out the client that holds the current one
			return contract.ErrKeyRotated()
		}
		return nil
	}
	if err := s.checkReauthentication(c.Reauthentication, presented); err != nil {
		return err
	}
	if s.sessions.isKeyTaken(rot.successor) {
		return reject.ConcurrentChange("successor_hash")
	}
	p := s.sessions.keyHistoryOf(presented.slot)
	full := len(p.retired) == contract.MaxRetiredKeys && s.ClockMS < p.retired[0].graceMS
	if full && s.rotationGraceMS(presented.slot, rot) > 0 {
		return contract.ErrRotatedTooOften() // the oldest key would be dropped within its grace period
	}
	return nil
}

// checkReauthentication authorizes a reauthentication by the same rules as a login.
func (s *state) checkReauthentication(a *fsmpb.Reauthentication, presented presentedKey) *session.Error {
	if a == nil {
		return nil
	}
	user := s.sessions.at(presented.slot).user
	switch {
	case s.sessions.at(presented.slot).isDelegated():
		return errCannotReauthenticateDelegatedSession()
	case s.sessions.at(presented.slot).isFromProvider():
		return errCannotReauthenticateProviderSession()
	case !a.Trusted:
		_, err := s.authorizePasswordLogin(user, a.UserVersion, a.External)
		return err
	case !presented.by.mayActForOthers():
		return errMissingRole()
	case isPrivileged(s.users.at(user).roles | s.effectiveRoles(s.sessions.at(presented.slot))):
		return errTrustedLoginOfPrivilegedUser()
	}
	return s.checkSecondFactorExemption(user, s.sessions.at(presented.slot).policy)
}

// rotationGraceMS returns how many milliseconds the current key stays valid after a rotation. It is 0 if the rotation
// raises the session's privileges, which an earlier thief of the key must not gain.
func (s *state) rotationGraceMS(slot sessionSlot, rot *rotationRequest) int64 {
	rec := s.sessions.at(slot)
	if rot.methods != 0 || s.users.rotationGainsRights(rec) {
		return 0
	}
	if rot.device { // the browser may miss the new key and keep its cookie
		return max(0, s.sessions.keyExpiry(slot)-s.ClockMS)
	}
	return s.policies.at(rec.policy).RotateGrace.Milliseconds()
}

// rotateKey replaces a session's key. The rotation has been validated.
func (s *state) rotateKey(slot sessionSlot, rot *rotationRequest) {
	grace := s.rotationGraceMS(slot, rot)
	p := s.sessions.keyHistoryOf(slot)
	// an old key can decrypt the key that replaced it, so it must not stay valid longer than that key
	p.capGracePeriods(s.ClockMS+grace, s.ClockMS)
	old := retiredKey{hash: s.sessions.at(slot).key}
	if grace > 0 {
		old.graceMS, old.sealed = s.ClockMS+grace, rot.sealed
	}
	if len(p.retired) == contract.MaxRetiredKeys {
		s.sessions.byRetired.Remove(s.Hasher.HashRandomBytes(p.retired[0].hash[:]), slot)
		p.retired = p.retired[1:]
	}
	p.retired = append(p.retired, old)
	if rot.methods != 0 {
		p.authMS = s.ClockMS
	}
	s.sessions.replaceKey(slot, rot.successor)
	s.sessions.setKeyHistory(slot, &p)
	s.sessions.byRetired.Insert(s.Hasher.HashRandomBytes(old.hash[:]), slot)
	rec := s.sessions.mutable(slot)
	rec.methods |= rot.methods
	rec.roles = s.users.rolesAfterRotation(rec)
	if rot.externalRoles != 0 && !s.users.hasAccount(rec.user) {
		rec.roles = rot.externalRoles
	}
	if rot.methods&(methodPassword|methodDirectory) != 0 {
		s.sessions.setClaims(slot, rot.claims)
	}
	s.sessions.renewKeyExpiry(slot)
}

// successorsOfRotatedKey returns the keys that followed a key in its grace period, up to the current one.
func (ss *sessionTable) successorsOfRotatedKey(slot sessionSlot, key session.KeyHash) (out []*fsmpb.Successor) {
	p := ss.keyHistoryOf(slot)
	for i := p.find(key); i < len(p.retired); i++ {
		next := ss.at(slot).key
		if i+1 < len(p.retired) {
			next = p.retired[i+1].hash
		}
		out = append(out, &fsmpb.Successor{Hash: next[:], Sealed: p.retired[i].sealed[:]})
	}
	return out
}
