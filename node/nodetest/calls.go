package nodetest

import (
	"context"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// Hook intercepts a call before the service executes it. If it returns an error, the call fails with it. It may block
// or panic.
type Hook func(ctx context.Context, method string, c contract.Call) error

// SetHook sets the hook for the methods in this file; nil = none.
func (s *Server) SetHook(h Hook) { s.hook.Store(&h) }

func (s *Server) before(ctx context.Context, method string, c contract.Call) error {
	if h := s.hook.Load(); h != nil && *h != nil {
		return (*h)(ctx, method, c)
	}
	return nil
}

// SetReady overrides the result of Ready; nil restores the service's own.
func (s *Server) SetReady(err error) { s.ready.Store(&err) }

// Ready implements Service.
func (s *Server) Ready(local bool) error {
	if err := s.ready.Load(); err != nil && *err != nil {
		return *err
	}
	return s.Services.Ready(local)
}

// Login implements Service.
func (s *Server) Login(ctx context.Context, c contract.Call, l session.Login) (r session.IssuedSession, err error) {
	if err = s.before(ctx, "Login", c); err == nil {
		r, err = s.Services.Login(ctx, c, l)
	}
	return r, err
}

// Check implements Service.
func (s *Server) Check(ctx context.Context, c contract.Call) (r session.CheckResult, err error) {
	if err = s.before(ctx, "Check", c); err == nil {
		r, err = s.Services.Check(ctx, c)
	}
	return r, err
}

// Peek implements Service.
func (s *Server) Peek(ctx context.Context, c contract.Call) (r session.CheckResult, err error) {
	if err = s.before(ctx, "Peek", c); err == nil {
		r, err = s.Services.Peek(ctx, c)
	}
	return r, err
}

// Touch implements Service.
func (s *Server) Touch(ctx context.Context, c contract.Call) (r session.CheckResult, err error) {
	if err = s.before(ctx, "Touch", c); err == nil {
		r, err = s.Services.Touch(ctx, c)
	}
	return r, err
}

// Rotate implements Service.
func (s *Server) Rotate(ctx context.Context, c contract.Call) (r session.IssuedSession, err error) {
	if err = s.before(ctx, "Rotate", c); err == nil {
		r, err = s.Services.Rotate(ctx, c)
	}
	return r, err
}

// Reauthenticate implements Service.
func (s *Server) Reauthenticate(
	ctx context.Context, c contract.Call, p session.ReauthCredentials,
) (r session.IssuedSession, err error) {
	if err = s.before(ctx, "Reauthenticate", c); err == nil {
		r, err = s.Services.Reauthenticate(ctx, c, p)
	}
	return r, err
}

// Delegate implements Service.
func (s *Server) Delegate(
	ctx context.Context, c contract.Call, d session.DelegationRequest,
) (r session.IssuedSession, err error) {
	if err = s.before(ctx, "Delegate", c); err == nil {
		r, err = s.Services.Delegate(ctx, c, d)
	}
	return r, err
}

// RevokeIdentity implements Service.
func (s *Server) RevokeIdentity(
	ctx context.Context, c contract.Call, e contract.ProviderLogout,
) (r session.RevokeResult, err error) {
	if err = s.before(ctx, "RevokeIdentity", c); err == nil {
		r, err = s.Services.RevokeIdentity(ctx, c, e)
	}
	return r, err
}

// PatchAttributes implements Service.
func (s *Server) PatchAttributes(
	ctx context.Context, c contract.Call, p session.AttributePatch, ifMatch *uint64,
) (r session.CheckResult, err error) {
	if err = s.before(ctx, "PatchAttributes", c); err == nil {
		r, err = s.Services.PatchAttributes(ctx, c, p, ifMatch)
	}
	return r, err
}

// Preferences implements Service.
func (s *Server) Preferences(ctx context.Context, c contract.Call) (r contract.Preferences, err error) {
	if err = s.before(ctx, "Preferences", c); err == nil {
		r, err = s.Services.Preferences(ctx, c)
	}
	return r, err
}

// PatchPreferences implements Service.
func (s *Server) PatchPreferences(
	ctx context.Context, c contract.Call, p session.AttributePatch,
) (r session.CheckResult, err error) {
	if err = s.before(ctx, "PatchPreferences", c); err == nil {
		r, err = s.Services.PatchPreferences(ctx, c, p)
	}
	return r, err
}

// Logout implements Service.
func (s *Server) Logout(ctx context.Context, c contract.Call) (r session.ResponseMeta, err error) {
	if err = s.before(ctx, "Logout", c); err == nil {
		r, err = s.Services.Logout(ctx, c)
	}
	return r, err
}

// RevokeUserSessions implements Service.
func (s *Server) RevokeUserSessions(
	ctx context.Context, c contract.Call, user string, which session.UserSessionFilter,
) (r session.RevokeResult, err error) {
	if err = s.before(ctx, "RevokeUserSessions", c); err == nil {
		r, err = s.Services.RevokeUserSessions(ctx, c, user, which)
	}
	return r, err
}

// BindDevice implements Service.
func (s *Server) BindDevice(
	ctx context.Context, c contract.Call, p contract.DeviceProof,
) (r session.IssuedSession, err error) {
	if err = s.before(ctx, "BindDevice", c); err == nil {
		r, err = s.Services.BindDevice(ctx, c, p)
	}
	return r, err
}

// RefreshDevice implements Service.
func (s *Server) RefreshDevice(
	ctx context.Context,
	c contract.Call,
	p contract.DeviceProof,
) (r contract.DeviceResponse, err error) {
	if err = s.before(ctx, "RefreshDevice", c); err == nil {
		r, err = s.Services.RefreshDevice(ctx, c, p)
	}
	return r, err
}

// IssueChallenge implements Service.
func (s *Server) IssueChallenge(ctx context.Context, c contract.Call) (r contract.Challenge, err error) {
	if err = s.before(ctx, "IssueChallenge", c); err == nil {
		r, err = s.Services.IssueChallenge(ctx, c)
	}
	return r, err
}

// Identify implements Service.
func (s *Server) Identify(ctx context.Context, c contract.Call) (r contract.IdentifyResult, err error) {
	if err = s.before(ctx, "Identify", c); err == nil {
		r, err = s.Services.Identify(ctx, c)
	}
	return r, err
}

// ClusterStatus implements Service.
func (s *Server) ClusterStatus(ctx context.Context, c contract.Call) (r session.ClusterStatus, err error) {
	if err = s.before(ctx, "ClusterStatus", c); err == nil {
		r, err = s.Services.ClusterStatus(ctx, c)
	}
	return r, err
}
