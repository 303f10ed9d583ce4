package fsm

import (
	"encoding/binary"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/mem"
	"github.com/hydrastore/hydrastore/session"
)

// deviceExtras are the extras of a session that is bound to a device, or must be soon.
type deviceExtras struct {
	keyExpiryMS   int64   // when the current key expires
	keyLifetimeMS int64   // lifetime of each new key; 0 = no device is bound yet
	keys          mem.Ref // challenge secret and public key; 0 = no device is bound yet
	reported      bool    // an expired key was presented since the device's last proof
}

const deviceExtrasBytes = 3 * 8

func (r *sessionRec) needsDevice() bool { return r.flags&sessionNeedsDevice != 0 }

func parseDeviceExtras(b []byte) (x deviceExtras) {
	if len(b) != deviceExtrasBytes {
		return x
	}
	at := func(i int) uint64 { return binary.LittleEndian.Uint64(b[8*i:]) }
	return deviceExtras{
		keyExpiryMS: int64(at(0)), keyLifetimeMS: int64(at(1)), keys: mem.Ref(at(2)), reported: at(2)>>32 != 0,
	}
}

func (x deviceExtras) append(out []byte) []byte {
	return appendUints(out, uint64(x.keyExpiryMS), uint64(x.keyLifetimeMS), uint64(bit(x.reported))<<32|uint64(x.keys))
}

var (
	minKeyLifetimeMS = session.DeviceKeyLifetime(session.MinDeviceCookie).Milliseconds()
	maxKeyLifetimeMS = session.DeviceKeyLifetime(session.MaxDeviceCookie).Milliseconds()
)

func validKeyLifetime(ms int64) bool { return ms >= minKeyLifetimeMS && ms <= maxKeyLifetimeMS }

// keyExpiry returns when a session's current key expires, or 0 for never.
func (s *state) keyExpiry(slot uint32) int64 {
	r := s.sessions.recs.At(slot)
	if !r.needsDevice() {
		return 0
	}
	return s.extrasOf(r).device.keyExpiryMS
}

func (s *state) deviceBound(slot uint32) bool {
	r := s.sessions.recs.At(slot)
	return r.needsDevice() && s.extrasOf(r).device.keys != 0
}

// awaitsDevice reports whether a session will expire with its current key unless a device is bound first.
func (s *state) awaitsDevice(slot uint32) bool {
	r := s.sessions.recs.At(slot)
	return r.needsDevice() && s.extrasOf(r).device.keys == 0
}

// queueRegistration schedules the expiry of a session that awaits its device.
func (s *state) queueRegistration(slot uint32) {
	if s.awaitsDevice(slot) {
		s.sessions.graces.ReplaceOrInsert(
			graceExpiry{ms: s.keyExpiry(slot), seq: s.sessions.recs.At(slot).seq, slot: slot},
		)
	}
}

func (s *state) unqueueRegistration(slot uint32) {
	if s.awaitsDevice(slot) {
		s.sessions.graces.Delete(
			graceExpiry{ms: s.keyExpiry(slot), seq: s.sessions.recs.At(slot).seq},
		)
	}
}

// dropDevice frees the device data of a session that is being removed.
func (s *state) dropDevice(slot uint32) {
	r := s.sessions.recs.At(slot)
	if !r.needsDevice() {
		return
	}
	s.unqueueRegistration(slot)
	s.arena.Drop(s.extrasOf(r).device.keys, s.shared)
}

// bindDevice binds a session to a device.
func (s *state) bindDevice(c *fsmpb.BindDevice, r *fsmpb.Result) *session.Error {
	key, ok := keyHash(c.KeyHash)
	successor, valid := keyHash(c.SuccessorHash)
	if !ok || !valid || !validAddress(c.Address) || len(c.Secret) != session.DeviceSecretBytes || len(c.PublicKey) == 0 ||
		len(c.PublicKey) > session.MaxDeviceKeyBytes || !validKeyLifetime(c.KeyMs) {
		return errMalformed()
	}
	slot, state := s.resolveKey(key, c.Address, true)
	switch {
	case slot == 0:
		return session.ErrUnauthenticated()
	case !s.mayBind(slot):
		return session.ErrDeviceNotBindable()
	case state != keyCurrent:
		return errChanged("key_hash")
	case s.keyTaken(successor):
		return errChanged("successor_hash")
	}
	s.setSessionActor(slot, c.Address)
	s.removeDelegated(slot) // a thief may have created them with the cookie, and they need no device
	s.unqueueRegistration(slot)
	rec := s.mutSession(slot)
	x := s.extrasOf(rec)
	x.device = deviceExtras{
		keyExpiryMS: s.clock +
			c.KeyMs, keyLifetimeMS: c.KeyMs, keys: s.arena.Put(append(append([]byte{}, c.Secret...), c.PublicKey...)),
	}
	rec.flags |= sessionNeedsDevice
	s.setExtras(rec, x)
	s.rotate(slot, &rotation{successor: successor, device: true})
	if s.events != nil {
		s.reportSession(EventDeviceBound, slot, func(*Event) {})
	}
	s.use(slot, false)
	s.sessionResult(slot, "", r)
	return nil
}

