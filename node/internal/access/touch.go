package access

import (
	"context"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/username"
	"github.com/hydrastore/hydrastore/node/batching"
	"github.com/hydrastore/hydrastore/node/internal/core"
	"github.com/hydrastore/hydrastore/session"
)

// Touch records a use of the target session, or a tickle, and returns the updated session.
func (a *Authorizer) Touch(ctx context.Context, t *Target, tickle bool) (fsm.SessionRecord, uint64, error) {
	point := t.caller.point
	mode := core.RequiredTouchMode(*t.record, point.TimeMS, tickle)
	if mode == core.TouchAsync && !a.core.QueueTouch(t.pendingTouch(tickle)) {
		mode = core.TouchSync
	}
	a.core.CountTouch(mode)
	if mode != core.TouchSync {
		return applyTouch(*t.record, point.TimeMS, tickle), point.Index, nil
	}
	result, index, err := a.core.Submit(ctx, t.touchCommand(tickle))
	if err != nil {
		return fsm.SessionRecord{}, 0, err
	}
	return fsm.SessionRecordFromResult(result), index, nil
}

// TouchCaller counts a use of the caller's own session, for a request about something else.
func (a *Authorizer) TouchCaller(ctx context.Context, p *Principal) error {
	if p.call.Operator || p.verified != nil {
		return nil
	}
	own := session.PresentedKey{Key: p.call.Key, Address: p.call.Address, UserAgent: p.call.UserAgent}
	_, _, err := a.Touch(ctx, &Target{caller: p, record: &p.record, presented: own}, false)
	return err
}

// TouchRevoker is TouchCaller before a revocation. It ignores an overload: the touch is in the caller's ordinary share,
// which a stolen session can fill.
func (a *Authorizer) TouchRevoker(ctx context.Context, p *Principal) error {
	if err := a.TouchCaller(ctx, p); session.CodeOf(err) != session.CodeOverloaded {
		return err
	}
	return nil
}

// TouchCallerIfUse is TouchCaller, unless the call is a local read.
func (a *Authorizer) TouchCallerIfUse(ctx context.Context, p *Principal) error {
	if !p.CountsAsUse() {
		return nil
	}
	return a.TouchCaller(ctx, p)
}

// touchCommand returns the command that records a use of the session, whose key a read has already validated. If the
// key is rotated before the command is applied, even on another node, the command does not count as reuse of the old
// key. The use is dated at the read, so the session expires when the client was told it would.
func (t *Target) touchCommand(tickle bool) *fsmpb.Command {
	hash := t.presented.Key.Hash()
	return &fsmpb.Command{Kind: &fsmpb.Command_TouchSession{TouchSession: &fsmpb.TouchSession{
		KeyHash: hash[:], Address: core.EncodeAddress(t.presented.Address), Caller: t.ServiceCaller(), Tickle: tickle,
		Validated: true,
		UsedMs:    t.caller.point.TimeMS,
	}}}
}

// pendingTouch is touchCommand for a batch. It names the session by its id, so it also holds if the key is rotated.
func (t *Target) pendingTouch(tickle bool) core.AsyncTouch {
	id, holder := t.record.ID, holderOf(&t.caller.record)
	return core.AsyncTouch{
		Touch:  &fsmpb.Touch{Id: id[:], UsedMs: t.caller.point.TimeMS, Tickle: tickle},
		Caller: batching.TouchFlow(fsm.KeyOwner{Name: username.ShareOwner(holder.Name)}, holder.ServicePolicy),
	}
}

// applyTouch returns r after a use that is pending, or that the recorded deadlines already cover.
func applyTouch(r fsm.SessionRecord, nowMS int64, tickle bool) fsm.SessionRecord {
	hasTimer := r.IdleMS != 0 || r.InactivityMS != 0
	ignored := tickle && r.NoTickle
	if !hasTimer || ignored {
		return r
	}
	r.LastUseMS = max(r.LastUseMS, nowMS)
	if !tickle || r.InactivityMS == 0 {
		r.LastActivityMS = max(r.LastActivityMS, nowMS)
	}
	return r
}
