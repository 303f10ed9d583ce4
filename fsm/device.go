package fsm

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/fsm/internal/mem"
	"github.com/hydrastore/hydrastore/fsm/internal/reject"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// deviceFields are the optional fields of a session that is bound to a device or must soon be bound.
type deviceFields struct {
	keyExpiryMS   int64   // when the current key expires
	keyLifetimeMS int64   // lifetime of each new key; 0 = no device is bound yet
	keys          mem.Ref // challenge secret and public key; 0 = no device is bound yet
	// the use of an expired key has been reported since the device last proved possession of its private key
	reported bool
}

const deviceFieldsBytes = 3 * 8

func (r *sessionRec) requiresDeviceBinding() bool { return r.flags&sessionNeedsDevice != 0 }

func parseDeviceFields(b []byte) (x deviceFields) {
	if len(b) != deviceFieldsBytes {
		return x
	}
	at := func(i int) uint64 { return binary.LittleEndian.Uint64(b[8*i:]) }
	return deviceFields{
		keyExpiryMS: int64(at(0)), keyLifetimeMS: int64(at(1)), keys: mem.Ref(at(2)), reported: at(2)>>32 != 0,
	}
}

func (x deviceFields) appendTo(out []byte) []byte {
	keysAndFlag := uint64(x.keys)
	if x.reported {
		keysAndFlag |= 1 << 32
	}
	return appendUint64s(out, uint64(x.keyExpiryMS), uint64(x.keyLifetimeMS), keysAndFlag)
}

var (
	minKeyLifetimeMS = contract.DeviceKeyLifetime(contract.MinDeviceCookie).Milliseconds()
	maxKeyLifetimeMS = contract.DeviceKeyLifetime(contract.MaxDeviceCookie).Milliseconds()
)

// keyExpiry returns when a session's current key expires, or 0 for never.
func (ss *sessionTable) keyExpiry(slot sessionSlot) int64 {
	r := ss.at(slot)
	if !r.requiresDeviceBinding() {
		return 0
	}
	return ss.optionalFieldsOf(r).device.keyExpiryMS
}

func (ss *sessionTable) isDeviceBound(slot sessionSlot) bool {
	r := ss.at(slot)
	return r.requiresDeviceBinding() && ss.optionalFieldsOf(r).device.keys != 0
}

// awaitsDeviceBinding reports whether a session will expire with its current key unless a device is bound first.
func (ss *sessionTable) awaitsDeviceBinding(slot sessionSlot) bool {
	r := ss.at(slot)
	return r.requiresDeviceBinding() && ss.optionalFieldsOf(r).device.keys == 0
}

// scheduleDeviceBindingDeadline schedules the expiry of a session that awaits its device.
func (ss *sessionTable) scheduleDeviceBindingDeadline(slot sessionSlot) {
	if ss.awaitsDeviceBinding(slot) {
		ss.graces.ReplaceOrInsert(
			sessionDueTime{ms: ss.keyExpiry(slot), seq: ss.at(slot).seq, slot: slot},
		)
	}
}

func (ss *sessionTable) cancelDeviceBindingDeadline(slot sessionSlot) {
	if ss.awaitsDeviceBinding(slot) {
		ss.graces.Delete(
			sessionDueTime{ms: ss.keyExpiry(slot), seq: ss.at(slot).seq},
		)
	}
}

// freeDeviceBinding frees the device data of a session that is being removed.
func (ss *sessionTable) freeDeviceBinding(slot sessionSlot) {
	r := ss.at(slot)
	if !r.requiresDeviceBinding() {
		return
	}
	ss.cancelDeviceBindingDeadline(slot)
	ss.arena.Free(ss.optionalFieldsOf(r).device.keys)
}

