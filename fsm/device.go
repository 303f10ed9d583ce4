package fsm

import (
	"encoding/binary"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/mem"
	"github.com/hydrastore/hydrastore/session"
)

// deviceExtras are what a session has that is bound to a device, or must be soon.
type deviceExtras struct {
	keyEndMS int64   // from then on the present key opens nothing
	keyMS    int64   // how long each next key works; 0 = no device is bound yet
	keys     mem.Ref // see deviceKeys; 0 = no device is bound yet
	reported bool    // a key was presented after its time, since the device last proved itself
}

const deviceExtrasBytes = 3 * 8

func (r *sessionRec) ofDevice() bool { return r.flags&sessionOfDevice != 0 }

func parseDeviceExtras(b []byte) (x deviceExtras) {
	if len(b) != deviceExtrasBytes {
		return x
	}
	at := func(i int) uint64 { return binary.LittleEndian.Uint64(b[8*i:]) }
	return deviceExtras{keyEndMS: int64(at(0)), keyMS: int64(at(1)), keys: mem.Ref(at(2)), reported: at(2)>>32 != 0}
}

func (x deviceExtras) append(out []byte) []byte {
	return appendUints(out, uint64(x.keyEndMS), uint64(x.keyMS), uint64(bit(x.reported))<<32|uint64(x.keys))
}

var (
	minKeyMS = session.DeviceKeyLife(session.MinDeviceCookie).Milliseconds()
	maxKeyMS = session.DeviceKeyLife(session.MaxDeviceCookie).Milliseconds()
)

func possibleKeyMS(ms int64) bool { return ms >= minKeyMS && ms <= maxKeyMS }

// keyEnd is when the present key of a session ends by itself, 0 when it does not.
func (s *state) keyEnd(slot uint32) int64 {
	r := s.sessions.recs.At(slot)
	if !r.ofDevice() {
		return 0
	}
	return s.extrasOf(r).device.keyEndMS
}

func (s *state) deviceBound(slot uint32) bool {
	r := s.sessions.recs.At(slot)
	return r.ofDevice() && s.extrasOf(r).device.keys != 0
}

// awaitsDevice reports whether a session ends with its present key unless a device is bound to it before.
func (s *state) awaitsDevice(slot uint32) bool {
	r := s.sessions.recs.At(slot)
	return r.ofDevice() && s.extrasOf(r).device.keys == 0
}

// queueRegistration lets a session end in time that awaits its device.
func (s *state) queueRegistration(slot uint32) {
	if s.awaitsDevice(slot) {
		s.sessions.graces.ReplaceOrInsert(
			graceEnd{ms: s.keyEnd(slot), seq: s.sessions.recs.At(slot).seq, slot: slot},
		)
	}
}

func (s *state) unqueueRegistration(slot uint32) {
	if s.awaitsDevice(slot) {
		s.sessions.graces.Delete(
			graceEnd{ms: s.keyEnd(slot), seq: s.sessions.recs.At(slot).seq},
		)
	}
}

