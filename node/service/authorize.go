package service

import (
	"context"
	"net/netip"
	"slices"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/internal/core"
	"github.com/hydrastore/hydrastore/session"
)

// principal is a caller as authenticated at one log position. Its commands carry its identity, so that the state
// machine authorizes it again when it applies them.
type principal struct {
	call       contract.Call
	point      core.ReadPoint
	record     fsm.SessionRecord // the caller's session; zero for the operator; only user and roles if verified is set
	hash       session.KeyHash
	superseded keysSupersededAtArrival // as of the request's arrival
	// verified is set if the caller authenticated with a password, and nil if it used a key.
	verified *fsmpb.VerifiedUser
}

// authenticate reads at the consistency of c and finds the caller's session.
func (s *Service) authenticate(ctx context.Context, c contract.Call) (*principal, error) {
	if c.Credentials != nil {
		return s.authenticateByPassword(ctx, c)
	}
	if !c.Operator && c.Key.IsZero() {
		return nil, errKeyMissing()
	}
	superseded := s.checkSupersededKeys(ctx, c)
	point, err := s.core.AwaitReadConsistency(ctx, c)
	if err != nil {
		return nil, contract.AsError("read", err)
	}
	p := &principal{call: c, point: point, superseded: superseded}
	if c.Operator {
		return p, nil
	}
	p.hash = c.Key.Hash()
	record, ok, err := s.resolveKey(ctx, c, callerKey, superseded.caller)
	if err != nil {
		return nil, err
	}
	if !ok {
		return nil, session.ErrUnauthenticated()
	}
	p.record, p.superseded.caller = record, false // the key is valid, even if it looked superseded by this node's clock
	return p, nil
}

// authenticateAs authenticates the caller with a linearizable read, requires a scope and touches its session.
func (s *Service) authenticateAs(ctx context.Context, c contract.Call, needed contract.Scope) (*principal, error) {
	c.Consistency, c.MinIndex = contract.Linearizable, ""
	return s.authorizeRead(ctx, c, needed)
}

// authorizeRead is authenticateAs at the consistency of c, for read-only requests. A local read touches nothing.
func (s *Service) authorizeRead(ctx context.Context, c contract.Call, needed contract.Scope) (*principal, error) {
	p, err := s.authenticate(ctx, c)
	if err != nil {
		return nil, err
	}
	if err := p.require(needed); err != nil {
		return nil, err
	}
	if err := s.touchCallerUnlessLocalRead(ctx, p); err != nil {
		return nil, err
	}
	return p, nil
}

// Authorize returns the error that a request which needs the scope would get now, or nil. A page calls it before it
// shows a form, so that a user learns of a missing role or an old login before typing.
func (s *Service) Authorize(ctx context.Context, c contract.Call, needed contract.Scope) error {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	_, err := s.authorizeRead(ctx, c, needed)
	return err
}

// authorizeWrite is authenticateAs for a request that consists of one command. The state machine authorizes the caller
// at the entry's time and touches its session, so a caller known to this node needs no read index. It falls back to a
// read if the caller is unknown or lacks the scope here (it may just have changed on another node), or if its address
// differs from the login address.
func (s *Service) authorizeWrite(ctx context.Context, c contract.Call, needed contract.Scope) (*principal, error) {
	if c.Operator {
		return &principal{call: c}, nil
	}
	if record, ok := s.sessionByKey(c.Key); ok && isValidAt(c, record) && !isAddressMismatch(record, c.Address) {
		if p := (&principal{
			call: c, record: record, hash: c.Key.Hash(), superseded: s.checkSupersededKeys(ctx, c),
		}); p.has(needed) {
			return p, nil
		}
	}
	return s.authenticateAs(ctx, c, needed)
}

// has reports whether the caller has a scope. The operator has all. Any other caller has those that its roles, its
// key's audience and the listener all allow. Every authorization in this package comes down to this method.
func (p *principal) has(needed contract.Scope) bool {
	granted := contract.ScopesOfRoles(p.record.Roles) & contract.ScopesOfAudience(p.call.Audience)
	if p.record.IsSiteSession() { // the account is managed at the login host
		granted &= contract.ScopeSession
	}
	if p.call.NoAdminScopes {
		granted &^= contract.AdminScopes
	}
	return p.call.Operator || granted.Has(needed)
}

// require returns CodeForbidden unless the caller has a scope, and CodeReauthenticate if the scope is sensitive and a
// browser's login is not recent.
func (p *principal) require(needed contract.Scope) error {
	switch {
	case p.has(needed):
		isCookie := p.call.Audience.IsBrowser() && p.verified == nil && !p.call.Operator
		if isCookie && needed&contract.SensitiveScopes != 0 &&
			milliseconds(p.point.TimeMS-p.record.AuthMS) > contract.RecentLogin {
			return contract.ErrReauthenticationRequired()
		}
		return nil
	case !contract.ScopesOfRoles(p.record.Roles).Has(needed):
		return errNeedsRole(needed.Roles()[0])
	case p.call.NoAdminScopes && contract.ScopesOfAudience(p.call.Audience).Has(needed):
		return errAdminListenerOnly()
	}
	return contract.ErrOutsideAudience()
}

