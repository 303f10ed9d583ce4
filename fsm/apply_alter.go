package fsm

import (
	"slices"
	"strings"
	"time"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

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
