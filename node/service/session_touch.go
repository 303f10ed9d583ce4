package service

import (
	"context"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/node/internal/core"
	"github.com/hydrastore/hydrastore/session"
)

// touchCommand records a use that a read has judged. Its key may be rotated before it is written, at another node even:
// that makes no thief of whoever used it. However late it is written, it counts from when it was judged: the session
// ends when its user was told.
func (t *target) touchCommand(tickle bool) *fsmpb.Command {
	hash := t.presented.Key.Hash()
	return &fsmpb.Command{Kind: &fsmpb.Command_TouchSession{TouchSession: &fsmpb.TouchSession{
		KeyHash: hash[:], Address: addressBytes(t.presented.Address), Caller: t.authority(), Tickle: tickle, Validated: true,
		UsedMs: t.principal.point.TimeMS,
	}}}
}

// useCaller counts the use of the caller's own key when the request is about something else than its own session.
func (s *Service) useCaller(ctx context.Context, p *principal) error {
	if p.call.Operator || p.verified != nil {
		return nil
	}
	own := session.Presented{Key: p.call.Key, Address: p.call.Address, UserAgent: p.call.UserAgent}
	_, _, err := s.useTarget(ctx, &target{principal: p, record: &p.record, presented: own}, false)
	return err
}

// useTarget counts a use of the called session, or a tickle, and returns its state after it.
func (s *Service) useTarget(ctx context.Context, t *target, tickle bool) (fsm.Record, uint64, error) {
	switch core.TouchModeOf(*t.record, t.principal.point.TimeMS, tickle) {
	case core.TouchSync:
		s.core.CountTouch(core.TouchSync)
		result, index, err := s.core.Submit(ctx, t.touchCommand(tickle))
		if err != nil {
			return fsm.Record{}, 0, err
		}
		r := fsm.RecordOf(result)
		r.ApplicationKey = t.record.ApplicationKey
		return r, index, nil
	case core.TouchAsync:
		s.core.CountTouch(core.TouchAsync)
		s.core.SubmitTouch(t.record.ID, t.touchCommand(tickle))
	default:
		s.core.CountTouch(core.TouchNone)
	}
	return covered(*t.record, t.principal.point.TimeMS, tickle), t.principal.point.Index, nil
}

// covered is r after a use whose deadlines what is recorded covers.
func covered(r fsm.Record, nowMS int64, tickle bool) fsm.Record {
	if r.IdleMS == 0 && r.InactivityMS == 0 || tickle && r.NoTickle {
		return r
	}
	r.LastUseMS = max(r.LastUseMS, nowMS)
	if !tickle || r.InactivityMS == 0 {
		r.LastActivityMS = max(r.LastActivityMS, nowMS)
	}
	return r
}

// expiresAt is the earliest end that is promised after the last use and activity in r.
func expiresAt(r fsm.Record) time.Time {
	end := r.AbsoluteEndMS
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

// prompts tells whether a session is in the last PromptPeriod before it ends through inactivity.
func prompts(r fsm.Record, nowMS int64) bool {
	return r.InactivityMS != 0 && nowMS >= r.LastActivityMS+r.InactivityMS+r.WindowMS
}
