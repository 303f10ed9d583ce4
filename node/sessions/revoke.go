package sessions

import (
	"context"
	"slices"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/username"
	"github.com/hydrastore/hydrastore/node/internal/access"
	"github.com/hydrastore/hydrastore/session"
)

// RevokeSessions revokes the sessions that ListSessions would return for f at one read index. Those of other users
// require contract.ScopeRevoke. It revokes in batches and returns their count when all are done. A failure after the
// first batch is reported by errPartlyRevoked. If f names only a user, it acts as RevokeUserSessions, which also ends
// the user's site keys and setup link.
func (s *RevocationService) RevokeSessions(
	ctx context.Context, c contract.Call, f session.Filter,
) (session.RevokeResult, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	c.Consistency, c.MinIndex = contract.Linearizable, ""
	p, err := authenticateWithFilter(ctx, s.authorizer, c, &f)
	if err == nil {
		err = p.RequireForUser(f.User, contract.ScopeRevokeOwn, contract.ScopeRevoke)
	}
	if err != nil {
		return session.RevokeResult{}, err
	}
	if err := s.authorizer.TouchRevoker(ctx, p); err != nil {
		return session.RevokeResult{}, err
	}
	if f.User != "" && f == (session.Filter{User: f.User}) {
		return s.revokeInOneEntry(ctx, &fsmpb.RevokeUserSessions{User: f.User, Caller: p.CallerOrOwner(contract.ScopeRevoke)})
	}
	return s.revokeSelected(ctx, p, s.core.ResponseMetaForRead(c, p.ReadPoint()), fsm.Selection{Filter: f})
}

// authorizeRevoker authenticates a caller that may revoke at least its own sessions.
func (s *RevocationService) authorizeRevoker(ctx context.Context, c contract.Call) (*access.Principal, error) {
	c.Consistency, c.MinIndex = contract.Linearizable, ""
	p, err := s.authorizer.Authenticate(ctx, c)
	if err != nil {
		return nil, err
	}
	if err := p.Require(contract.ScopeRevokeOwn); err != nil {
		return nil, err
	}
	return p, s.authorizer.TouchRevoker(ctx, p)
}

// RevokeSession revokes a session by id. It is for the session's user and callers with contract.ScopeRevoke; for others
// the session does not exist (CodeNotFound).
func (s *RevocationService) RevokeSession(
	ctx context.Context, c contract.Call, id session.ID,
) (session.ResponseMeta, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	p, err := s.authorizeRevoker(ctx, c)
	if err != nil {
		return session.ResponseMeta{}, err
	}
	if r, found := s.fsm.SessionByID(id); p.Session().Confined && (!found || !p.Reaches(r)) {
		return session.ResponseMeta{}, contract.ErrNoSuchSession()
	}
	return s.core.Write(ctx, &fsmpb.Command{Kind: &fsmpb.Command_RevokeSession{RevokeSession: &fsmpb.RevokeSession{
		Id: id[:], Caller: p.CallerOrOwner(contract.ScopeRevoke),
	}}})
}

// RevokeUserSessions revokes all non-permanent or all permanent sessions of a user in one log entry, or the sessions in
// which.Numbers. Site keys are among both kinds. It returns their count. It is for that user and callers with
// contract.ScopeRevoke.
func (s *RevocationService) RevokeUserSessions(
	ctx context.Context, c contract.Call, user string, which session.UserSessionFilter,
) (session.RevokeResult, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	name, err := username.FoldOwner(user)
	if err != nil {
		return session.RevokeResult{}, err
	}
	p, err := s.authorizeRevoker(ctx, c)
	if err != nil {
		return session.RevokeResult{}, err
	}
	if which.Numbers != nil {
		return s.revokeByNumbers(ctx, p, name, which)
	}
	if p.Session().Confined {
		return s.revokeWithinPolicy(ctx, p, name, which)
	}
	if s.isUserWithoutRecord(p, name) {
		return session.RevokeResult{ResponseMeta: s.core.ResponseMetaForWrite(p.ReadPoint().Index)}, nil
	}
	revoke := &fsmpb.RevokeUserSessions{
		User:      name,
		Caller:    p.CallerOrOwner(contract.ScopeRevoke),
		Permanent: which.Permanent,
	}
	if which.ExceptCurrent {
		if revoke.ExceptId, err = s.currentSessionID(ctx, p, name); err != nil {
			return session.RevokeResult{}, err
		}
	}
	return s.revokeInOneEntry(ctx, revoke)
}

