package sessions

import (
	"context"
	"crypto/rand"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/username"
	"github.com/hydrastore/hydrastore/node/internal/core"
	"github.com/hydrastore/hydrastore/session"
)

// IssueSiteCode returns a code that gives one browser a site session, whose parent is the caller's session at the login
// host. The code is valid once, for contract.SiteCodeLifetime. The caller must have verified that the site is
// registered. Errors: those of Check, CodeForbidden (the session is delegated, permanent or bound to a device),
// CodeThrottled (the user requests new keys too often), CodeSessionLimit (no delegated session can make room).
func (s *DelegationService) IssueSiteCode(
	ctx context.Context, c contract.Call, h contract.SiteHandoff,
) (code string, err error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	c.Consistency, c.MinIndex = contract.Linearizable, ""
	c.Subject = nil
	t, err := s.authorizer.ResolveTarget(ctx, c)
	if err != nil {
		return "", err
	}
	if username.IsAnonymousOwner(t.Session().User) {
		return "", session.ErrUnauthenticated()
	}
	if err := checkAuthAge(c, t, s.fsm); err != nil {
		return "", err
	}
	if err := s.keyRate.takeForHandoff(t.Session(), h); err != nil {
		return "", err
	}
	id, err := contract.NewID(s.random)
	if err != nil {
		return "", contract.ErrInternal("issue site code", err)
	}
	code = rand.Text()
	parent, hash := c.Key.Hash(), h.CodeHash(code)
	_, err = s.core.Write(ctx, &fsmpb.Command{Kind: &fsmpb.Command_DelegateSession{
		DelegateSession: &fsmpb.DelegateSession{
			KeyHash: parent[:], Address: core.EncodeAddress(c.Address), Validated: true, NewKeyHash: hash[:], Id: id[:],
			Site: h.Site, Embedded: h.Embedded, UserAgent: contract.TruncateUserAgent(c.UserAgent),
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
func (s *DelegationService) RedeemSiteCode(
	ctx context.Context, c contract.Call, code, verifier string,
) (session.IssuedSession, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	site, _ := c.Audience.Site()
	hash := contract.SiteHandoff{Site: site, Challenge: contract.SiteChallenge(verifier)}.CodeHash(code)
	if err := s.core.CatchUp(ctx); err != nil { // so that guessed codes cause no writes
		return session.IssuedSession{}, err
	}
	if _, found := s.fsm.SessionByKey(hash); !found {
		return session.IssuedSession{}, session.ErrUnauthenticated()
	}
	key, err := session.NewKey(s.random)
	if err != nil {
		return session.IssuedSession{}, contract.ErrInternal("redeem site code", err)
	}
	keyHash := key.Hash()
	result, index, err := s.core.Submit(ctx, &fsmpb.Command{Kind: &fsmpb.Command_RedeemSiteCode{
		RedeemSiteCode: &fsmpb.RedeemSiteCode{CodeHash: hash[:], Address: core.EncodeAddress(c.Address), KeyHash: keyHash[:]},
	}})
	if err != nil {
		return session.IssuedSession{}, err
	}
	return session.IssuedSession{
		Key: key, Session: toSession(s.core, fsm.SessionRecordFromResult(result), s.core.NowMS()),
		ResponseMeta: s.core.ResponseMetaForWrite(index),
	}, nil
}
