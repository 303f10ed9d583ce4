package fsm

import (
	"slices"
	"strings"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/username"
	"github.com/hydrastore/hydrastore/session"
)

// checkTrustedLogin checks the site and the second factor rules of a trusted login whose policy has been chosen.
func (s *state) checkTrustedLogin(c *fsmpb.CreateSession, by caller, l *loginRequest) *session.Error {
	if c.Audience != "" && !s.mayLogInAt(by, session.Audience(c.Audience)) {
		return errServiceSiteForbidden()
	}
	if username.IsAnonymousOwner(c.User) { // the session authenticates no user
		return nil
	}
	return s.checkSecondFactorExemption(l.user, l.policy)
}

// mayLogInAt reports whether the caller may perform a trusted login for a browser: an admin anywhere, a service at the
// sites that its account lists. A login host is a site like any other.
func (s *state) mayLogInAt(by caller, audience session.Audience) bool {
	if by.isAdmin() {
		return true
	}
	host, isSite := audience.Site()
	return isSite && slices.Contains(decodeSites(s.arena.Get(s.users.at(by.user).sites)), host)
}

// checkSecondFactorExemption rejects a trusted login or reauthentication if the session's policy, or one of the user's
// own, requires a second factor and does not exempt trusted logins. All of them count, as in a login with a password,
// or the service could choose the weakest. user may be 0.
func (s *state) checkSecondFactorExemption(user userSlot, policy uint8) *session.Error {
	if err := secondFactorRejection(s.policies.at(policy)); err != nil {
		return err
	}
	own := s.users.policiesOf(user)
	if len(own) == 0 {
		_, p := s.policies.find(session.DefaultPolicyName)
		return secondFactorRejection(p)
	}
	for _, index := range own {
		if err := secondFactorRejection(s.policies.at(index)); err != nil {
			return err
		}
	}
	return nil
}

// secondFactorRejection returns the error with which p rejects trusted logins, or nil. p may be nil.
func secondFactorRejection(p *policy) *session.Error {
	if p == nil || !p.SecondFactorRequired || p.TrustedLoginsExempt {
		return nil
	}
	return errTrustedLoginNeedsSecondFactor(p.Name)
}

// siteSeparator joins the hosts in a user's record. No host contains it.
const siteSeparator = ","

// encodeSites validates the sites of an account, and returns their stored form.
func encodeSites(hosts []string) ([]byte, *session.Error) {
	hosts, err := contract.NormalizeSites(hosts)
	return []byte(strings.Join(hosts, siteSeparator)), invalidValue("sites", err)
}

func decodeSites(encoded []byte) []string {
	if len(encoded) == 0 {
		return nil
	}
	return strings.Split(string(encoded), siteSeparator)
}

// errServiceSiteForbidden rejects a service's trusted login for a site that its account does not list.
func errServiceSiteForbidden() *session.Error {
	return &session.Error{Code: session.CodeForbidden, Field: "site",
		Message: "this service may not log users in at this site: add the host to the service's sites"}
}

// errTrustedLoginNeedsSecondFactor rejects a trusted login of a user whom a policy requires to use a second factor.
func errTrustedLoginNeedsSecondFactor(policy string) *session.Error {
	return &session.Error{Code: session.CodeForbidden, Field: "policy",
		Message: "the policy " + policy + " requires a second factor of this user: send the password and a code or, " +
			"if the service verifies a second factor itself, set exempt_trusted_logins in that policy"}
}

// errTrustedLoginOfPrivilegedUser rejects a service's trusted login for a user with a role other than user.
func errTrustedLoginOfPrivilegedUser() *session.Error {
	return &session.Error{
		Code:  session.CodeForbidden,
		Field: "user",
		Message: "a service cannot perform a trusted login for users with administrative or service roles: they need their " +
			"password",
	}
}
