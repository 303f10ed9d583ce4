package fsm

import (
	"slices"
	"strings"
	"time"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/attrs"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

func (s *state) alterSession(c *fsmpb.AlterSession, r *fsmpb.Result) *session.Error {
	changes, err := s.checkReservedAttributeChanges(c.Changes)
	if err != nil {
		return withField("attributes", err)
	}
	if err := checkIdleOverride("idle_timeout_s", c.GetIdleMs()); err != nil {
		return err
	}
	idle := time.Duration(c.GetIdleMs()) * time.Millisecond
	presented, err := s.resolvePresentedKey(c, c.Caller)
	if err != nil {
		return err
	}
	rec := s.sessions.at(presented.slot)
	switch {
	case c.IdleMs == nil:
	case rec.isPermanent():
		return errPermanentSessionIdleTimeout()
	case !presented.by.maySetIdleTimeout(idle, &s.policies.at(rec.policy).Policy):
		return errIdleTimeoutForbidden()
	}
	old := s.arena.Get(rec.attributes)
	blob, err := s.mergeAttributes(rec, changes, attrs.SizeLimit(c.MaxAttributesBytes))
	if err != nil {
		return withField("attributes", err)
	}
	if c.IdleMs != nil {
		if err := s.checkSessionGrowth(rec, s.idleOverrideGrowth(rec, idle)); err != nil {
			return err
		}
	}
	victims, err := s.planQuotaEviction(s.attributeGrowth(presented.slot, blob))
	if err != nil {
		return err
	}
	if string(blob) != string(old) {
		s.storeAttributes(presented.slot, blob)
	}
	s.evictAtUserQuota(victims)
	s.recordTouch(presented.slot, false)
	if c.IdleMs != nil {
		s.timers.setIdleTimeout(presented.slot, idle)
	}
	s.setResultFromPresentedKey(presented, r)
	return nil
}

// idleOverrideGrowth returns the bytes that setIdleTimeout would add.
func (s *state) idleOverrideGrowth(r *sessionRec, idle time.Duration) int {
	x := s.sessions.optionalFieldsOf(r)
	x.idleMS, x.windowMS = idle.Milliseconds(), s.policies.at(r.policy).SessionTouchWindow(idle).Milliseconds()
	return int(s.sessions.optionalFieldsGrowth(r, r.flags|sessionIdleOverride, x))
}

// checkReservedAttributeChanges is checkAttributeChanges for reserved attributes, which only protocol handlers may
// write.
func (s *state) checkReservedAttributeChanges(
	changes []*fsmpb.AttributeChange,
) (attrs.Changes, *session.Error) {
	if slices.ContainsFunc(changes, func(c *fsmpb.AttributeChange) bool {
		return !strings.HasPrefix(c.Name, contract.ReservedAttributePrefix)
	}) {
		return nil, session.Invalid("", "a name is not reserved")
	}
	return s.checkUnsealedAttributeChanges(changes)
}

func errPermanentSessionIdleTimeout() *session.Error {
	return &session.Error{
		Code:    session.CodeConflict,
		Field:   "idle_timeout_s",
		Message: "a permanent session has no idle timeout",
	}
}
