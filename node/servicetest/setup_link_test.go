package servicetest_test

import (
	"bytes"
	"errors"
	"testing"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/passwordpolicy"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

const chosenPassword = "a password that ada chose"

// logInWithLink returns the prompt that a login with the password and a setup link gets.
func (f factorFixture) logInWithLink(password string, link contract.SetupToken) (*contract.SecondFactorPrompt, error) {
	_, err := f.s.Login(f.Context(), f.from,
		session.Login{User: "ada", Password: password, SecondFactor: session.SecondFactorProof{SetupLink: link.Token}})
	prompt, _ := errors.AsType[*contract.SecondFactorPrompt](err)
	return prompt, err
}

func TestSetupLink_IsNeededForFirstFactor(t *testing.T) {
	t.Parallel()
	s := nodetest.New(t, nodetest.Options{Passphrase: olderPassphrase})
	f, factor := newFactorFixture(t, s), session.SetupSteps{SecondFactor: true}
	s.AddUser(t, "ada", factorPassword)
	s.AddUser(t, "bob", factorPassword)
	byPassword := f.callOf(s.Login(t.Context(), f.from, session.Login{User: "ada", Password: factorPassword}))
	_, err := s.BeginEnrollment(t.Context(), byPassword)
	f.want("an enrollment by a session", err, &session.Error{Code: session.CodeForbidden})
	f.requireFactor(s, true)
	wantNoPrompt := func(what, password string, link contract.SetupToken, want error) {
		t.Helper()
		if prompt, err := f.logInWithLink(password, link); prompt != nil || !errors.Is(err, want) {
			t.Fatalf("%s: got %v and the prompt %v, want only %v", what, err, prompt, want)
		}
	}
	wantNoPrompt("the password alone", factorPassword, contract.SetupToken{}, contract.ErrEnrollmentRequired())
	wantNoPrompt("another user's link", factorPassword, nodetest.SetupToken(t, s, "bob", factor),
		contract.ErrEnrollmentRequired())
	link := nodetest.SetupToken(t, s, "ada", factor)
	wantNoPrompt("the link alone", "a wrong password", link, contract.ErrWrongCredentials())
	f.want("a password by that link", s.SetPasswordByLink(t.Context(), f.from, link, chosenPassword),
		contract.ErrSetupLinkInvalid())

	enroll := func(p *contract.SecondFactorPrompt) error {
		return f.resume("ada", p.Token, nodetest.TOTPCode(p.TOTPSecret, s.Now()))
	}
	outdated, _ := f.logInWithLink(factorPassword, link)
	link = nodetest.SetupToken(t, s, "ada", factor)
	f.want("a prompt of a replaced link", enroll(outdated), contract.ErrSetupLinkInvalid())
	prompt, _ := f.logInWithLink(factorPassword, link)
	f.want("both", enroll(prompt), nil)

	_, err = s.IssueSetupLink(t.Context(), byOperator, "ada", factor)
	f.want("a link for an enrolled user", err, &session.Error{Code: session.CodeConflict})
	_, err = s.ResetSecondFactors(t.Context(), byOperator, "ada")
	f.want("reset", err, nil)
	wantNoPrompt("the used link after a reset", factorPassword, link, contract.ErrEnrollmentRequired())
}

func TestSetupLink_ResetsPasswordAndKeepsFactor(t *testing.T) {
	t.Parallel()
	s, f, e := enrolledServer(t)
	link := nodetest.SetupToken(t, s, "ada", session.SetupSteps{Password: true})
	if state, err := s.Log.Snapshot(); err != nil || bytes.Contains(state, []byte(link.Token)) {
		t.Errorf("got %v, or a snapshot that contains the token", err)
	}
	f.want("set the password", s.SetPasswordByLink(t.Context(), f.from, link, chosenPassword), nil)
	f.want("a second use", s.SetPasswordByLink(t.Context(), f.from, link, factorPassword), contract.ErrSetupLinkInvalid())
	if s.HasSession(e.Call.Key) {
		t.Error("a session has survived the new password")
	}
	f.want("the old password", f.logIn(e.RecoveryCodes[0]), contract.ErrWrongCredentials())
	if prompt, err := f.logInWithLink(chosenPassword, link); prompt == nil || prompt.Enroll {
		t.Errorf("got %v, want a prompt for the enrolled factor", err)
	}
}

func TestSetupLink_EndsWithChangeOfUser(t *testing.T) {
	t.Parallel()
	update := func(changes ...session.UserChange) func(*nodetest.Server) error {
		return func(s *nodetest.Server) (err error) {
			for _, change := range changes {
				_, changeErr := s.UpdateUser(t.Context(), byOperator, "ada", change)
				err = errors.Join(err, changeErr)
			}
			return err
		}
	}
	for name, c := range map[string]struct {
		change func(*nodetest.Server) error
		want   error
	}{
		"a new group":    {update(session.UserChange{Groups: &[]string{"staff"}}), nil},
		"a new password": {update(session.UserChange{Password: new("set by an admin")}), contract.ErrSetupLinkInvalid()},
		"a new name":     {update(session.UserChange{Name: new("ann")}), contract.ErrSetupLinkInvalid()},
		"disabled for a while": {
			update(session.UserChange{Disabled: new(true)}, session.UserChange{Disabled: new(false)}),
			contract.ErrSetupLinkInvalid(),
		},
		"the same role": {update(session.UserChange{Roles: &[]session.Role{session.RoleUser}}), nil},
		"promoted": {
			update(session.UserChange{Roles: &[]session.Role{session.RoleHelpDesk}}), contract.ErrSetupLinkInvalid(),
		},
		"sessions revoked": {
			func(s *nodetest.Server) error {
				_, err := s.RevokeUserSessions(t.Context(), byOperator, "ada", session.UserSessionFilter{})
				return err
			},
			contract.ErrSetupLinkInvalid(),
		},
		"sessions revoked by filter": {
			func(s *nodetest.Server) error {
				_, err := s.RevokeSessions(t.Context(), byOperator, session.Filter{User: "ada"})
				return err
			},
			contract.ErrSetupLinkInvalid(),
		},
		"deleted": {
			func(s *nodetest.Server) error { _, err := s.DeleteUser(t.Context(), byOperator, "ada"); return err },
			contract.ErrSetupLinkInvalid(),
		},
		"expired": {
			func(s *nodetest.Server) error { return s.Log.Advance(contract.SetupLinkLifetime) },
			contract.ErrSetupLinkInvalid(),
		},
	} {
		s := nodetest.New(t, nodetest.Options{})
		f := newFactorFixture(t, s)
		s.AddUser(t, "ada", factorPassword)
		link := nodetest.SetupToken(t, s, "ada", session.SetupSteps{Password: true})
		f.want("change: "+name, c.change(s), nil)
		_, err := s.CheckSetupLink(t.Context(), link)
		f.want(name, err, c.want)
	}
}

func TestSetupLink_RejectedIfItCannotBeCompleted(t *testing.T) {
	t.Parallel()
	s := nodetest.New(t, nodetest.Options{})
	s.AddUser(t, "ada", factorPassword)
	for _, c := range []struct {
		user  string
		steps session.SetupSteps
		want  session.Code
	}{
		{"ada", session.SetupSteps{}, session.CodeInvalid},
		{"ada", session.SetupSteps{SecondFactor: true}, session.CodeForbidden}, // there is no passphrase
		{"nobody", session.SetupSteps{Password: true}, session.CodeNotFound},
		{"nobody", session.SetupSteps{SecondFactor: true}, session.CodeNotFound},
	} {
		if _, err := s.IssueSetupLink(t.Context(), byOperator, c.user, c.steps); session.CodeOf(err) != c.want {
			t.Errorf("%s, %+v: got %v, want %s", c.user, c.steps, err, c.want)
		}
	}
}

func TestPasswordRules_ApplyToEveryChange(t *testing.T) {
	t.Parallel()
	const denied = "ExampleCorp2026"
	rules := passwordpolicy.Rules{Denied: passwordpolicy.ParseDenyList("examplecorp")}
	s := nodetest.New(t, nodetest.Options{PasswordRules: rules})
	f, ctx, invalid := newFactorFixture(t, s), t.Context(), &session.Error{Code: session.CodeInvalid}
	own := contract.Call{Key: s.AddUser(t, "ada", factorPassword)}
	_, err := s.CreateUser(ctx, byOperator, session.NewUser{Name: "bob", Password: denied})
	f.want("a new user", err, invalid)
	_, err = s.UpdateUser(ctx, own, "ada", session.UserChange{Password: new(denied), CurrentPassword: new(factorPassword)})
	f.want("the user's own change", err, invalid)
	link := nodetest.SetupToken(t, s, "ada", session.SetupSteps{Password: true})
	f.want("a setup link", s.SetPasswordByLink(ctx, f.from, link, denied), invalid)
}
