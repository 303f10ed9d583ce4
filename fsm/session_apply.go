package fsm

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/appdb"
	"github.com/hydrastore/hydrastore/fsm/internal/attrs"
	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

func (s *state) touchSession(c *fsmpb.TouchSession, r *fsmpb.Result) *session.Error {
	presented, err := s.resolvePresentedKey(c, c.Caller)
	if err != nil {
		return err
	}
	at := s.ClockMS
	if c.UsedMs > 0 {
		at = min(at, c.UsedMs)
	}
	s.recordTouchAt(presented.slot, c.Tickle, at)
	s.setResultFromPresentedKey(presented, r)
	return nil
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

func (s *state) patchAttributes(c *fsmpb.PatchAttributes, r *fsmpb.Result) *session.Error {
	changes, err := s.checkAttributeChanges(c.Changes)
	if err != nil {
		return withField("attributes", err)
	}
	presented, err := s.resolvePresentedKey(c, c.Caller)
	if err != nil {
		return err
	}
	slot := presented.slot
	rec := s.sessions.at(slot)
	if !mayWriteAttributes(presented.by.mayActForOthers(), s.policies.at(rec.policy).AttributesWrite) {
		return contract.ErrAttributesForbidden()
	}
	if s.policies.at(rec.policy).Attributes == session.AttributesLocal {
		return errStaleState(OutdatedLocation)
	}
	if c.IfVersion != nil && *c.IfVersion != rec.attributesVersion {
		return contract.ErrVersionMismatch("attributes")
	}
	old := s.arena.Get(rec.attributes)
	blob, err := s.mergeAttributesWithinMemoryBudget(old, changes, attrs.SizeLimit(c.MaxAttributesBytes))
	if err != nil {
		return withField("attributes", err)
	}
	if string(blob) != string(old) {
		s.storeAttributesWithNewVersion(slot, blob)
	}
	s.recordTouch(slot, false)
	s.setResultFromPresentedKey(presented, r)
	return nil
}

// storeAttributesWithNewVersion stores attributes under a new version, which is unique even for two patches in one
// entry.
func (s *state) storeAttributesWithNewVersion(slot sessionSlot, blob []byte) {
	s.storeAttributes(slot, blob)
	rec := s.sessions.mutable(slot)
	rec.attributesVersion = max(s.index, rec.attributesVersion+1)
}

// storeAttributes replaces a session's attribute blob.
func (s *state) storeAttributes(slot sessionSlot, blob []byte) {
	rec := s.sessions.mutable(slot)
	s.releaseSealKeys(s.arena.Get(rec.attributes))
	s.retainSealKeys(blob)
	s.arena.Replace(&rec.attributes, blob)
}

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
	blob, err := s.mergeAttributesWithinMemoryBudget(old, changes, attrs.SizeLimit(c.MaxAttributesBytes))
	if err != nil {
		return withField("attributes", err)
	}
	if string(blob) != string(old) {
		s.storeAttributes(presented.slot, blob)
	}
	s.recordTouch(presented.slot, false)
	if c.IdleMs != nil {
		s.timers.setIdleTimeout(presented.slot, idle)
	}
	s.setResultFromPresentedKey(presented, r)
	return nil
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

// setIdleTimeout sets a per-session idle timeout. The session was just used, so this cannot make it expire.
func (t *sessionTimers) setIdleTimeout(slot sessionSlot, idle time.Duration) {
	t.unschedule(slot)
	rec := t.sessions.mutable(slot)
	x := t.sessions.optionalFieldsOf(rec)
	x.idleMS, x.windowMS = idle.Milliseconds(), t.policies.at(rec.policy).SessionTouchWindow(idle).Milliseconds()
	rec.flags |= sessionIdleOverride
	t.sessions.setOptionalFields(rec, x)
	t.schedule(slot)
}

func (s *state) touchBatch(c *fsmpb.TouchBatch) *session.Error {
	if err := check.Count("touches", len(c.Touches), MaxBatchTouches); err != nil {
		return err
	}
	for _, t := range c.Touches {
		if err := checkTouch(t); err != nil {
			return check.Within("touches", err)
		}
	}
	for _, t := range c.Touches {
		slot := s.findTouched(t)
		if slot == 0 {
			continue
		}
		switch r := s.sessions.at(slot); {
		case !r.belongsToApplication():
			s.advanceTimers(slot, t.Tickle, min(t.UsedMs, s.ClockMS)) // the node has checked NoTickle
			continue
		case s.sessions.optionalFieldsOf(r).idleMS == t.TtlMs:
			s.advanceTimers(slot, false, min(t.UsedMs, s.ClockMS)) // session keys store no separate activity
		}
		if t.Timestamps != nil {
			s.applications.UpdateTimestamps(sessionKeys{s}.describe(slot), t.Timestamps)
		}
	}
	return nil
}

func checkTouch(t *fsmpb.Touch) *session.Error {
	return cmp.Or(
		check.SessionID("id", t.Id),
		check.That("used_ms", t.UsedMs > 0, "is not positive"),
		check.OptionalLen("key_hash", t.KeyHash, len(session.KeyHash{})),
		check.Within("timestamps", appdb.CheckTimestampUpdate(t.Timestamps)),
	)
}

// findTouched returns the active session that a touch names or that has inherited its timer, or 0.
func (s *state) findTouched(t *fsmpb.Touch) sessionSlot {
	slot := s.sessions.findByID(session.ID(t.Id))
	if slot == 0 && len(t.KeyHash) > 0 {
		slot = s.sessions.findByKeyHash(session.KeyHash(t.KeyHash))
		if slot != 0 && !s.sessions.at(slot).inheritedTimer() {
			return 0
		}
	}
	if slot == 0 || !s.isActive(slot) {
		return 0
	}
	return slot
}

// inheritedTimer reports whether a session key still runs on the TTL of the session that it replaced.
func (r *sessionRec) inheritedTimer() bool {
	return r.belongsToApplication() && r.lastUseMS < r.createdMS
}