func (s *RevocationService) revokeInOneEntry(
	ctx context.Context, revoke *fsmpb.RevokeUserSessions,
) (session.RevokeResult, error) {
	command := &fsmpb.Command{Kind: &fsmpb.Command_RevokeUserSessions{RevokeUserSessions: revoke}}
	result, index, err := s.core.Submit(ctx, command)
	if err != nil {
		return session.RevokeResult{}, err
	}
	return session.RevokeResult{Count: int(result.GetCount()), ResponseMeta: s.core.ResponseMetaForWrite(index)}, nil
}

// revokeByNumbers revokes a user's sessions by number, permanent or not.
func (s *RevocationService) revokeByNumbers(
	ctx context.Context, p *access.Principal, user string, which session.UserSessionFilter,
) (session.RevokeResult, error) {
	named, err := contract.SessionNumberSet(which)
	if err != nil {
		return session.RevokeResult{}, err
	}
	if err := p.RequireForUser(user, contract.ScopeRevokeOwn, contract.ScopeRevoke); err != nil {
		return session.RevokeResult{}, err
	}
	isNamed := func(_ session.ID, number uint64) bool { return named[number] }
	return s.revokeSelected(ctx, p, s.core.ResponseMetaForWrite(p.ReadPoint().Index),
		fsm.Selection{Filter: session.Filter{User: user, Policy: p.OnlyPolicy()}, Match: isNamed},
		fsm.Selection{Filter: session.Filter{User: user, Policy: p.OnlyPolicy(), Permanent: true}, Match: isNamed})
}

// revokeWithinPolicy is RevokeUserSessions for a confined key.
func (s *RevocationService) revokeWithinPolicy(
	ctx context.Context, p *access.Principal, user string, which session.UserSessionFilter,
) (session.RevokeResult, error) {
	if err := p.RequireForUser(user, contract.ScopeRevokeOwn, contract.ScopeRevoke); err != nil {
		return session.RevokeResult{}, err
	}
	selection := fsm.Selection{Filter: session.Filter{User: user, Policy: p.OnlyPolicy(), Permanent: which.Permanent}}
	if which.ExceptCurrent { // the caller would also end with its parent
		selection.Match = func(id session.ID, _ uint64) bool { return id != p.Session().ID && id != p.Session().Parent }
	}
	return s.revokeSelected(ctx, p, s.core.ResponseMetaForWrite(p.ReadPoint().Index), selection)
}

// currentSessionID returns the session that "except=current" refers to: the caller's own, or the one that it presents.
func (s *RevocationService) currentSessionID(ctx context.Context, p *access.Principal, user string) ([]byte, error) {
	current, err := s.authorizer.TargetSession(ctx, p)
	if err != nil {
		return nil, err
	}
	if current.ID.IsZero() || current.User != user {
		return nil, errExemptSessionOfOtherUser()
	}
	if !current.Parent.IsZero() {
		return nil, session.Invalid("except", "a delegated session would end with its parent; use the user's own session")
	}
	return slices.Clone(current.ID[:]), nil
}

// isUserWithoutRecord reports whether the caller authenticated by password as the user name, and that user has no
// account in the cluster and therefore no session.
func (s *RevocationService) isUserWithoutRecord(p *access.Principal, name string) bool {
	if !p.ByPassword() || p.Session().User != name {
		return false
	}
	_, known := s.fsm.User(name)
	return !known
}

// errExemptSessionOfOtherUser rejects a request to revoke all of a user's sessions except the current one, if the
// current one belongs to another user.
func errExemptSessionOfOtherUser() *session.Error {
	return session.Invalid("except", "the current session is not one of this user's")
}
