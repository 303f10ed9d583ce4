package access

import (
	"context"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/internal/core"
	"github.com/hydrastore/hydrastore/session"
)

// AuthenticateApplication authenticates the key of a Redis connection with a linearizable read, and returns its
// application. It touches nothing. Errors: ErrNoApplicationKey.
func (a *Authorizer) AuthenticateApplication(
	ctx context.Context, c contract.Call,
) (*Principal, *fsm.AppSettings, error) {
	c.Consistency, c.MinIndex = contract.Linearizable, ""
	point, err := a.core.AwaitReadConsistency(ctx, c)
	if err != nil {
		return nil, nil, contract.AsError("read", err)
	}
	p := &Principal{call: c, point: point, hash: c.Key.Hash()}
	p.record, _ = a.fsm.SessionByKey(p.hash)
	application := a.fsm.AppSettingsByKey(p.hash)
	if application == nil || p.record.Audience != session.AudienceRedis || !a.keys.allowsAddress(p.record, c.Address) {
		return nil, nil, ErrNoApplicationKey()
	}
	return p, application, nil
}

// TouchApplicationKey records a use of the key of an open Redis connection. r is that key's session, as read at point.
func (a *Authorizer) TouchApplicationKey(
	ctx context.Context, c contract.Call, point core.ReadPoint, r fsm.SessionRecord,
) error {
	return a.TouchCaller(ctx, &Principal{call: c, point: point, record: r, hash: c.Key.Hash()})
}
