package fsm

import (
	"cmp"
	"errors"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// emitLoginEvent emits the event for the outcome of a CreateSession.
func (s *state) emitLoginEvent(c *fsmpb.CreateSession, repeated bool, err *session.Error) {
	if s.events == nil {
		return
	}
	e := Event{Kind: EventLogin, Address: parseAddress(c.Address), Method: "password"}
	if check.UserName("user", c.User) == nil && len(c.Policy) <= session.MaxPolicyNameBytes {
		e.User, e.Policy = c.User, c.Policy
	}
	switch {
	case c.Trusted:
		e.Method = "trusted"
	case c.External.GetProvider() != nil:
		e.Method = "oidc"
	case c.External != nil:
		e.Method = "directory"
	}
	if err != nil && errors.As(err.Err, new(StaleStateError)) { // the node retries
		return
	}
	if err != nil {
		e.Kind = EventLoginFailed
		e.Reason, e.Field = string(err.Code), err.Field
		if slot := s.users.find(c.User); c.Trusted && e.Field == "user" && slot != 0 && s.users.at(slot).isDisabled() {
			e.Reason, e.Field = loginFailures[fsmpb.LoginFailed_REASON_DISABLED], ""
		}
		s.events.add(e)
		return
	}
	e.Label = c.Label
	if repeated {
		e.Kind = EventLoginRepeated
	}
	made := s.sessions.at(s.resultSlot)
	e.Session, e.Number = made.id, made.number
	e.Permanent, e.SecondFactor = made.isPermanent(), made.hasSecondFactor()
	e.Policy, e.UserAgent = s.policies.at(made.policy).Name, string(s.arena.Get(made.userAgent))
	if !c.Trusted {
		s.events.actor = Actor{User: e.User, Session: e.Session, Address: e.Address}
	}
	s.events.add(e)
}

// loginFailed reports a login that failed before a CreateSession was proposed.
func (s *state) loginFailed(c *fsmpb.LoginFailed) *session.Error {
	reason, known := loginFailures[c.Reason]
	isSummary := c.Reason == fsmpb.LoginFailed_REASON_UNREPORTED
	err := cmp.Or(
		check.That("reason", known, "is unknown"),
		check.Address("address", c.Address),
		check.LenRange("user", c.User, 0, session.MaxUserNameBytes),
		check.LenRange("subject", c.Subject, 0, contract.MaxIdentityBytes),
		check.That("count", (c.Count != 0) == isSummary, "must be set exactly for unreported failures"),
	)
	if err != nil {
		return err
	}
	e := Event{
		Kind: EventLoginFailed, User: c.User, Address: parseAddress(c.Address), Method: "password",
		Reason: reason, Count: c.Count,
	}
	if c.Subject != "" {
		e.Method, e.Subject = "oidc", c.Subject
	}
	s.events.add(e)
	return nil
}

var loginFailures = map[fsmpb.LoginFailed_Reason]string{
	fsmpb.LoginFailed_REASON_UNKNOWN_USER:  "unknown_user",
	fsmpb.LoginFailed_REASON_NO_PASSWORD:   "no_password",
	fsmpb.LoginFailed_REASON_DIRECTORY:     "directory",
	fsmpb.LoginFailed_REASON_PASSWORD:      "wrong_password",
	fsmpb.LoginFailed_REASON_DISABLED:      "user_disabled",
	fsmpb.LoginFailed_REASON_UNREPORTED:    "unreported",
	fsmpb.LoginFailed_REASON_THROTTLED:     "throttled",
	fsmpb.LoginFailed_REASON_CHALLENGE:     "challenge",
	fsmpb.LoginFailed_REASON_NO_VERIFIER:   "no_md5_login",
	fsmpb.LoginFailed_REASON_SECOND_FACTOR: "wrong_second_factor",

	fsmpb.LoginFailed_REASON_NOT_ALLOWED:     "not_allowed",
	fsmpb.LoginFailed_REASON_INVALID_CLAIMS:  "invalid_claims",
	fsmpb.LoginFailed_REASON_GROUP_OVERAGE:   "group_overage",
	fsmpb.LoginFailed_REASON_NO_AUTH_TIME:    "no_auth_time",
	fsmpb.LoginFailed_REASON_NO_CONSOLE_ROLE: "no_console_role",
}

// IsKnownUser reports whether a name has an account, a session or second factors, or has recently logged in through a
// directory. The audit log records no other name of a failed login, because it may be a misplaced password.
func (m *Machine) IsKnownUser(name string) bool {
	return withReadLock(m, func(s *state) bool { return s.users.find(name) != 0 || s.seenUsers.Has(name) })
}