// bindDevice binds a session to a device.
func (s *state) bindDevice(c *fsmpb.BindDevice, r *fsmpb.Result) *session.Error {
	err := cmp.Or(
		check.KeyHash("key_hash", c.KeyHash),
		check.KeyHash("successor_hash", c.SuccessorHash),
		check.Address("address", c.Address),
		check.Len("secret", c.Secret, contract.DeviceSecretBytes),
		check.LenRange("public_key", c.PublicKey, 1, contract.MaxDeviceKeyBytes),
		checkKeyLifetime("key_ms", c.KeyMs),
	)
	if err != nil {
		return err
	}
	key, successor := session.KeyHash(c.KeyHash), session.KeyHash(c.SuccessorHash)
	slot, state := s.resolveSessionKey(key, c.Address, true)
	switch {
	case slot == 0:
		return session.ErrUnauthenticated()
	case !s.canBindDevice(slot):
		return errDeviceNotBindable()
	case state != keyCurrent:
		return reject.ConcurrentChange("key_hash")
	case s.sessions.isKeyTaken(successor):
		return reject.ConcurrentChange("successor_hash")
	}
	growth := len(c.Secret) + len(c.PublicKey) + renewedHistoryBytes
	if err := s.checkSessionGrowth(s.sessions.at(slot), growth); err != nil {
		return err
	}
	s.setSessionActor(slot, c.Address)
	s.removeDelegatedSessions(slot) // a cookie thief may have created delegated sessions, which work without the device
	s.sessions.cancelDeviceBindingDeadline(slot)
	rec := s.sessions.mutable(slot)
	x := s.sessions.optionalFieldsOf(rec)
	x.device = deviceFields{
		keyExpiryMS: s.ClockMS + c.KeyMs, keyLifetimeMS: c.KeyMs, keys: s.arena.Put(slices.Concat(c.Secret, c.PublicKey)),
	}
	s.adjustCharges(rec, -1)
	s.sessions.setFlagsAndOptionalFields(rec, rec.flags|sessionNeedsDevice, x)
	s.adjustCharges(rec, 1)
	s.rotateKey(slot, &rotationRequest{successor: successor, device: true})
	s.emitSessionEvent(slot, Event{Kind: EventDeviceBound})
	s.recordTouch(slot, false)
	s.setSessionResult(slot, "", r)
	return nil
}

// canBindDevice reports whether an active session can be bound.
func (s *state) canBindDevice(slot sessionSlot) bool {
	r := s.sessions.at(slot)
	return !r.isPermanent() && !s.sessions.isDeviceBound(slot) && s.policies.at(r.policy).DeviceBound != session.DeviceOff
}

// renewedHistoryBytes is the length of the key history after a renewal without free memory: a time and two keys.
const renewedHistoryBytes = 8 + 2*retiredKeyBytes

// adjustRenewalReserve adds a session to (delta = 1) or removes it from (delta = -1) the accounted bytes by which its
// key history can still grow. A renewal cannot be rejected, so it must need no free memory.
func (ss *sessionTable) adjustRenewalReserve(r *sessionRec, delta int64) {
	if !r.requiresDeviceBinding() {
		return
	}
	reserve := mem.BlobSize(renewedHistoryBytes)
	if r.keyHistory != 0 {
		reserve -= mem.BlobSize(len(ss.arena.Get(r.keyHistory)))
	}
	ss.renewalReserveBytes += delta * max(0, reserve)
}

// rotateByDevice issues a bound session's next key. It emits no audit event, because it happens every few minutes.
func (s *state) rotateByDevice(c *fsmpb.RotateByDevice, r *fsmpb.Result) *session.Error {
	err := cmp.Or(
		check.SessionID("id", c.Id),
		check.KeyHash("key_hash", c.KeyHash),
		check.KeyHash("successor_hash", c.SuccessorHash),
		check.Address("address", c.Address),
		checkKeyLifetime("key_ms", c.KeyMs),
	)
	if err != nil {
		return err
	}
	key, successor := session.KeyHash(c.KeyHash), session.KeyHash(c.SuccessorHash)
	slot := s.findSessionServedByNode(s.Origin, session.ID(c.Id))
	switch {
	case slot == 0 || !s.sessions.isDeviceBound(slot) || !s.allowsAddress(slot, c.Address):
		return session.ErrUnauthenticated()
	case !s.sessions.at(slot).key.Equal(key):
		return reject.ConcurrentChange("key_hash")
	case s.sessions.isKeyTaken(successor):
		return reject.ConcurrentChange("successor_hash")
	}
	if s.checkSessionGrowth(s.sessions.at(slot), retiredKeyBytes) != nil { // a rejection would end the session
		s.sessions.dropKeyHistoryBeforeLast(slot)
	}
	s.setSessionActor(slot, c.Address)
	rec := s.sessions.mutable(slot)
	x := s.sessions.optionalFieldsOf(rec)
	x.device.keyLifetimeMS, x.device.reported = c.KeyMs, false
	s.sessions.setOptionalFields(rec, x)
	s.rotateKey(slot, &rotationRequest{successor: successor, device: true})
	s.recordTouch(slot, true) // recorded as a tickle, because the browser refreshes without user activity
	s.setSessionResult(slot, "", r)
	return nil
}

