package service

import (
	"context"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

// Delegate creates a delegated session, with which a program acts for the target session's user. It ends with its
// parent, has no role that the parent lacks and cannot delegate further. It has its own attributes and does not count
// toward session limits. Errors: CodeForbidden, CodeSessionLimit (the parent has the maximum number of delegated
// sessions).
func (s *Service) Delegate(
	ctx context.Context, c session.Call, d session.DelegationRequest,
) (session.IssuedSession, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	d, err := d.Normalize()
	if err != nil {
		return session.IssuedSession{}, err
	}
	c.Consistency, c.MinIndex = session.Linearizable, ""
	t, err := s.resolveTargetSession(ctx, c)
	if err != nil {
		return session.IssuedSession{}, err
	}
	id, err := session.NewID(s.config.Random)
	if err != nil {
		return session.IssuedSession{}, session.ErrInternal("delegate session", err)
	}
	key, err := session.NewKeyFor(t.record.User, session.KeyNative, s.config.Random)
	if err != nil {
		return session.IssuedSession{}, session.ErrInternal("delegate session", err)
	}
	parent, hash := t.presented.Key.Hash(), key.Hash()
	delegate := &fsmpb.DelegateSession{
		KeyHash: parent[:], Address: addressBytes(t.presented.Address), Caller: t.serviceCallerProto(), Validated: true,
		NewKeyHash: hash[:], Id: id[:], Label: d.Label, UserAgent: d.UserAgent,
	}
	if delegate.UserAgent == "" {
		delegate.UserAgent = session.TruncateUserAgent(t.presented.UserAgent)
	}
	if d.IdleTimeout != nil && *d.IdleTimeout != 0 {
		delegate.IdleMs = ptr(d.IdleTimeout.Milliseconds())
	}
	result, index, err := s.core.Submit(
		ctx,
		&fsmpb.Command{Kind: &fsmpb.Command_DelegateSession{DelegateSession: delegate}},
	)
	if err != nil {
		return session.IssuedSession{}, err
	}
	r := fsm.SessionRecordFromResult(result)
	return session.IssuedSession{
		Key:          key.WithSessionNumber(r.Number),
		Session:      toSession(r, s.core.NowMS()),
		Attributes:   s.attributesOf(r),
		ResponseMeta: s.core.ResponseMetaForWrite(index),
	}, nil
}

// RevokeIdentity revokes the sessions of a user whom an identity provider has logged out, and returns their count. It
// requires role service or admin. CodeExists: the logout token was used before, and nothing was revoked.
func (s *Service) RevokeIdentity(
	ctx context.Context, c session.Call, e session.ProviderLogout,
) (session.RevokeResult, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	if err := e.ValidateLogout(); err != nil {
		return session.RevokeResult{}, err
	}
	p, err := s.authorizeWrite(ctx, c, session.RoleAdmin, session.RoleService)
	if err != nil {
		return session.RevokeResult{}, err
	}
	subject, sid := e.SubjectHash(), e.SIDHash()
	end := &fsmpb.RevokeIdentity{
		Caller:      p.toCallerProto(false, fsmpb.Role_ROLE_SERVICE, fsmpb.Role_ROLE_ADMIN),
		SubjectHash: identityHashBytesOrNil(subject), SidHash: identityHashBytesOrNil(sid), TokenHash: identityHashBytesOrNil(
			e.Token),
	}
	if e.Token != (session.ProviderIdentityHash{}) {
		end.TokenExpiryMs = e.TokenExpiry.UnixMilli()
	}
	for _, realm := range e.Realms {
		of := session.Application{Realm: realm}
		if appUser := of.AppUser(e.Subject); appUser != "" {
			end.RealmUsers = append(end.RealmUsers, appUser)
		}
	}
	var done session.RevokeResult
	for {
		result, index, err := s.core.Submit(ctx, &fsmpb.Command{Kind: &fsmpb.Command_RevokeIdentity{RevokeIdentity: end}})
		if err != nil {
			return session.RevokeResult{}, session.ErrPartlyRevoked(err, done.Count)
		}
		done.Count += int(result.GetCount())
		if done.ResponseMeta = s.core.ResponseMetaForWrite(index); !result.More {
			return done, nil
		}
	}
}

func identityHashBytesOrNil(h session.ProviderIdentityHash) []byte {
	if h == (session.ProviderIdentityHash{}) {
		return nil
	}
	return h[:]
}