// requireForUser is require with the scope own if user is the caller's, and otherwise with the scope others.
func (p *principal) requireForUser(user string, own, others contract.Scope) error {
	if user != "" && user == p.record.User {
		return p.require(own)
	}
	if !contract.ScopesOfRoles(p.record.Roles).Has(others) && !p.call.Operator {
		return contract.ErrListOthersForbidden()
	}
	return p.require(others)
}

// reaches reports whether the caller may see a session of its own user: a confined key reaches only its own policy.
func (p *principal) reaches(r fsm.SessionRecord) bool {
	return !p.record.Confined || r.Policy == p.record.Policy
}

// isService reports whether the caller has role service. Role admin does not imply it.
func (p *principal) isService() bool { return slices.Contains(p.record.Roles, session.RoleService) }

// callCountsAsSessionUse reports whether the call counts as a use of the caller's session, extending its idle timeout.
// Local and min_index reads do not.
func (p *principal) callCountsAsSessionUse() bool {
	return p.call.Consistency == contract.Linearizable && p.call.MinIndex == ""
}

// toCallerProto returns the caller's identity for a command, with the roles that grant the scope that it needs.
func (p *principal) toCallerProto(needed contract.Scope) *fsmpb.Caller {
	if p.call.Operator {
		return &fsmpb.Caller{System: true}
	}
	c := &fsmpb.Caller{Address: addressBytes(p.call.Address), AnyOf: fsm.RolesWithScope(needed), Verified: p.verified}
	if p.verified == nil {
		c.KeyHash, c.Validated = p.hash[:], !p.superseded.caller
	}
	return c
}

// toCallerOrOwnerProto is toCallerProto for a command that needs the scope only to act on another user.
func (p *principal) toCallerOrOwnerProto(needed contract.Scope) *fsmpb.Caller {
	c := p.toCallerProto(needed)
	c.OrOwner = !c.System
	if !p.has(needed) {
		c.AnyOf = nil // the state machine knows the roles, but not the listener
	}
	return c
}

// targetSession is the session that a call acts on: the caller's own, or the one that a service presents.
type targetSession struct {
	principal *principal
	record    *fsm.SessionRecord // read-only: it may alias the principal's
	presented session.PresentedKey
	byService bool
}

// resolveTargetSession finds the session that the call acts on. If a service presents a user's key, it also touches the
// service's own session, unless the read is local.
func (s *Service) resolveTargetSession(ctx context.Context, c contract.Call) (*targetSession, error) {
	p, err := s.authenticate(ctx, c)
	if err != nil {
		return nil, err
	}
	if c.Subject == nil {
		if p.verified != nil {
			return nil, session.Invalid("Credentials", "do not create a session; log in first")
		}
		if c.Operator {
			return nil, session.Invalid("Hydrastore-Session", "the operator has no session; present a user's key")
		}
		own := session.PresentedKey{Key: c.Key, Address: c.Address, UserAgent: c.UserAgent}
		return &targetSession{principal: p, record: &p.record, presented: own}, nil
	}
	if !p.has(contract.ScopeActForUsers) {
		return nil, errCheckOtherKeyForbidden()
	}
	record, ok, err := s.resolveKey(ctx, c, subjectKey, p.superseded.subject)
	if err != nil {
		return nil, err
	}
	if !ok {
		return nil, errPresentedKeyInvalid()
	}
	if p.callCountsAsSessionUse() {
		if err := s.touchCallerSession(ctx, p); err != nil {
			return nil, err
		}
	}
	return &targetSession{principal: p, record: &record, presented: *c.Subject, byService: true}, nil
}

// mayReadSealedAttributes reports whether the caller may read sealed attributes. Only the session's bearer and services
// may.
func (t *targetSession) mayReadSealedAttributes() bool {
	return !t.byService || t.principal.isService()
}

// serviceCallerProto returns the identity of the service that presents a user's key, or nil if the caller acts on its
// own session.
func (t *targetSession) serviceCallerProto() *fsmpb.Caller {
	if !t.byService {
		return nil
	}
	return t.principal.toCallerProto(contract.ScopeActForUsers)
}

// addressBytes returns the log form of an address: 16 bytes, or nil for an invalid or unspecified one.
func addressBytes(a netip.Addr) []byte {
	if !a.IsValid() || a.Unmap().IsUnspecified() {
		return nil
	}
	b := a.As16()
	return b[:]
}

func addressFromBytes(b []byte) netip.Addr {
	a, _ := netip.AddrFromSlice(b)
	return a.Unmap()
}
