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
