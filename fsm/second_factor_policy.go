package fsm

import (
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/username"
	"github.com/hydrastore/hydrastore/session"
)

// findPolicyOfUser returns the first policy that matches, among a session's policy and its user's own, or nil. A rule
// about second factors considers all of them, or the client could choose the weakest. user may be 0.
func (s *state) findPolicyOfUser(user userSlot, sessionPolicy uint8, matches func(*policy) bool) *policy {
	if p := s.policies.at(sessionPolicy); matches(p) {
		return p
	}
	own := s.users.policiesOf(user)
	for _, index := range own {
		if p := s.policies.at(index); matches(p) {
			return p
		}
	}
	if len(own) > 0 {
		return nil
	}
	if _, p := s.policies.find(session.DefaultPolicyName); p != nil && matches(p) {
		return p
	}
	return nil
}

// lacksRequiredSecondFactor reports whether a session has no second factor, although its login would need one by now.
// Such a session stays valid, but gains no roles and creates no other sessions.
func (s *state) lacksRequiredSecondFactor(r *sessionRec) bool {
	switch {
	case r.hasSecondFactor():
		return false
	case r.methods&(methodPassword|methodDirectory) != 0:
		return s.findPolicyOfUser(r.user, r.policy, func(p *policy) bool { return p.SecondFactorRequired }) != nil
	case r.isFromProvider():
		return s.policies.at(r.policy).SecondFactorRequired // see checkProviderSecondFactor
	case r.methods&methodService != 0:
		isAnonymous := username.IsAnonymousOwner(string(s.users.name(r.user)))
		return !isAnonymous && s.checkSecondFactorExemption(r.user, r.policy) != nil
	}
	return false
}

// checkSecondFactorExemption rejects a trusted login or reauthentication if a policy requires a second factor and does
// not exempt trusted logins. user may be 0.
func (s *state) checkSecondFactorExemption(user userSlot, sessionPolicy uint8) *session.Error {
	rejects := func(p *policy) bool { return p.SecondFactorRequired && !p.TrustedLoginsExempt }
	if p := s.findPolicyOfUser(user, sessionPolicy, rejects); p != nil {
		return errTrustedLoginNeedsSecondFactor(p.Name)
	}
	return nil
}

// checkProviderSecondFactor rejects a login for which the identity provider reported no second factor, if its policy
// requires one. Only that policy counts, because the provider's configuration chooses it, and not the client.
func (s *state) checkProviderSecondFactor(c *fsmpb.CreateSession, l *loginRequest) *session.Error {
	if p := s.policies.at(l.policy); l.method == methodOIDC && p.SecondFactorRequired && !c.SecondFactor {
		return errProviderLoginNeedsSecondFactor(p.Name)
	}
	return nil
}

// errTrustedLoginNeedsSecondFactor rejects a trusted login of a user whom a policy requires to use a second factor.
func errTrustedLoginNeedsSecondFactor(policy string) *session.Error {
	return &session.Error{Code: session.CodeForbidden, Field: "policy",
		Message: "the policy " + policy + " requires a second factor of this user: send the password and a code or, " +
			"if the service verifies a second factor itself, set exempt_trusted_logins in that policy"}
}

func errProviderLoginNeedsSecondFactor(policy string) *session.Error {
	return contract.ErrSecondFactorForbidden(
		"the policy " + policy + " requires a second factor, and the identity provider did not report one")
}
