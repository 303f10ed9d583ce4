package service

import (
	"context"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/node/internal/core"
	"github.com/hydrastore/hydrastore/session"
)

// touchCommand records a use that a read has validated. If the key is rotated before the command is applied, even on
// another node, that is not key reuse. The use counts from the time of the read, so the session expires when the client
// was told it would.
func (t *targetSession) touchCommand(tickle bool) *fsmpb.Command {
	hash := t.presented.Key.Hash()
	return &fsmpb.Command{Kind: &fsmpb.Command_TouchSession{TouchSession: &fsmpb.TouchSession{
		KeyHash: hash[:], Address: addressBytes(t.presented.Address), Caller: t.commandCaller(), Tickle: tickle,
		Validated: true,
		UsedMs:    t.principal.point.TimeMS,
	}}}
}

// touchCaller counts a use of the caller's own session, for a request about something else.
func (s *Service) touchCaller(ctx context.Context, p *principal) error {
	if p.call.Operator || p.verified != nil {
		return nil
	}
	own := session.PresentedKey{Key: p.call.Key, Address: p.call.Address, UserAgent: p.call.UserAgent}
	_, _, err := s.touchTarget(ctx, &targetSession{principal: p, record: &p.record, presented: own}, false)
	return err
}

// touchTarget counts a use or a tickle of the target session and returns the resulting state.
func (s *Service) touchTarget(ctx context.Context, t *targetSession, tickle bool) (fsm.Record, uint64, error) {
	switch core.RequiredTouchMode(*t.record, t.principal.point.TimeMS, tickle) {
	case core.TouchSync:
		s.core.CountTouch(core.TouchSync)
		result, index, err := s.core.Submit(ctx, t.touchCommand(tickle))
		if err != nil {
			return fsm.Record{}, 0, err
		}
		r := fsm.RecordFromResult(result)
		r.ApplicationKey = t.record.ApplicationKey
		return r, index, nil
	case core.TouchAsync:
		s.core.CountTouch(core.TouchAsync)
		s.core.SubmitTouch(t.record.ID, t.touchCommand(tickle))
	default:
		s.core.CountTouch(core.TouchNone)
	}
	return applyTouch(*t.record, t.principal.point.TimeMS, tickle), t.principal.point.Index, nil
}

// applyTouch returns r after a use that the recorded deadlines already cover.
func applyTouch(r fsm.Record, nowMS int64, tickle bool) fsm.Record {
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
func expiresAt(r fsm.Record) time.Time {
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

// inInactivityPrompt reports whether a session is in the last PromptPeriod before its inactivity timeout.
func inInactivityPrompt(r fsm.Record, nowMS int64) bool {
	return r.InactivityMS != 0 && nowMS >= r.LastActivityMS+r.InactivityMS+r.WindowMS
}
