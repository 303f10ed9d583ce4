package fsm

import (
	"cmp"
	"slices"
	"time"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// LoginPolicySettings are the policy settings that a node needs to propose a login. The command repeats them, and Apply
// rejects it if the policy has changed since, so stale values are harmless.
type LoginPolicySettings struct {
	Policy          string // its name
	KeyFormat       session.KeyFormat
	Attributes      session.AttributesLocation
	AttributesWrite session.AttributesWriter // for node-local attributes
}

// LoginPolicySettings returns the parameters for a user's login under the named policy; "" = the user's first policy.
func (m *Machine) LoginPolicySettings(user, policy string) LoginPolicySettings {
	return withReadLock(m, func(s *state) LoginPolicySettings {
		if _, p := s.findLoginPolicy(s.users.find(user), policy); p != nil {
			return loginPolicySettingsOf(p.Policy)
		}
		return loginPolicySettingsOf(contract.DefaultPolicy())
	})
}

// findLoginPolicy returns the named policy, or nil. "" names the user's first policy, or else the default one. user may
// be 0.
func (s *state) findLoginPolicy(user userSlot, name string) (uint8, *policy) {
	if userPolicies := s.users.policiesOf(user); name == "" && len(userPolicies) > 0 {
		return userPolicies[0], s.policies.at(userPolicies[0])
	}
	return s.policies.find(cmp.Or(name, session.DefaultPolicyName))
}

func loginPolicySettingsOf(p session.Policy) LoginPolicySettings {
	return LoginPolicySettings{
		Policy: p.Name, KeyFormat: p.KeyFormat, Attributes: p.Attributes, AttributesWrite: p.AttributesWrite,
	}
}

// choosePolicy selects the session's policy. Users choose among their own policies, and admins among all. For a trusted
// login, see mayActUnderPolicy.
func (s *state) choosePolicy(c *fsmpb.CreateSession, requester caller, l *loginRequest) *session.Error {
	index, p := s.findLoginPolicy(l.user, c.Policy)
	if p == nil {
		return contract.ErrLoginPolicyUnknown()
	}
	l.policy = index
	name, userPolicies := p.Name, s.users.policiesOf(l.user)
	switch {
	case c.External.GetGrantsPolicy():
	case c.Trusted:
		if !s.mayActUnderPolicy(requester, l.policy) {
			return errTrustedLoginPolicyForbidden(name, c.Policy != "")
		}
		return s.checkTrustedLogin(c, requester, l)
	case requester.isAdmin():
	case !s.policies.listAllows(userPolicies, l.policy),
		// A protocol's policy is open to all, so it must not replace the rules of the default policy at a site.
		len(userPolicies) == 0 && c.Audience != "" && name != session.DefaultPolicyName:
		return contract.ErrLoginPolicyForbidden()
	}
	return nil
}

// checkLoginPolicyUnchanged rejects a login that was prepared with stale LoginPolicySettings. The node retries it, so
// the client sees no error.
func (s *state) checkLoginPolicyUnchanged(c *fsmpb.CreateSession, l *loginRequest) *session.Error {
	p := s.policies.at(l.policy)
	local := p.Attributes == session.AttributesLocal
	switch {
	case keyFormats.decode(c.KeyFormat) != p.KeyFormat:
		return errStaleState(OutdatedPolicy)
	case c.AttributesLocal != local:
		return errStaleState(OutdatedPolicy)
	case local && slices.ContainsFunc(c.Attributes, func(a *fsmpb.Attribute) bool { return !isReservedAttribute(a.Name) }):
		return session.Invalid("attributes", "are node-local under this policy, so the log must not carry them")
	}
	return nil
}

// applyLoginOptions validates the requested permanence, idle timeout and address binding.
func (s *state) applyLoginOptions(
	c *fsmpb.CreateSession, requester caller, l *loginRequest,
) *session.Error {
	p := s.policies.at(l.policy)
	switch {
	case p.BindAddress == session.BindStrict && len(c.Address) == 0, c.BindAddress && l.address == ([16]byte{}):
		return errAddressRequired()
	case !p.HasTimeout():
		return session.Invalid("policy", "has no timeout, so it is only for sessions on the Redis port")
	case c.Permanent && c.IdleMs != nil:
		return session.Invalid("idle_timeout_s", "is not allowed for a permanent session")
	case c.Permanent && !p.PermanentAllowed:
		return errPermanentSessionForbidden()
	case c.Permanent:
		l.flags |= sessionPermanent
	}
	if c.BindAddress {
		l.flags |= sessionAddressBound
	}
	if c.IdleMs == nil {
		return nil
	}
	if err := checkIdleOverride("idle_timeout_s", *c.IdleMs); err != nil {
		return err
	}
	idle := time.Duration(*c.IdleMs) * time.Millisecond
	if !requester.maySetIdleTimeout(idle, &p.Policy) {
		return errIdleTimeoutForbidden()
	}
	l.flags |= sessionIdleOverride
	l.optional = optionalFields{idleMS: *c.IdleMs, windowMS: p.SessionTouchWindow(idle).Milliseconds()}
	return nil
}

// maySetIdleTimeout reports whether the caller may set this per-session idle timeout.
func (c caller) maySetIdleTimeout(idle time.Duration, p *session.Policy) bool {
	isWithinPolicy := p.IdleTimeout == 0 || (idle != 0 && idle <= p.IdleTimeout)
	return isWithinPolicy || p.LongerIdleAllowed || c.mayActForOthers()
}

// errPermanentSessionForbidden rejects a permanent session that the policy does not allow.
func errPermanentSessionForbidden() *session.Error {
	return &session.Error{
		Code:    session.CodeForbidden,
		Field:   "permanent",
		Message: "the policy does not allow permanent sessions; an admin can change that with allow_permanent",
	}
}

// errTrustedLoginPolicyForbidden does not advise more rights for a service that has only omitted its policy.
func errTrustedLoginPolicyForbidden(policy string, wasNamed bool) *session.Error {
	if wasNamed {
		return contract.ErrServicePolicyForbidden(policy)
	}
	return &session.Error{Code: session.CodeForbidden, Field: "policy",
		Message: "this service may not act under the user's policy " + policy + ": name one of its own in the login"}
}

// errIdleTimeoutForbidden rejects an idle timeout longer than the policy's.
func errIdleTimeoutForbidden() *session.Error {
	return &session.Error{
		Code:  session.CodeForbidden,
		Field: "idle_timeout_s",
		Message: "only services and admins may request a longer idle timeout than the policy's; an admin can change that " +
			"with allow_longer_idle",
	}
}

// errAddressRequired rejects a login without a client address under a policy that binds sessions to it.
func errAddressRequired() *session.Error {
	return session.Invalid("client_ip", "is required: the policy binds sessions to the address of their client")
}
