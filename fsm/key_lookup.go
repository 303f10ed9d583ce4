package fsm

import (
	"cmp"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/internal/username"
	"github.com/hydrastore/hydrastore/session"
)

// keyState classifies a presented key.
type keyState uint8

const (
	keyUnknown keyState = iota // includes keys of ended sessions and of other nodes' sessions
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

// resolveKeyAnyAddress is resolveSessionKey without the address check. A superseded key revokes its session, whatever
// its address and the command's outcome, unless it was valid when the request arrived (validated). For a device-bound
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
			s.removeAndReport(slot, CauseReused)
		}
	}
	return 0, keyUnknown
}

// presentedKey is a key in a command, resolved to its session.
type presentedKey struct {
	key   session.KeyHash
	state keyState // keyCurrent or keyInGrace
	slot  sessionSlot
	by    caller
}

// commandWithSessionKey is a command that presents a session key from an address.
type commandWithSessionKey interface {
	GetKeyHash() []byte
	GetAddress() []byte
	GetValidated() bool
}

// resolvePresentedKey finds the active session whose key a command presents, itself or through a service.
func (s *state) resolvePresentedKey(c commandWithSessionKey, a *fsmpb.Caller) (p presentedKey, err *session.Error) {
	if err := cmp.Or(check.KeyHash("key_hash", c.GetKeyHash()), check.Address("address", c.GetAddress())); err != nil {
		return p, err
	}
	p.key = session.KeyHash(c.GetKeyHash())
	if a != nil {
		if p.by, err = s.authorize(a, 0); err != nil {
			return p, err
		}
	}
	if p.slot, p.state = s.resolveSessionKey(p.key, c.GetAddress(), c.GetValidated()); p.slot == 0 {
		return p, session.ErrUnauthenticated()
	}
	if a == nil {
		p.by = s.sessionAsCaller(s.sessions.at(p.slot))
	}
	return p, nil
}

// setResultFromPresentedKey sets the session as the result. It sets Rotate if the presented key is in its grace period.
func (s *state) setResultFromPresentedKey(presented presentedKey, r *fsmpb.Result) {
	s.setSessionResult(presented.slot, "", r)
	if result := r.GetSession(); result != nil && presented.state == keyInGrace &&
		!s.sessions.at(presented.slot).requiresDeviceBinding() {
		result.Rotate = true
	}
}

// SessionByKey finds an active session by its current key, or by a rotated key in its grace period.
func (m *Machine) SessionByKey(h session.KeyHash) (SessionRecord, bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	slot, state := stateOf(m).findValidKey(h, m.self())
	if slot == 0 {
		return SessionRecord{}, false
	}
	r := stateOf(m).sessionRecord(slot)
	if state == keyInGrace {
		r.Rotate, r.KeyExpiryMS = !stateOf(m).sessions.at(slot).requiresDeviceBinding(), 0
	}
	return r, true
}

// KeyOwner is the user or application that a key belongs to.
type KeyOwner struct {
	Name          string // see username.ShareOwner; "" for an unknown key
	IsApplication bool
}

// KeyOwner returns the owner of a valid key, or the zero KeyOwner.
func (m *Machine) KeyOwner(h session.KeyHash) KeyOwner {
	if k := m.DescribeKey(h); !k.IsSuperseded {
		return k.Owner
	}
	return KeyOwner{}
}

// KeyDescription is what admission needs to know about a key.
type KeyDescription struct {
	Owner         KeyOwner
	ServicePolicy string // the policy of the key's session if a service has created it; otherwise ""
	IsInGrace     bool   // it has a successor, and is still valid
	IsSuperseded  bool
	IsDeviceBound bool
}

// DescribeKey describes a key of an active session. It returns the zero value for any other.
func (m *Machine) DescribeKey(h session.KeyHash) KeyDescription {
	m.mu.RLock()
	defer m.mu.RUnlock()
	s := stateOf(m)
	slot, state := s.findSessionAndKeyState(h, m.self())
	if slot == 0 {
		return KeyDescription{}
	}
	r := s.sessions.at(slot)
	k := KeyDescription{
		IsInGrace: state == keyInGrace, IsSuperseded: state == keySuperseded, IsDeviceBound: r.requiresDeviceBinding(),
	}
	if a := s.applicationOfKey(r); a != nil {
		k.Owner = KeyOwner{Name: a.Settings().Name, IsApplication: true}
		return k
	}
	k.Owner = KeyOwner{Name: username.ShareOwner(string(s.users.name(r.user)))}
	if s.sessions.isFromService(r) {
		k.ServicePolicy = s.policies.at(r.policy).Name
	}
	return k
}

// KeyExpiry returns when a rotated or device-bound key expires (0 = already expired), or false for any other key. The
// caller compares it with its own time, which is more recent than the replicated clock.
func (m *Machine) KeyExpiry(h session.KeyHash) (ms int64, rotated bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	slot := stateOf(m).sessions.findByRetiredKey(h)
	if slot == 0 {
		slot = stateOf(m).sessions.findByKeyHash(h)
		if slot == 0 || !stateOf(m).sessions.isServedByNode(m.self(), slot) {
			return 0, false
		}
		ms = stateOf(m).sessions.keyExpiry(slot)
		return ms, ms != 0
	}
	if !stateOf(m).sessions.isServedByNode(m.self(), slot) {
		return 0, false
	}
	p := stateOf(m).sessions.keyHistoryOf(slot)
	return p.retired[p.find(h)].graceMS, true
}

// SessionBySupersededKey finds the active session of a rotated key whose grace period is over. Such a key is invalid,
// and any command that presents it revokes the session unless that is device-bound. A bound session is found by any of
// its keys, because the caller's time is more recent than the replicated clock.
func (m *Machine) SessionBySupersededKey(h session.KeyHash) (SessionRecord, bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	slot, state := stateOf(m).findSessionAndKeyState(h, m.self())
	if state != keySuperseded && (state == keyUnknown || stateOf(m).sessions.keyExpiry(slot) == 0) {
		return SessionRecord{}, false
	}
	return stateOf(m).sessionRecord(slot), true
}
