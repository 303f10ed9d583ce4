package fsm

import (
	"slices"
	"strings"
	"time"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

func (s *state) alterSession(c *fsmpb.AlterSession, r *fsmpb.Result) {
	changes, err := s.checkReserved(c.Changes)
	if err != nil {
		refuse(r, about("attributes", err))
		return
	}
	var own time.Duration
	if c.IdleMs != nil {
		var possible bool
		if own, possible = ownIdle(*c.IdleMs); !possible {
			refuse(r, errInvalid("idle_timeout_s"))
			return
		}
	}
	shown, ok := s.presented(c, c.Caller, r)
	if !ok {
		return
	}
	rec := s.sessions.recs.At(shown.slot)
	switch {
	case c.IdleMs == nil:
	case rec.permanent():
		refuse(r, errPermanentIdle())
		return
	case !shown.by.mayHaveIdle(own, &s.policies.byIndex[rec.policy].Policy):
		refuse(r, session.ErrIdleForbidden())
		return
	}
	old := s.arena.Get(rec.attributes)
	blob, err := s.mergeWithinBudget(old, changes, attributeQuota(c.MaxAttributesBytes))
	if err != nil {
		refuse(r, about("attributes", err))
		return
	}
	if string(blob) != string(old) {
		s.storeAttributes(shown.slot, blob)
	}
	s.use(shown.slot, false)
	if c.IdleMs != nil {
		s.setOwnIdle(shown.slot, own)
	}
	s.answer(shown, r)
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