// mayBind reports whether an active session can be bound.
func (s *state) mayBind(slot uint32) bool {
	r := s.sessions.recs.At(slot)
	return !r.permanent() && !s.deviceBound(slot) && s.policies.byIndex[r.policy].DeviceBound != session.DeviceOff
}

// rotateByDevice issues a bound session's next key. It emits no audit event, because it happens every few minutes.
func (s *state) rotateByDevice(c *fsmpb.RotateByDevice, r *fsmpb.Result) *session.Error {
	id, ok := sessionID(c.Id)
	key, known := keyHash(c.KeyHash)
	successor, valid := keyHash(c.SuccessorHash)
	if !ok || !known || !valid || !validAddress(c.Address) || !validKeyLifetime(c.KeyMs) {
		return errMalformed()
	}
	slot := s.findServed(s.origin, id)
	switch {
	case slot == 0 || !s.deviceBound(slot) || !s.allowsAddress(slot, c.Address):
		return session.ErrUnauthenticated()
	case !s.sessions.recs.At(slot).key.Equal(key):
		return errChanged("key_hash")
	case s.keyTaken(successor):
		return errChanged("successor_hash")
	}
	s.setSessionActor(slot, c.Address)
	rec := s.mutSession(slot)
	x := s.extrasOf(rec)
	x.device.keyLifetimeMS, x.device.reported = c.KeyMs, false
	s.setExtras(rec, x)
	s.rotate(slot, &rotation{successor: successor, device: true})
	s.use(slot, true) // a tickle: the browser refreshes without user activity
	s.sessionResult(slot, "", r)
	return nil
}

// renewKeyExpiry sets the expiry of a bound session's new key, which is never earlier than that of its predecessors.
func (s *state) renewKeyExpiry(slot uint32) {
	if !s.deviceBound(slot) {
		return
	}
	rec := s.mutSession(slot)
	x := s.extrasOf(rec)
	x.device.keyExpiryMS = max(x.device.keyExpiryMS, s.clock+x.device.keyLifetimeMS)
	s.setExtras(rec, x)
}

// reportSupersededKey reports the use of a bound session's old key, at most once until the device's next proof.
func (s *state) reportSupersededKey(slot uint32) {
	rec := s.sessions.recs.At(slot)
	x := s.extrasOf(rec)
	if x.device.reported || x.device.keys == 0 {
		return
	}
	x.device.reported = true
	s.setExtras(s.mutSession(slot), x)
	if s.events != nil {
		s.reportSession(EventKeyRejected, slot, func(*Event) {})
	}
}

// Device is what a node needs to verify a device proof for an active session.
type Device struct {
	Record
	Key       session.KeyHash // of the current key
	PublicKey []byte          // PKIX DER; empty = no device is bound
	Secret    []byte          // for deriving challenges
}

// Device finds an active session and its device.
func (m *Machine) Device(id session.ID) (Device, bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	s := m.state
	slot := s.findServed(m.self(), id)
	if slot == 0 {
		return Device{}, false
	}
	d := Device{Record: s.record(slot), Key: s.sessions.recs.At(slot).key}
	if s.deviceBound(slot) {
		keys := append([]byte{}, s.arena.Get(s.extrasOf(s.sessions.recs.At(slot)).device.keys)...)
		d.Secret, d.PublicKey = keys[:session.DeviceSecretBytes:session.DeviceSecretBytes], keys[session.DeviceSecretBytes:]
	}
	return d, true
}

// SupersededKeyReported reports whether the use of a session's old keys is already in the audit log.
func (m *Machine) SupersededKeyReported(id session.ID) bool {
	return withReadLock(m, func(s *state) bool {
		slot := s.findServed(m.self(), id)
		if slot == 0 || !s.deviceBound(slot) {
			return false
		}
		return s.extrasOf(s.sessions.recs.At(slot)).device.reported
	})
}
