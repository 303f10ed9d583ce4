package access

import (
	"context"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/internal/core"
	"github.com/hydrastore/hydrastore/session"
)

// maxLocalAuthAge is the staleness up to which a node accepts an application's key from its own state. Beyond it, the
// node may have lost its quorum, and clients should learn that when they connect.
const maxLocalAuthAge = time.Second

// AuthenticateApplication authenticates the key of a Redis connection, and returns its application. It touches nothing.
// Errors: ErrNoApplicationKey.
//
// A key that this node knows needs no read index, because the read index or log entry of each command confirms it. A
// rejection always rests on a linearizable read.
func (a *Authorizer) AuthenticateApplication(
	ctx context.Context, c contract.Call,
) (*Principal, *fsm.AppSettings, error) {
	c.Consistency, c.MinIndex = contract.Linearizable, ""
	local, err := a.core.AwaitReadConsistency(ctx, contract.Call{Consistency: contract.Local})
	if err == nil && local.Age <= maxLocalAuthAge {
		local.TimeMS = a.core.NowMS()
		if p, application := a.findApplication(c, local); application != nil {
			return p, application, nil
		}
	}
	point, err := a.core.AwaitReadConsistency(ctx, c)
	if err != nil {
		return nil, nil, contract.AsError("read", err)
	}
	p, application := a.findApplication(c, point)
	if application == nil {
		return nil, nil, ErrNoApplicationKey()
	}
	return p, application, nil
}

// findApplication returns nil unless the call has a valid key of an application in this node's state.
func (a *Authorizer) findApplication(c contract.Call, point core.ReadPoint) (*Principal, *fsm.AppSettings) {
	p := &Principal{call: c, point: point, hash: c.Key.Hash()}
	p.record, _ = a.fsm.SessionByKey(p.hash)
	if p.record.Audience != session.AudienceRedis || !a.keys.allowsAddress(p.record, c.Address) {
		return nil, nil
	}
	return p, a.fsm.AppSettingsByKey(p.hash)
}

// TouchApplicationKey records a use of the key of an open Redis connection. r is that key's session, as read at point.
func (a *Authorizer) TouchApplicationKey(
	ctx context.Context, c contract.Call, point core.ReadPoint, r fsm.SessionRecord,
) error {
	return a.TouchCaller(ctx, &Principal{call: c, point: point, record: r, hash: c.Key.Hash()})
}
