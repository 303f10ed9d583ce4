package servicetest_test

import (
	"net/netip"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/auth"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

func TestHelpDesk_ActsOnNoPrivilegedUser(t *testing.T) {
	t.Parallel()
	s := nodetest.New(t, nodetest.Options{Authenticators: []auth.Authenticator{adminDirectory{}}})
	f, ctx := newFactorFixture(t, s), t.Context()
	helpDesk := contract.Call{Key: s.AddUser(t, "desk", factorPassword, session.RoleHelpDesk)}
	keys := map[string]session.Key{
		"of.directory": f.callOf(s.Login(ctx, contract.Call{},
			session.Login{User: "of.directory", Password: factorPassword})).Key,
	}
	for _, role := range contract.Roles() {
		keys["a."+string(role)] = s.AddUser(t, "a."+string(role), factorPassword, role)
	}
	_, err := s.RevokeSessions(ctx, helpDesk, session.Filter{})
	f.want("all sessions", err, contract.ErrPrivilegedTarget())

	for user, key := range keys {
		target, err := s.Peek(ctx, contract.Call{Key: key})
		f.want("the session of "+user, err, nil)
		var want error = contract.ErrPrivilegedTarget()
		if user == "a.user" {
			want = nil
		}
		_, err = s.RevokeSession(ctx, helpDesk, target.ID)
		f.want(user+" by ID", err, want)
		_, err = s.RevokeSessions(ctx, helpDesk, session.Filter{User: user})
		f.want(user+" by filter", err, want)
		_, err = s.RevokeUserSessions(ctx, helpDesk, user, session.UserSessionFilter{})
		f.want(user+" by name", err, want)
		_, err = s.RevokeUserSessions(ctx, helpDesk, user, session.UserSessionFilter{Permanent: true})
		f.want(user+", permanent", err, want)
		_, err = s.RevokeUserSessions(ctx, helpDesk, user, session.UserSessionFilter{Numbers: []uint64{target.Number}})
		f.want(user+" by number", err, want)
		_, err = s.Unlock(ctx, helpDesk, session.UnlockRequest{User: user})
		f.want("unlock "+user, err, want)
		if s.HasSession(key) != (want != nil) {
			t.Errorf("%s has a session: %v", user, s.HasSession(key))
		}
	}
	_, err = s.RevokeUserSessions(ctx, helpDesk, "desk", session.UserSessionFilter{})
	f.want("its own sessions", err, nil)
}

func TestHelpDesk_CannotLiftLimitOnGuesses(t *testing.T) {
	t.Parallel()
	s, f, _ := enrolledServer(t)
	ctx, throttled := t.Context(), &session.Error{Code: session.CodeThrottled}
	helpDesk := contract.Call{Key: s.AddUser(t, "desk", factorPassword, session.RoleHelpDesk)}
	f.from.Address = netip.MustParseAddr("192.0.2.1")
	exhaust := func() {
		t.Helper()
		for range auth.DefaultLoginThrottle().PerUser {
			f.want("a guess", f.logIn("wrong"), contract.ErrWrongSecondFactor())
		}
		f.want("one more", f.logIn("wrong"), throttled)
	}
	unlock := func(by contract.Call, w session.UnlockRequest) error {
		_, err := s.Unlock(ctx, by, w)
		return err
	}
	byName := session.UnlockRequest{User: "ada"}

	exhaust()
	f.want("by address", unlock(helpDesk, session.UnlockRequest{ClientAddress: f.from.Address}), nil)
	f.want("a guess after that", f.logIn("wrong"), throttled)
	f.want("by name", unlock(helpDesk, byName), nil)
	exhaust()
	f.want("by name again", unlock(helpDesk, byName), throttled)
	f.want("by an admin", unlock(byOperator, byName), nil)
	exhaust()
	f.want("advance", s.Log.Advance(contract.UnlockInterval), nil)
	helpDesk = f.callOf(s.Login(ctx, contract.Call{}, session.Login{User: "desk", Password: factorPassword}))
	f.want("after the interval", unlock(helpDesk, byName), nil)
}

func TestService_RevokesByIdentityOnlyWhatItCouldHaveCreated(t *testing.T) {
	t.Parallel()
	s := nodetest.New(t, nodetest.Options{})
	f, ctx := newFactorFixture(t, s), t.Context()
	service := contract.Call{Key: s.AddUser(t, "mail", factorPassword, session.RoleService)}
	identity := session.ProviderIdentity{Issuer: "https://id.example.com", Subject: "1"}
	policy := session.PolicyChange{IdleTimeout: new(time.Hour)}
	if _, err := s.PutPolicy(ctx, byOperator, "shop", policy); err != nil {
		t.Fatal(err)
	}
	loginAtProvider := func(roles ...session.Role) contract.Call {
		grant := session.ProviderGrant{Roles: roles, ValidFor: time.Hour}
		return f.callOf(s.Login(ctx, f.from, session.Login{
			User: "corp.ada", Identity: &identity,
			Provider: &session.ProviderLogin{ProviderGrant: grant, RevalidateIn: time.Hour},
		}))
	}
	outOfReach := map[string]contract.Call{
		"provider's user":  loginAtProvider(),
		"provider's admin": loginAtProvider(session.RoleAdmin),
		"other policy": f.callOf(s.Login(ctx, byOperator,
			session.Login{User: "ada", Trusted: true, Policy: "shop", Identity: &identity})),
	}
	ofService := f.callOf(s.Login(ctx, service, session.Login{User: "ada", Trusted: true, Identity: &identity}))

	logout := contract.ProviderLogout{ProviderIdentity: identity}
	if r, err := s.RevokeIdentity(ctx, service, logout); err != nil || r.Count != 1 || s.HasSession(ofService.Key) {
		t.Errorf("got %d, %v, want the service to revoke only its own session", r.Count, err)
	}
	for name, call := range outOfReach {
		if !s.HasSession(call.Key) {
			t.Errorf("%s: the service has revoked the session", name)
		}
	}
	if r, err := s.RevokeIdentity(ctx, byOperator, logout); err != nil || r.Count != len(outOfReach) {
		t.Errorf("got %d, %v, want the operator to revoke the other sessions", r.Count, err)
	}
}

func TestAdmin_ChangesNeedRecentLogin(t *testing.T) {
	t.Parallel()
	s := nodetest.New(t, nodetest.Options{})
	f, ctx := newFactorFixture(t, s), t.Context()
	admin := contract.Call{Key: s.AddUser(t, "ada", factorPassword, session.RoleAdmin)}
	_, err := s.PatchPolicy(ctx, admin, session.DefaultPolicyName, session.PolicyChange{PermanentAllowed: new(true)})
	f.want("a change after the login", err, nil)
	program := f.callOf(s.Login(ctx, contract.Call{},
		session.Login{User: "ada", Password: factorPassword, Permanent: true}))
	addUser := func(by contract.Call, name string) error {
		_, err := s.CreateUser(ctx, by, session.NewUser{Name: name})
		return err
	}
	f.want("advance", s.Log.Advance(contract.RecentLogin+time.Second), nil)

	old := contract.ErrRecentLoginRequired()
	f.want("an old login", addUser(admin, "bob"), old)
	admin = f.callOf(s.Rotate(ctx, admin))
	f.want("its next key", addUser(admin, "bob"), old)
	delegated := f.callOf(s.Delegate(ctx, admin, session.DelegationRequest{Label: "script"}))
	f.want("its delegated session", addUser(delegated, "bob"), old)
	_, err = s.GetUser(ctx, admin, "ada")
	f.want("a read", err, nil)
	f.want("a permanent key", addUser(program, "bob"), nil)
	admin = f.callOf(s.Reauthenticate(ctx, admin, session.ReauthCredentials{Password: factorPassword}))
	f.want("after a reauthentication", addUser(admin, "eve"), nil)
}

func TestAdmin_TrustedLoginNeedsRecentLogin(t *testing.T) {
	t.Parallel()
	s := nodetest.New(t, nodetest.Options{})
	f, ctx := newFactorFixture(t, s), t.Context()
	admin := contract.Call{Key: s.AddUser(t, "ada", factorPassword, session.RoleAdmin)}
	shop := contract.Call{Key: s.AddUser(t, "shop", factorPassword, session.RoleService)}
	_, err := s.PatchPolicy(ctx, admin, session.DefaultPolicyName, session.PolicyChange{PermanentAllowed: new(true)})
	f.want("allow permanent keys", err, nil)
	program := f.callOf(s.Login(ctx, contract.Call{},
		session.Login{User: "ada", Password: factorPassword, Permanent: true}))
	trusted := session.Login{User: "bob", Trusted: true}
	presenting := admin
	presenting.Subject = &session.PresentedKey{Key: f.callOf(s.Login(ctx, admin, trusted)).Key}
	f.want("advance", s.Log.Advance(contract.RecentLogin+time.Second), nil)

	old := contract.ErrRecentLoginRequired()
	asService := session.DelegationRequest{Label: "script", Roles: []session.Role{session.RoleService}}
	for what, c := range map[string]struct {
		by   contract.Call
		want error
	}{
		"an old login":                  {admin, old},
		"its delegated session":         {f.callOf(s.Delegate(ctx, admin, asService)), old},
		"a permanent key":               {program, nil},
		"a service":                     {shop, nil},
		"a service's delegated session": {f.callOf(s.Delegate(ctx, shop, asService)), nil},
		"the operator":                  {byOperator, nil},
	} {
		_, err = s.Login(ctx, c.by, trusted)
		f.want(what, err, c.want)
	}
	_, err = s.Reauthenticate(ctx, presenting, session.ReauthCredentials{Trusted: true})
	f.want("a trusted reauthentication", err, old)
}

func TestTrustedLogin_ReservesPrefixesOfProviders(t *testing.T) {
	t.Parallel()
	s := nodetest.New(t, nodetest.Options{ProviderPrefixes: []string{"corp."}})
	shop := contract.Call{Key: s.AddUser(t, "shop", factorPassword, session.RoleService)}
	s.AddUser(t, "corp.local", factorPassword)
	for user, allowed := range map[string]bool{"corp.ceo": false, "Corp.CEO": false, "corp.local": true, "corps": true} {
		_, err := s.Login(t.Context(), shop, session.Login{User: user, Trusted: true})
		if (err == nil) != allowed || (err != nil && session.CodeOf(err) != session.CodeForbidden) {
			t.Errorf("%s: got %v, want it to be allowed: %t", user, err, allowed)
		}
	}
}