// renewKeyExpiry sets the expiry of a bound session's new key, which is never earlier than that of its predecessors.
func (ss *sessionTable) renewKeyExpiry(slot sessionSlot) {
	if !ss.isDeviceBound(slot) {
		return
	}
	rec := ss.mutable(slot)
	x := ss.optionalFieldsOf(rec)
	x.device.keyExpiryMS = max(x.device.keyExpiryMS, ss.env.ClockMS+x.device.keyLifetimeMS)
	ss.setOptionalFields(rec, x)
}

// reportSupersededKeyUse emits an event for the use of a device-bound session's old key. It does so at most once until
// the device next proves possession of its private key.
func (s *state) reportSupersededKeyUse(slot sessionSlot) {
	rec := s.sessions.at(slot)
	x := s.sessions.optionalFieldsOf(rec)
	if x.device.reported || x.device.keys == 0 {
		return
	}
	x.device.reported = true
	s.sessions.setOptionalFields(s.sessions.mutable(slot), x)
	s.emitSessionEvent(slot, Event{Kind: EventKeyRejected})
}

// DeviceBoundSession is what a node needs to verify a device proof for an active session.
type DeviceBoundSession struct {
	SessionRecord
	Key       session.KeyHash // of the current key
	PublicKey []byte          // PKIX DER; empty = no device is bound
	Secret    []byte          // for deriving challenges
}

// DeviceBoundSessionByID finds an active session and its device.
func (m *Machine) DeviceBoundSessionByID(id session.ID) (DeviceBoundSession, bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	s := stateOf(m)
	slot := s.findSessionServedByNode(m.self(), id)
	if slot == 0 {
		return DeviceBoundSession{}, false
	}
	d := DeviceBoundSession{SessionRecord: s.sessionRecord(slot), Key: s.sessions.at(slot).key}
	if s.sessions.isDeviceBound(slot) {
		keys := append([]byte{}, s.arena.Get(s.sessions.optionalFieldsOf(s.sessions.at(slot)).device.keys)...)
		d.Secret, d.PublicKey = keys[:contract.DeviceSecretBytes:contract.DeviceSecretBytes],
			keys[contract.DeviceSecretBytes:]
	}
	return d, true
}

// IsKeyReuseReported reports whether the use of a session's old keys is already in the audit log.
func (m *Machine) IsKeyReuseReported(id session.ID) bool {
	return withReadLock(m, func(s *state) bool {
		slot := s.findSessionServedByNode(m.self(), id)
		if slot == 0 || !s.sessions.isDeviceBound(slot) {
			return false
		}
		return s.sessions.optionalFieldsOf(s.sessions.at(slot)).device.reported
	})
}

func checkKeyLifetime(field string, ms int64) *session.Error {
	return check.Range(field, ms, minKeyLifetimeMS, maxKeyLifetimeMS)
}

// errDeviceProofRequired rejects rotating a bound session's key without its device's proof.
func errDeviceProofRequired() *session.Error {
	return &session.Error{Code: session.CodeForbidden, Field: "device",
		Message: "the session is bound to a device; only that device can request another key"}
}

// errDeviceNotBindable rejects binding a session that cannot be bound.
func errDeviceNotBindable() *session.Error {
	return &session.Error{Code: session.CodeConflict, Field: "device",
		Message: "the session is bound to a device already, is permanent, or its policy has device_bound: off"}
}
