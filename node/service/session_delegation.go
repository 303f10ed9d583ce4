package service

import (
	"context"
	"crypto/rand"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/username"
	"github.com/hydrastore/hydrastore/session"
)

// Delegate creates a delegated session, with which a program acts for the target session's user. It ends with its
// parent, has no role that the parent lacks and cannot delegate further. It has its own attributes and does not count
// toward session limits. Errors: CodeForbidden, CodeSessionLimit (the parent has the maximum number of delegated
// sessions).
func (s *Service) Delegate(
	ctx context.Context, c contract.Call, d session.DelegationRequest,
) (session.IssuedSession, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	d, err := contract.NormalizeDelegation(d)
	if err != nil {
		return session.IssuedSession{}, err
	}
	c.Consistency, c.MinIndex = contract.Linearizable, ""
	t, err := s.resolveTargetSession(ctx, c)
	if err != nil {
		return session.IssuedSession{}, err
	}
	id, err := contract.NewID(s.config.Random)
	if err != nil {
		return session.IssuedSession{}, contract.ErrInternal("delegate session", err)
	}
	key, err := session.NewKeyFor(t.record.User, session.KeyNative, s.config.Random)
	if err != nil {
		return session.IssuedSession{}, contract.ErrInternal("delegate session", err)
	}
	parent, hash := t.presented.Key.Hash(), key.Hash()
	delegate := &fsmpb.DelegateSession{
		KeyHash: parent[:], Address: addressBytes(t.presented.Address), Caller: t.serviceCallerProto(), Validated: true,
		NewKeyHash: hash[:], Id: id[:], Label: d.Label, UserAgent: d.UserAgent, Roles: fsm.RolesToProto(d.Roles).Roles,
	}
	if delegate.UserAgent == "" {
		delegate.UserAgent = contract.TruncateUserAgent(t.presented.UserAgent)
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

// IssueSiteCode returns a code that gives one browser a site session, whose parent is the caller's session at the login
// host. The code is valid once, for contract.SiteCodeLifetime. The caller must have verified that the site is
// registered. Errors: those of Check, CodeForbidden (the session is delegated, permanent or bound to a device).
func (s *Service) IssueSiteCode(ctx context.Context, c contract.Call, h contract.SiteHandoff) (code string, err error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	c.Consistency, c.MinIndex, c.Subject = contract.Linearizable, "", nil
	t, err := s.resolveTargetSession(ctx, c)
	if err != nil {
		return "", err
	}
	if username.IsAnonymousOwner(t.record.User) {
		return "", session.ErrUnauthenticated()
	}
	if err := s.checkAuthAge(c, t); err != nil {
		return "", err
	}
	if groupsExpired(*t.record, s.core.NowMS()) { // forward auth would reject the site session
		return "", contract.ErrReauthenticationRequired()
	}
	id, err := contract.NewID(s.config.Random)
	if err != nil {
		return "", contract.ErrInternal("issue site code", err)
	}
	code = rand.Text()
	parent, hash := c.Key.Hash(), h.CodeHash(code)
	_, err = s.submitCommand(ctx, &fsmpb.Command{Kind: &fsmpb.Command_DelegateSession{
		DelegateSession: &fsmpb.DelegateSession{
			KeyHash: parent[:], Address: addressBytes(c.Address), Validated: true, NewKeyHash: hash[:], Id: id[:],
			Site: h.Site, UserAgent: contract.TruncateUserAgent(c.UserAgent),
		},
	}})
	if err != nil {
		return "", err
	}
	return code, nil
}

// RedeemSiteCode exchanges a code of IssueSiteCode for the key of the site session. It needs no key. The call's
// audience must be the code's site, and verifier the secret of its challenge. CodeUnauthenticated: they are not, or the
// code is used or expired.
func (s *Service) RedeemSiteCode(
	ctx context.Context, c contract.Call, code, verifier string,
) (session.IssuedSession, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	site, _ := c.Audience.Site()
	hash := contract.SiteHandoff{Site: site, Challenge: contract.SiteChallenge(verifier)}.CodeHash(code)
	if _, err := s.core.AwaitReadConsistency(ctx, contract.Call{}); err != nil { // so that guessed codes cause no writes
		return session.IssuedSession{}, contract.AsError("read", err)
	}
	if _, found := s.fsm.SessionByKey(hash); !found {
		return session.IssuedSession{}, session.ErrUnauthenticated()
	}
	key, err := session.NewKey(s.config.Random)
	if err != nil {
		return session.IssuedSession{}, contract.ErrInternal("redeem site code", err)
	}
	keyHash := key.Hash()
	result, index, err := s.core.Submit(ctx, &fsmpb.Command{Kind: &fsmpb.Command_RedeemSiteCode{
		RedeemSiteCode: &fsmpb.RedeemSiteCode{CodeHash: hash[:], Address: addressBytes(c.Address), KeyHash: keyHash[:]},
	}})
	if err != nil {
		return session.IssuedSession{}, err
	}
	return session.IssuedSession{
		Key: key, Session: toSession(fsm.SessionRecordFromResult(result), s.core.NowMS()),
		ResponseMeta: s.core.ResponseMetaForWrite(index),
	}, nil
}

// RevokeIdentity revokes the sessions of a user whom an identity provider has logged out, and returns their count. It
// requires role service or admin. CodeExists: the logout token was used before, and nothing was revoked.
func (s *Service) RevokeIdentity(
	ctx context.Context, c contract.Call, e contract.ProviderLogout,
) (session.RevokeResult, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	if err := contract.ValidateLogoutIdentity(e.ProviderIdentity); err != nil {
		return session.RevokeResult{}, err
	}
	p, err := s.authorizeWrite(ctx, c, contract.ScopeActForUsers)
	if err != nil {
		return session.RevokeResult{}, err
	}
	subject, sid := contract.SubjectHash(e.ProviderIdentity), contract.SIDHash(e.ProviderIdentity)
	end := &fsmpb.RevokeIdentity{
		Caller:      p.toCallerProto(contract.ScopeActForUsers),
		SubjectHash: identityHashBytesOrNil(subject), SidHash: identityHashBytesOrNil(sid), TokenHash: identityHashBytesOrNil(
			e.Token),
	}
	if e.Token != (contract.ProviderIdentityHash{}) {
		end.TokenExpiryMs = e.TokenExpiry.UnixMilli()
	}
	for _, realm := range e.Realms {
		of := session.Application{Realm: realm}
		if appUser := username.AppUser(&of, e.Subject); appUser != "" {
			end.RealmUsers = append(end.RealmUsers, appUser)
		}
	}
	var done session.RevokeResult
	for {
		result, index, err := s.core.Submit(ctx, &fsmpb.Command{Kind: &fsmpb.Command_RevokeIdentity{RevokeIdentity: end}})
		if err != nil {
			return session.RevokeResult{}, errPartlyRevoked(err, done.Count)
		}
		done.Count += int(result.GetCount())
		if done.ResponseMeta = s.core.ResponseMetaForWrite(index); !result.More {
			return done, nil
		}
	}
}

func identityHashBytesOrNil(h contract.ProviderIdentityHash) []byte {
	if h == (contract.ProviderIdentityHash{}) {
		return nil
	}
	return h[:]
}
