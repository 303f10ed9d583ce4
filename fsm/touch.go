package fsm

import (
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

// MaxBatchTouches bounds the touches of a TouchBatch, which holds the state's lock and has at most 40 KiB. It is part
// of the log format.
const MaxBatchTouches = 512

func (s *state) touchBatch(c *fsmpb.TouchBatch) *session.Error {
	if len(c.Touches) > MaxBatchTouches || !allValid(c.Touches, validTouch) {
		return errMalformedCommand()
	}
	for _, t := range c.Touches {
		if slot := s.findTouched(t); slot != 0 {
			isTickle := t.Tickle && !s.sessions.recs.At(slot).belongsToApplication() // session keys store no separate activity
			s.advanceTimers(slot, isTickle, min(t.UsedMs, s.clock))                  // the node has checked NoTickle
		}
	}
	return nil
}

func validTouch(t *fsmpb.Touch) bool {
	_, isHash := parseKeyHash(t.KeyHash)
	return len(t.Id) == session.IDBytes && t.UsedMs > 0 && (isHash || len(t.KeyHash) == 0)
}

// findTouched returns the active session whose timer a touch renewed, or 0 if that timer no longer exists.
func (s *state) findTouched(t *fsmpb.Touch) uint32 {
	slot := s.findByID(session.ID(t.Id))
	if hash, ok := parseKeyHash(t.KeyHash); slot == 0 && ok {
		if slot = s.findByKeyHash(hash); slot != 0 && !s.sessions.recs.At(slot).inheritedTimer() {
			return 0
		}
	}
	if slot == 0 || !s.isActive(slot) {
		return 0
	}
	if r := s.sessions.recs.At(slot); r.belongsToApplication() && s.optionalFieldsOf(r).idleMS != t.TtlMs {
		return 0
	}
	return slot
}

// inheritedTimer reports whether a session key still runs on the TTL of the session that it replaced.
func (r *sessionRec) inheritedTimer() bool {
	return r.belongsToApplication() && r.lastUseMS < r.createdMS
}
