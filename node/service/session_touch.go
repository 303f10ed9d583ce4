package service

import (
	"context"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/node/internal/core"
	"github.com/hydrastore/hydrastore/session"
)

// touchCommand returns the command that records a use of the session, whose key a read has already validated. If the
// key is rotated before the command is applied, even on another node, the command does not count as reuse of the old
// key. The use is dated at the read, so the session expires when the client was told it would.
func (t *targetSession) touchCommand(tickle bool) *fsmpb.Command {
	hash := t.presented.Key.Hash()
	return &fsmpb.Command{Kind: &fsmpb.Command_TouchSession{TouchSession: &fsmpb.TouchSession{
		KeyHash: hash[:], Address: addressBytes(t.presented.Address), Caller: t.serviceCallerProto(), Tickle: tickle,
		Validated: true,
		UsedMs:    t.principal.point.TimeMS,
	}}}
}

// pendingTouch is touchCommand for a batch. It names the session by its id, so it also holds if the key is rotated.
func (t *targetSession) pendingTouch(tickle bool) *fsmpb.Touch {
	id := t.record.ID
	return &fsmpb.Touch{Id: id[:], UsedMs: t.principal.point.TimeMS, Tickle: tickle}
}

// touchCallerSession counts a use of the caller's own session, for a request about something else.
func (s *Service) touchCallerSession(ctx context.Context, p *principal) error {
	if p.call.Operator || p.verified != nil {
		return nil
	}
	own := session.PresentedKey{Key: p.call.Key, Address: p.call.Address, UserAgent: p.call.UserAgent}
	_, _, err := s.touchTargetSession(ctx, &targetSession{principal: p, record: &p.record, presented: own}, false)
	return err
}

// touchTargetSession records a use of the target session, or a keep-alive if tickle is set, and returns the updated
// session.
func (s *Service) touchTargetSession(
	ctx context.Context, t *targetSession, tickle bool,
) (fsm.SessionRecord, uint64, error) {
	point := t.principal.point
	mode := core.RequiredTouchMode(*t.record, point.TimeMS, tickle)
	if mode == core.TouchAsync && !s.core.QueueTouch(t.pendingTouch(tickle)) {
		mode = core.TouchSync
	}
	if s.core.CountTouch(mode); mode != core.TouchSync {
		return applyTouch(*t.record, point.TimeMS, tickle), point.Index, nil
	}
	result, index, err := s.core.Submit(ctx, t.touchCommand(tickle))
	if err != nil {
		return fsm.SessionRecord{}, 0, err
	}
	return fsm.SessionRecordFromResult(result), index, nil
}

// FlushTouches replicates the touches that this node has acknowledged, without waiting for their next batch. It does
// nothing during a migration or restore. Its errors are those of a write.
func (s *Service) FlushTouches(ctx context.Context) error { return s.core.FlushTouches(ctx) }

// applyTouch returns r after a use that is pending, or that the recorded deadlines already cover.
func applyTouch(r fsm.SessionRecord, nowMS int64, tickle bool) fsm.SessionRecord {
	if r.IdleMS == 0 && r.InactivityMS == 0 || tickle && r.NoTickle {
		return r
	}
	r.LastUseMS = max(r.LastUseMS, nowMS)
	if !tickle || r.InactivityMS == 0 {
		r.LastActivityMS = max(r.LastActivityMS, nowMS)
	}
	return r
}

// expiresAt returns the earliest guaranteed expiry of r, or the zero time if it has none.
func expiresAt(r fsm.SessionRecord) time.Time {
	end := r.AbsoluteExpiryMS
	sooner := func(at int64) {
		if end == 0 || at < end {
			end = at
		}
	}
	if r.IdleMS != 0 {
		sooner(r.LastUseMS + r.IdleMS)
	}
	if r.InactivityMS != 0 {
		sooner(r.LastActivityMS + r.InactivityMS + session.PromptPeriod.Milliseconds())
	}
	if end == 0 {
		return time.Time{}
	}
	return time.UnixMilli(end).UTC()
}

// isInInactivityWarningPeriod reports whether a session is in the last PromptPeriod before its inactivity timeout.
func isInInactivityWarningPeriod(r fsm.SessionRecord, nowMS int64) bool {
	return r.InactivityMS != 0 && nowMS >= r.LastActivityMS+r.InactivityMS+r.WindowMS
}
