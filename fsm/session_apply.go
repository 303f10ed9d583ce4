package fsm

import (
	"slices"
	"strings"
	"time"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

func (s *state) touchSession(c *fsmpb.TouchSession, r *fsmpb.Result) *session.Error {
	shown, err := s.presented(c, c.Caller)
	if err != nil {
		return err
	}
	at := s.clock
	if c.UsedMs > 0 {
		at = min(at, c.UsedMs)
	}
	s.useAt(shown.slot, c.Tickle, at)
	s.answer(shown, r)
	return nil
}

// presentation is a key that a command presents, and what it opens.
type presentation struct {
	key   session.KeyHash
	state keyState // keyCurrent or keyInGrace
	slot  uint32
	by    caller
}

// presenting is a command that presents the key of a session, from an address.
type presenting interface {
	GetKeyHash() []byte
	GetAddress() []byte
	GetValidated() bool
}

// presented finds the active session whose key a command presents, itself or through a service.
func (s *state) presented(c presenting, a *fsmpb.Caller) (p presentation, err *session.Error) {
	var ok bool
	if p.key, ok = keyHash(c.GetKeyHash()); !ok || !validAddress(c.GetAddress()) {
		return p, errMalformed()
	}
	if a != nil {
		if p.by, err = s.judge(a, 0); err != nil {
			return p, err
		}
	}
	if p.slot, p.state = s.present(p.key, c.GetAddress(), c.GetValidated()); p.slot == 0 {
		return p, session.ErrUnauthenticated()
	}
	if a == nil {
		rec := s.sessions.recs.At(p.slot)
		p.by = caller{user: rec.user, roles: s.rolesOf(rec)}
	}
	return p, nil
}

// answer answers with the session. Who has presented a key in its grace learns that there is another one.
func (s *state) answer(shown presentation, r *fsmpb.Result) {
	s.sessionResult(shown.slot, "", r)
	if told := r.GetSession(); told != nil && shown.state == keyInGrace && !s.sessions.recs.At(shown.slot).ofDevice() {
		told.Rotate = true
	}
}

func (s *state) patchAttributes(c *fsmpb.PatchAttributes, r *fsmpb.Result) *session.Error {
	changes, err := s.checkChanges(c.Changes)
	if err != nil {
		return about("attributes", err)
	}
	shown, err := s.presented(c, c.Caller)
	if err != nil {
		return err
	}
	slot := shown.slot
	rec := s.sessions.recs.At(slot)
	if !mayWriteAttributes(shown.by.mayActForOthers(), s.policies.byIndex[rec.policy].AttributesWrite) {
		return session.ErrAttributesForbidden()
	}
	if s.policies.byIndex[rec.policy].Attributes == session.AttributesLocal {
		return errOutdated(OutdatedPlace)
	}
	if c.IfVersion != nil && *c.IfVersion != rec.attributesVersion {
		return session.ErrVersion("attributes")
	}
	old := s.arena.Get(rec.attributes)
	blob, err := s.mergeWithinBudget(old, changes, attributeQuota(c.MaxAttributesBytes))
	if err != nil {
		return about("attributes", err)
	}
	if string(blob) != string(old) {
		s.setAttributes(slot, blob)
	}
	s.use(slot, false)
	s.answer(shown, r)
	return nil
}

// setAttributes gives the attributes a version that they never had: two patches in one entry must not share one.
func (s *state) setAttributes(slot uint32, blob []byte) {
	s.storeAttributes(slot, blob)
	rec := s.mutSession(slot)
	rec.attributesVersion = max(s.index, rec.attributesVersion+1)
}

// storeAttributes puts another blob in the place of a session's attributes.
func (s *state) storeAttributes(slot uint32, blob []byte) {
	rec := s.mutSession(slot)
	s.countSealed(s.arena.Get(rec.attributes), -1)
	s.countSealed(blob, 1)
	s.arena.Drop(rec.attributes, s.shared)
	rec.attributes = s.arena.Put(blob)
}

func (s *state) alterSession(c *fsmpb.AlterSession, r *fsmpb.Result) *session.Error {
	changes, err := s.checkReserved(c.Changes)
	if err != nil {
		return about("attributes", err)
	}
	var own time.Duration
	if c.IdleMs != nil {
		var possible bool
		if own, possible = ownIdle(*c.IdleMs); !possible {
			return errInvalid("idle_timeout_s")
		}
	}
	shown, err := s.presented(c, c.Caller)
	if err != nil {
		return err
	}
	rec := s.sessions.recs.At(shown.slot)
	switch {
	case c.IdleMs == nil:
	case rec.permanent():
		return errPermanentIdle()
	case !shown.by.mayHaveIdle(own, &s.policies.byIndex[rec.policy].Policy):
		return session.ErrIdleForbidden()
	}
	old := s.arena.Get(rec.attributes)
	blob, err := s.mergeWithinBudget(old, changes, attributeQuota(c.MaxAttributesBytes))
	if err != nil {
		return about("attributes", err)
	}
	if string(blob) != string(old) {
		s.storeAttributes(shown.slot, blob)
	}
	s.use(shown.slot, false)
	if c.IdleMs != nil {
		s.setOwnIdle(shown.slot, own)
	}
	s.answer(shown, r)
	return nil
}

// checkReserved is checkChanges for attributes that only the server's own protocols may name.
func (s *state) checkReserved(changes []*fsmpb.AttributeChange) ([]*fsmpb.AttributeChange, *session.Error) {
	if slices.ContainsFunc(changes, func(c *fsmpb.AttributeChange) bool {
		return !strings.HasPrefix(c.Name, session.ReservedAttributePrefix)
	}) {
		return nil, errMalformed()
	}
	return s.checkOpen(changes)
}

// setOwnIdle gives a session that has just been used an idle timeout of its own: so nothing that is due comes of it.
func (s *state) setOwnIdle(slot uint32, own time.Duration) {
	s.disarm(slot)
	rec := s.mutSession(slot)
	x := s.extrasOf(rec)
	x.idleMS, x.windowMS = own.Milliseconds(), s.policies.byIndex[rec.policy].OwnTouchWindow(own).Milliseconds()
	rec.flags |= sessionOwnIdle
	s.setExtras(rec, x)
	s.arm(slot)
}
