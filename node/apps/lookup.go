package apps

import (
	"context"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/username"
	"github.com/hydrastore/hydrastore/session"
)

// FindApplicationSession describes the keys of an application that belong to a cookie; see session.CookieQuery. It
// requires ScopeRead, and does not count as a use of the session. Errors: those of kv.Service.FindSession.
func (s *ApplicationService) FindApplicationSession(
	ctx context.Context, c contract.Call, name, cookie string,
) (session.SessionLookup, session.ResponseMeta, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	folded, err := username.Fold(name)
	if err != nil {
		return session.SessionLookup{}, session.ResponseMeta{}, err
	}
	p, err := s.authorizer.AuthorizeRead(ctx, c, contract.ScopeRead)
	if err != nil {
		return session.SessionLookup{}, session.ResponseMeta{}, err
	}
	found, err := s.kv.FindSession(ctx, folded, cookie, p.ReadPoint().TimeMS)
	return found, s.core.ResponseMetaForRead(c, p.ReadPoint()), err
}

// FindApplicationBans returns the bans on the keys that belong to a cookie, for the users in history. It requires
// ScopeRead. Errors: those of kv.Service.FindSession.
func (s *ApplicationService) FindApplicationBans(
	ctx context.Context, c contract.Call, q session.CookieQuery, history []session.HistoryEvent,
) (bans []session.KeyBan, err error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	if q.Application, err = username.Fold(q.Application); err != nil {
		return nil, err
	}
	p, err := s.authorizer.AuthorizeRead(ctx, c, contract.ScopeRead)
	if err != nil {
		return nil, err
	}
	return s.kv.FindBans(ctx, q, history, p.ReadPoint().TimeMS)
}
