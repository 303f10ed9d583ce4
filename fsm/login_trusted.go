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

// errTrustedLoginOfPrivilegedUser rejects a service's trusted login for a user with a role other than user.
func errTrustedLoginOfPrivilegedUser() *session.Error {
	return &session.Error{
		Code:  session.CodeForbidden,
		Field: "user",
		Message: "a service cannot perform a trusted login for users with administrative or service roles: they need their " +
			"password",
	}
}