// dropDevice forgets the device of a session that ends.
func (s *state) dropDevice(slot uint32) {
	r := s.sessions.recs.At(slot)
	if !r.ofDevice() {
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
		len(c.PublicKey) > session.MaxDeviceKeyBytes || !possibleKeyMS(c.KeyMs) {
		return errMalformed()
	}
	slot, state := s.present(key, c.Address, true)
	switch {
	case slot == 0:
		return session.ErrUnauthenticated()
	case !s.mayBind(slot):
		return session.ErrDeviceRefused()
	case state != keyCurrent:
		return errChanged("key_hash")
	case s.keyTaken(successor):
		return errChanged("successor_hash")
	}
	s.actsBySession(slot, c.Address)
	s.endPrograms(slot) // a thief may have made them with the cookie, and they need no device
	s.unqueueRegistration(slot)
	rec := s.mutSession(slot)
	x := s.extrasOf(rec)
	x.device = deviceExtras{
		keyEndMS: s.clock + c.KeyMs, keyMS: c.KeyMs, keys: s.arena.Put(append(append([]byte{}, c.Secret...), c.PublicKey...)),
	}
	rec.flags |= sessionOfDevice
	s.setExtras(rec, x)
	s.rotate(slot, &rotation{successor: successor, device: true})
	if s.events != nil {
		s.reportSession(EventDeviceBound, slot, func(*Event) {})
	}
	s.use(slot, false)
	s.sessionResult(slot, "", r)
	return nil
}

// mayBind reports whether a session that lives can be bound.
func (s *state) mayBind(slot uint32) bool {
	r := s.sessions.recs.At(slot)
	return !r.permanent() && !s.deviceBound(slot) && s.policies.byIndex[r.policy].DeviceBound != session.DeviceOff
}

// rotateByDevice gives a bound session its next key. No audit trail tells of that: it happens every few minutes.
func (s *state) rotateByDevice(c *fsmpb.RotateByDevice, r *fsmpb.Result) *session.Error {
	id, ok := sessionID(c.Id)
	key, known := keyHash(c.KeyHash)
	successor, valid := keyHash(c.SuccessorHash)
	if !ok || !known || !valid || !validAddress(c.Address) || !possibleKeyMS(c.KeyMs) {
		return errMalformed()
	}
	slot := s.serves(s.origin, id)
	switch {
	case slot == 0 || !s.deviceBound(slot) || !s.bound(slot, c.Address):
		return session.ErrUnauthenticated()
	case !s.sessions.recs.At(slot).key.Equal(key):
		return errChanged("key_hash")
	case s.keyTaken(successor):
		return errChanged("successor_hash")
	}
	s.actsBySession(slot, c.Address)
	rec := s.mutSession(slot)
	x := s.extrasOf(rec)
	x.device.keyMS, x.device.reported = c.KeyMs, false
	s.setExtras(rec, x)
	s.rotate(slot, &rotation{successor: successor, device: true})
	s.use(slot, true) // the browser asks by itself: the request that follows says whether its user does something
	s.sessionResult(slot, "", r)
	return nil
}

// renewKeyEnd gives the present key of a bound session, which is new, its time. It does not end before the keys that
// were rotated.
func (s *state) renewKeyEnd(slot uint32) {
	if !s.deviceBound(slot) {
		return
	}
	rec := s.mutSession(slot)
	x := s.extrasOf(rec)
	x.device.keyEndMS = max(x.device.keyEndMS, s.clock+x.device.keyMS)
	s.setExtras(rec, x)
}

// reportSpentKey tells, once until the device proves itself again, that somebody has a key of a bound session.
func (s *state) reportSpentKey(slot uint32) {
	rec := s.sessions.recs.At(slot)
	x := s.extrasOf(rec)
	if x.device.reported || x.device.keys == 0 {
		return
	}
	x.device.reported = true
	s.setExtras(s.mutSession(slot), x)
	if s.events != nil {
		s.reportSession(EventKeyRefused, slot, func(*Event) {})
	}
}

// Device is what a node must know of a living session to judge what a device sends.
type Device struct {
	Record
	Key       session.KeyHash // of the present key
	PublicKey []byte          // PKIX DER; empty = no device is bound
	Secret    []byte          // from which challenges are made
}

// Device finds a living session and its device.
func (m *Machine) Device(id session.ID) (Device, bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	s := m.state
	slot := s.serves(m.self(), id)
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

// SpentKeyReported reports whether the audit trail knows already that somebody uses old keys of a session.
func (m *Machine) SpentKeyReported(id session.ID) bool {
	return reading(m, func(s *state) bool {
		slot := s.serves(m.self(), id)
		if slot == 0 || !s.deviceBound(slot) {
			return false
		}
		return s.extrasOf(s.sessions.recs.At(slot)).device.reported
	})
}
