package sessions

import (
	"context"
	"slices"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/username"
	"github.com/hydrastore/hydrastore/node/internal/access"
	"github.com/hydrastore/hydrastore/node/internal/core"
	"github.com/hydrastore/hydrastore/session"
)

// CheckService checks and touches sessions.
type CheckService struct {
	core       *core.Core
	fsm        *fsm.Machine
	authorizer *access.Authorizer
	responses  *responder
}

// Check validates the target session's key and returns the session with its roles and attributes. It counts as a use
// unless the read is local. Errors: CodeUnauthenticated (the caller's key is invalid), access.ErrPresentedKeyInvalid
// (the presented key is invalid), CodeReauthenticate (the last authentication is older than Call.MaxAuthAge). If the
// session fails Call.SecondFactor: CodeReauthenticate, or CodeForbidden if its user cannot present one.
func (s *CheckService) Check(ctx context.Context, c contract.Call) (session.CheckResult, error) {
	return s.check(ctx, c, true)
}

// Peek is Check without counting as a use of the target session.
func (s *CheckService) Peek(ctx context.Context, c contract.Call) (session.CheckResult, error) {
	return s.check(ctx, c, false)
}

func (s *CheckService) check(ctx context.Context, c contract.Call, touch bool) (session.CheckResult, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	t, err := s.authorizer.ResolveTarget(ctx, c)
	if err != nil {
		return session.CheckResult{}, err
	}
	if err := checkAuthAge(c, t, s.fsm); err != nil {
		return session.CheckResult{}, err
	}
	if c.SecondFactor {
		if err := s.requireSecondFactor(t.Session()); err != nil {
			return session.CheckResult{}, err
		}
	}
	if !touch && c.NoAttributes {
		r := *t.Session()
		r.Attributes, r.AttributesLocal = nil, false
		return s.responses.checkResult(r, s.core.ResponseMetaForRead(c, t.Caller().ReadPoint())), nil
	}
	if err := s.responses.turns.beforeRead(ctx, t); err != nil {
		return session.CheckResult{}, err
	}
	if !touch || !t.Caller().CountsAsUse() {
		meta := s.core.ResponseMetaForRead(c, t.Caller().ReadPoint())
		return s.responses.checkResultWithSealed(*t.Session(), meta, t.MayReadSealed())
	}
	return s.touch(ctx, t, false)
}

// checkAuthAge enforces Call.MaxAuthAge at the time of the read.
func checkAuthAge(c contract.Call, t *access.Target, m *fsm.Machine) error {
	now := max(t.Caller().ReadPoint().TimeMS, m.ClockMS())
	recent := !username.IsAnonymousOwner(t.Session().User) && core.Milliseconds(now-t.Session().AuthMS) <= c.MaxAuthAge
	if c.MaxAuthAge <= 0 || recent {
		return nil
	}
	return contract.ErrReauthenticationRequired()
}

// justAuthenticated is the age below which another login at an identity provider would only repeat the last one.
const justAuthenticated = time.Minute

// requireSecondFactor rejects a session without a second factor. It asks for a reauthentication only if that can help,
// so that no browser is sent in circles.
func (s *CheckService) requireSecondFactor(r *fsm.SessionRecord) error {
	switch {
	case r.SecondFactor:
		return nil
	case username.IsAnonymousOwner(r.User):
		return contract.ErrSessionLacksSecondFactor()
	case slices.Contains(r.Methods, session.MethodOIDC):
		if core.Milliseconds(s.core.NowMS()-r.AuthMS) < justAuthenticated {
			return contract.ErrSecondFactorForbidden("the identity provider did not report a second factor")
		}
	case s.fsm.SecondFactors(r.User) == nil:
		return contract.ErrSecondFactorForbidden("a second factor is required, and this user has none")
	}
	return contract.ErrSessionLacksSecondFactor()
}

// GetSession returns a session by id, without its sealed attributes. It is for the session's user and callers with
// contract.ScopeRead; others get contract.ErrNoSuchSession.
func (s *CheckService) GetSession(ctx context.Context, c contract.Call, id session.ID) (session.CheckResult, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	p, err := s.authorizer.AuthorizeRead(ctx, c, contract.ScopeAccount)
	if err != nil {
		return session.CheckResult{}, err
	}
	r, ok := s.fsm.SessionByID(id)
	mayRead := r.User == p.Session().User || p.Has(contract.ScopeRead)
	if !ok || !mayRead || !p.Reaches(r) {
		return session.CheckResult{}, contract.ErrNoSuchSession()
	}
	return s.responses.checkResult(r, s.core.ResponseMetaForRead(c, p.ReadPoint())), nil
}
