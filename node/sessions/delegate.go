package sessions

import (
	"context"
	"io"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/internal/access"
	"github.com/hydrastore/hydrastore/node/internal/core"
	"github.com/hydrastore/hydrastore/session"
)

// DelegationService creates delegated sessions and site sessions.
type DelegationService struct {
	core       *core.Core
	fsm        *fsm.Machine
	authorizer *access.Authorizer
	responses  *responder
	keyRate    *keyRateLimiter
	random     io.Reader
}

// Delegate creates a delegated session, with which a program acts for the target session's user. It ends with its
// parent, has no role that the parent lacks and cannot delegate further. It has its own attributes and counts only
// toward its user's quota. Errors: CodeForbidden, CodeSessionLimit (the parent has the maximum number of delegated
// sessions), CodeThrottled (the user requests new keys too often).
func (s *DelegationService) Delegate(
	ctx context.Context, c contract.Call, d session.DelegationRequest,
) (session.IssuedSession, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	d, err := contract.NormalizeDelegation(d)
	if err != nil {
		return session.IssuedSession{}, err
	}
	c.Consistency, c.MinIndex = contract.Linearizable, ""
	t, err := s.authorizer.ResolveTarget(ctx, c)
	if err != nil {
		return session.IssuedSession{}, err
	}
	if err := s.keyRate.take(t); err != nil {
		return session.IssuedSession{}, err
	}
	id, err := contract.NewID(s.random)
	if err != nil {
		return session.IssuedSession{}, contract.ErrInternal("delegate session", err)
	}
	key, err := session.NewKeyFor(t.Session().User, session.KeyNative, s.random)
	if err != nil {
		return session.IssuedSession{}, contract.ErrInternal("delegate session", err)
	}
	parent, hash := t.Presented().Key.Hash(), key.Hash()
	delegate := &fsmpb.DelegateSession{
		KeyHash: parent[:], Address: core.EncodeAddress(t.Presented().Address), Caller: t.ServiceCaller(), Validated: true,
		NewKeyHash: hash[:], Id: id[:], Label: d.Label, UserAgent: d.UserAgent, Roles: fsm.RolesToProto(d.Roles).Roles,
	}
	if delegate.UserAgent == "" {
		delegate.UserAgent = contract.TruncateUserAgent(t.Presented().UserAgent)
	}
	if d.IdleTimeout != nil && *d.IdleTimeout != 0 {
		delegate.IdleMs = new(d.IdleTimeout.Milliseconds())
	}
	result, index, err := s.responses.turns.submit(
		ctx, parent[:],
		&fsmpb.Command{Kind: &fsmpb.Command_DelegateSession{DelegateSession: delegate}},
	)
	if err != nil {
		return session.IssuedSession{}, err
	}
	r := fsm.SessionRecordFromResult(result)
	return session.IssuedSession{
		Key:          key.WithSessionNumber(r.Number),
		Session:      toSession(s.core, r, s.core.NowMS()),
		Attributes:   s.responses.attributesOf(r),
		ResponseMeta: s.core.ResponseMetaForWrite(index),
	}, nil
}
