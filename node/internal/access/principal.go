package access

import (
	"slices"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/internal/core"
	"github.com/hydrastore/hydrastore/session"
)

// Principal is a caller as authenticated at one log position. Its commands carry its identity, so that the state
// machine authorizes it again when it applies them.
type Principal struct {
	call       contract.Call
	point      core.ReadPoint
	record     fsm.SessionRecord // the caller's session; zero for the operator; only user and roles if verified is set
	hash       session.KeyHash
	superseded Superseded // as of the request's arrival
	// verified is set if the caller authenticated with a password, and nil if it used a key.
	verified *fsmpb.VerifiedUser
}

// Has reports whether the caller has a scope. The operator has all. Any other caller has those that its roles, its
// key's audience and the listener all allow. Every authorization of a node comes down to this method.
func (p *Principal) Has(needed contract.Scope) bool {
	return p.call.Operator || Scopes(&p.call, &p.record).Has(needed)
}

// Require returns CodeForbidden unless the caller has a scope, and CodeReauthenticate if the scope is sensitive and the
// login is not recent.
func (p *Principal) Require(needed contract.Scope) error {
	switch {
	case p.Has(needed):
		return p.requireRecentLogin(needed)
	case !contract.ScopesOfRoles(p.record.Roles).Has(needed):
		return errNeedsRole(needed.Roles()[0])
	case p.call.NoAdminScopes && contract.ScopesOfAudience(p.call.Audience).Has(needed):
		return errAdminListenerOnly()
	}
	return contract.ErrOutsideAudience()
}

// requireRecentLogin limits what a stolen key can change. Permanent keys are for programs, which cannot log in again.
func (p *Principal) requireRecentLogin(needed contract.Scope) error {
	isRecent := core.Milliseconds(p.point.TimeMS-p.record.AuthMS) <= contract.RecentLogin
	switch {
	case isRecent, p.verified != nil, p.call.Operator:
	case p.call.Audience.IsBrowser() && needed&contract.SensitiveScopes != 0:
		return contract.ErrReauthenticationRequired()
	case needed.Has(contract.ScopeAdmin) && !p.record.Permanent:
		return contract.ErrRecentLoginRequired()
	}
	return nil
}

// RequireRecentLoginToAssert rejects a trusted login by an admin whose own login is not recent, because the user's
// session would count as recent. Services, permanent keys and the operator are exempt. For a delegated session it
// checks the parent; otherwise an admin could delegate role service.
func (a *Authorizer) RequireRecentLoginToAssert(p *Principal) error {
	login := p.record
	if !login.Parent.IsZero() {
		login, _ = a.fsm.SessionByID(login.Parent) // a missing parent is not recent
	}
	isExempt := p.call.Operator || login.Permanent || slices.Contains(login.Roles, session.RoleService)
	if isExempt || core.Milliseconds(a.core.NowMS()-p.record.AuthMS) <= contract.RecentLogin {
		return nil
	}
	return contract.ErrRecentLoginRequired()
}

// RequireRecentLoginToReassert is RequireRecentLoginToAssert for a trusted reauthentication of t.
func (a *Authorizer) RequireRecentLoginToReassert(t *Target) error {
	return a.RequireRecentLoginToAssert(t.caller)
}

// RequireForUser is Require with the scope own if user is the caller's, and otherwise with the scope others.
func (p *Principal) RequireForUser(user string, own, others contract.Scope) error {
	if user != "" && user == p.record.User {
		return p.Require(own)
	}
	if !contract.ScopesOfRoles(p.record.Roles).Has(others) && !p.call.Operator {
		return contract.ErrListOthersForbidden()
	}
	return p.Require(others)
}

// Reaches reports whether the caller may see a session of its own user: a confined key reaches only its own policy.
func (p *Principal) Reaches(r fsm.SessionRecord) bool {
	return !p.record.Confined || r.Policy == p.record.Policy
}

// OnlyPolicy is Reaches as a session.Filter.Policy: the policy of a confined caller, and otherwise "".
func (p *Principal) OnlyPolicy() string {
	if p.record.Confined {
		return p.record.Policy
	}
	return ""
}

// isService reports whether the caller has role service. Role admin does not imply it.
func (p *Principal) isService() bool { return slices.Contains(p.record.Roles, session.RoleService) }

// CountsAsUse reports whether the call counts as a use of the caller's session, extending its idle timeout. Local and
// min_index reads do not.
func (p *Principal) CountsAsUse() bool {
	return p.call.Consistency == contract.Linearizable && p.call.MinIndex == ""
}

// Caller returns the caller's identity for a command, with the roles that grant the scope that it needs.
func (p *Principal) Caller(needed contract.Scope) *fsmpb.Caller {
	if p.call.Operator {
		return &fsmpb.Caller{System: true}
	}
	c := &fsmpb.Caller{Address: core.EncodeAddress(p.call.Address), AnyOf: fsm.RolesWithScope(needed),
		Verified: p.verified}
	if p.verified == nil {
		c.KeyHash, c.Validated = p.hash[:], !p.superseded.caller
	}
	return c
}

// CallerOrOwner is Caller for a command that needs the scope only to act on another user.
func (p *Principal) CallerOrOwner(needed contract.Scope) *fsmpb.Caller {
	c := p.Caller(needed)
	c.OrOwner = !c.System
	if !p.Has(needed) {
		c.AnyOf = nil // the state machine knows the roles, but not the listener
	}
	return c
}

// Session returns the caller's session, which must not be modified. It is zero for the operator, and has only the user
// and the roles if ByPassword holds.
func (p *Principal) Session() *fsm.SessionRecord { return &p.record }

// KeyHash returns the hash of the caller's key, or zero if the caller has none.
func (p *Principal) KeyHash() session.KeyHash { return p.hash }

// ReadPoint returns the log position at which the caller was authenticated. It is zero if AuthorizeWrite needed no
// read.
func (p *Principal) ReadPoint() core.ReadPoint { return p.point }

// IsOperator reports whether the call arrived at the operator socket.
func (p *Principal) IsOperator() bool { return p.call.Operator }

// ByPassword reports whether the caller authenticated with credentials instead of a key.
func (p *Principal) ByPassword() bool { return p.verified != nil }

// Scopes returns the scopes of the session r as the caller's own in c: those that its roles, the audience and the
// listener all allow.
func Scopes(c *contract.Call, r *fsm.SessionRecord) contract.Scope {
	granted := contract.ScopesOfRoles(r.Roles) & contract.ScopesOfAudience(c.Audience)
	if r.IsSiteSession() { // the account is managed at the login host
		granted &= contract.ScopeSession
	}
	if c.NoAdminScopes {
		granted &^= contract.AdminScopes
	}
	return granted
}
