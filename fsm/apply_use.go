package fsm

import (
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

func (s *state) touchSession(c *fsmpb.TouchSession, r *fsmpb.Result) {
	shown, ok := s.presented(c, c.Caller, r)
	if !ok {
		return
	}
	at := s.clock
	if c.UsedMs > 0 {
		at = min(at, c.UsedMs)
	}
	s.useAt(shown.slot, c.Tickle, at)
	s.answer(shown, r)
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

// presented finds the living session whose key a command presents, itself or through a service. On false r has the
// answer.
func (s *state) presented(c presenting, a *fsmpb.Caller, r *fsmpb.Result) (p presentation, ok bool) {
	if p.key, ok = keyHash(c.GetKeyHash()); !ok || !validAddress(c.GetAddress()) {
		refuse(r, errMalformed())
		return p, false
	}
	if a != nil {
		var err *session.Error
		if p.by, err = s.judge(a, 0); err != nil {
			refuse(r, err)
			return p, false
		}
	}
	if p.slot, p.state = s.present(p.key, c.GetAddress(), c.GetValidated()); p.slot == 0 {
		refuse(r, session.ErrUnauthenticated())
		return p, false
	}
	if a == nil {
		rec := s.sessions.recs.At(p.slot)
		p.by = caller{user: rec.user, roles: s.rolesOf(rec)}
	}
	return p, true
}

// answer answers with the session. Who has presented a key in its grace learns that there is another one.
func (s *state) answer(shown presentation, r *fsmpb.Result) {
	s.sessionResult(shown.slot, "", r)
	if told := r.GetSession(); told != nil && shown.state == keyInGrace && !s.sessions.recs.At(shown.slot).ofDevice() {
		told.Rotate = true
	}
}

func (s *state) patchAttributes(c *fsmpb.PatchAttributes, r *fsmpb.Result) {
	changes, err := s.checkChanges(c.Changes)
	if err != nil {
		refuse(r, about("attributes", err))
		return
	}
	shown, ok := s.presented(c, c.Caller, r)
	if !ok {
		return
	}
	slot := shown.slot
	rec := s.sessions.recs.At(slot)
	if !mayWriteAttributes(shown.by.mayActForOthers(), s.policies.byIndex[rec.policy].AttributesWrite) {
		refuse(r, session.ErrAttributesForbidden())
		return
	}
	if s.policies.byIndex[rec.policy].Attributes == session.AttributesLocal {
		refuse(r, errOutdated(OutdatedPlace))
		return
	}
	if c.IfVersion != nil && *c.IfVersion != rec.attributesVersion {
		refuse(r, session.ErrVersion("attributes"))
		return
	}
	old := s.arena.Get(rec.attributes)
	blob, err := s.mergeWithinBudget(old, changes, attributeQuota(c.MaxAttributesBytes))
	if err != nil {
		refuse(r, about("attributes", err))
		return
	}
	if string(blob) != string(old) {
		s.setAttributes(slot, blob)
	}
	s.use(slot, false)
	s.answer(shown, r)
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
