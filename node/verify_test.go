package node_test

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/auth"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node"
	"github.com/hydrastore/hydrastore/session"
)

// fakeDirectory is an in-memory directory. A user's password is "office " followed by the name.
type fakeDirectory struct {
	calls       atomic.Int32
	down        atomic.Bool
	wrong       func() error // the result of a wrong password; nil = auth.ErrRejected
	policies    []string
	roles       []session.Role
	duringLogin func(user string) // called during a successful login
}

func (o *fakeDirectory) Name() string { return "office" }
func (o *fakeDirectory) Close()       {}

func (o *fakeDirectory) Authenticate(_ context.Context, user, password string) (auth.GrantedPermissions, error) {
	o.calls.Add(1)
	switch {
	case o.down.Load():
		return auth.GrantedPermissions{}, errors.New("the directory is down")
	case password != "office "+user && o.wrong != nil:
		return auth.GrantedPermissions{}, o.wrong()
	case password != "office "+user:
		return auth.GrantedPermissions{}, auth.ErrRejected
	}
	if o.duringLogin != nil {
		o.duringLogin(user)
	}
	return auth.GrantedPermissions{Policies: o.policies, Roles: o.roles}, nil
}

func startWithDirectory(t *testing.T, n int, o *fakeDirectory) *testCluster {
	t.Helper()
	return startCluster(t, n, func(_ int, c *node.Config) { c.Authenticators = []auth.Authenticator{o} })
}

func directoryLogin(c *testCluster, i int, user string) (session.IssuedSession, error) {
	return c.nodes[i].Login(c.t.Context(), from("192.0.2.1"), session.Login{User: user, Password: "office " + user})
}

// Directory users can log in without an account, are known on every node, and do not become accounts.
func TestDirectory_UsersNeedNoAccount(t *testing.T) {
	t.Parallel()
	o := &fakeDirectory{}
	c := startWithDirectory(t, 3, o)
	admin := c.admin(0)
	if got := o.calls.Load(); got != 0 {
		t.Errorf("the directory was queried %d times for a local user", got)
	}
	for number := range 2 {
		issued, err := directoryLogin(c, number, "Zoe")
		if err == nil {
			t.Fatalf("%+v: the office knows no Zoe: its names are folded", issued)
		}
		if issued, err = directoryLogin(c, number, "zoe"); err != nil || issued.Number != uint64(number+1) {
			t.Fatalf("got number %d, %v", issued.Number, err)
		}
		checked, err := c.nodes[2].Check(t.Context(), with(issued.Key))
		if err != nil || checked.User != "zoe" || len(checked.Roles) != 1 || checked.Roles[0] != session.RoleUser {
			t.Fatalf("got %+v, %v", checked, err)
		}
	}
	if _, err := c.nodes[0].GetUser(t.Context(), admin, "zoe"); session.CodeOf(err) != session.CodeNotFound {
		t.Errorf("got %v: a directory's user is no account", err)
	}
	if _, err := c.nodes[0].Login(t.Context(), from("192.0.2.1"), session.Login{User: "zoe",
		Password: "x"}); session.CodeOf(
		err,
	) != session.CodeUnauthenticated {
		t.Errorf("got %v", err)
	}
	o.down.Store(true)
	if _, err := directoryLogin(c, 0, "zoe"); session.CodeOf(err) != session.CodeUnavailable {
		t.Errorf("without the directory: got %v", err)
	}
	c.admin(1) // local users do not need it
}

// A directory that delays its rejections beyond the timeout must not allow unlimited guesses.
func TestDirectory_ThrottleCountsTimeouts(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1, func(_ int, config *node.Config) {
		config.Authenticators = []auth.Authenticator{&fakeDirectory{wrong: func() error { return auth.ErrTimedOut }}}
		config.Throttle = node.Throttle{Window: time.Hour, PerUser: 3, PerAddress: 100, PerNode: 16}
	})
	for range 3 {
		c.wantTry(0, "zoe", "a guess", "192.0.2.7", session.CodeUnavailable)
	}
	c.wantTry(0, "zoe", "a guess", "192.0.2.7", session.CodeThrottled)
}

func TestDirectory_GuessesLeaveConnectionsForKnownNetworks(t *testing.T) {
	t.Parallel()
	const flood, share = 40, 6 // three quarters of the directory's concurrency
	var held atomic.Int64
	release := make(chan struct{})
	c := startWithDirectory(t, 1, &fakeDirectory{wrong: func() error {
		held.Add(1)
		<-release
		return auth.ErrRejected
	}})
	c.wantTry(0, "zoe", "office zoe", "192.0.2.1", "")
	var guesses sync.WaitGroup
	defer guesses.Wait()
	defer close(release)
	for i := range flood {
		guesses.Go(func() {
			if code, _ := c.try(0, fmt.Sprint("ann", i), "a guess", fmt.Sprintf("10.0.%d.1", i)); code == "" {
				t.Error("a guess was accepted")
			}
		})
	}
	testutil.Eventually(t, "the guesses to arrive", func() bool { return held.Load() >= share })
	c.wantTry(0, "zoe", "office zoe", "192.0.2.1", "")
	if got := held.Load(); got != share {
		t.Errorf("guesses hold %d connections of the directory, want %d", got, share)
	}
}

// Attempts that the directory could not check do not count.
func TestDirectory_ThrottleWhileDown(t *testing.T) {
	t.Parallel()
	directory := &fakeDirectory{}
	directory.down.Store(true)
	c := startCluster(t, 1, func(_ int, config *node.Config) {
		config.Authenticators = []auth.Authenticator{directory}
		config.Throttle = node.Throttle{Window: time.Hour, PerUser: 3, PerAddress: 100, PerNode: 16}
	})
	for range 4 {
		c.wantTry(0, "zoe", "a guess", "192.0.2.7", session.CodeUnavailable)
	}
}

// Local accounts take precedence over directory users of the same name.
func TestDirectory_LocalAccountsTakePrecedence(t *testing.T) {
	t.Parallel()
	o := &fakeDirectory{}
	c := startWithDirectory(t, 1, o)
	admin := c.admin(0)
	for _, u := range []session.NewUser{
		{Name: "own", Password: "of the cluster"}, {Name: "off", Disabled: true}, {Name: "boss",
			Roles: []session.Role{session.RoleAdmin}},
	} {
		if _, err := c.nodes[0].CreateUser(t.Context(), admin, u); err != nil {
			t.Fatal(err)
		}
	}
	for user, want := range map[string]session.Code{"admin": session.CodeUnauthenticated,
		"own": session.CodeUnauthenticated,
		"off": session.CodeUnauthenticated, "boss": "", "else": ""} {
		if _, err := directoryLogin(c, 0, user); session.CodeOf(err) != want {
			t.Errorf("%s: got %v, want %q", user, err, want)
		}
	}
	boss, err := directoryLogin(c, 0, "boss")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.nodes[0].ListUsers(t.Context(), with(boss.Key), session.PageRequest{}); err != nil {
		t.Errorf("an account without a password has its roles: %v", err)
	}
	disabled := true
	if _, err := c.nodes[0].UpdateUser(t.Context(), admin, "boss", session.UserChange{Disabled: &disabled}); err != nil {
		t.Fatal(err)
	}
	if _, err := c.nodes[0].Check(t.Context(), with(boss.Key)); session.CodeOf(err) != session.CodeUnauthenticated {
		t.Errorf("disabled, and still in: %v", err)
	}
}

// A directory's result is void if the account was created or disabled meanwhile.
func TestDirectory_LoginRacesWithAccountChange(t *testing.T) {
	t.Parallel()
	var change func(user string)
	o := &fakeDirectory{duringLogin: func(user string) { change(user) }}
	c := startWithDirectory(t, 1, o)
	admin := c.admin(0)
	disabled := true
	create := func(u session.NewUser) {
		if _, err := c.nodes[0].CreateUser(t.Context(), admin, u); err != nil {
			t.Error(err)
		}
	}
	for name, happens := range map[string]func(string){
		"disabled": func(user string) { create(session.NewUser{Name: user, Disabled: true}) },
		"password": func(user string) { create(session.NewUser{Name: user, Password: "of the cluster"}) },
		"made":     func(user string) { create(session.NewUser{Name: user}) },
		"changed": func(user string) {
			create(session.NewUser{Name: user})
			if _, err := c.nodes[0].UpdateUser(t.Context(), admin, user, session.UserChange{Disabled: &disabled}); err != nil {
				t.Error(err)
			}
		},
	} {
		change = happens
		if issued, err := directoryLogin(c, 0, name); session.CodeOf(err) != session.CodeConflict {
			t.Errorf("%s meanwhile: got %+v, %v", name, issued.Session, err)
		}
	}
}

func TestDirectory_GroupsGrantPolicies(t *testing.T) {
	t.Parallel()
	o := &fakeDirectory{policies: []string{"night", "day"}}
	c := startCluster(t, 1, func(_ int, config *node.Config) {
		config.Authenticators = []auth.Authenticator{o}
		for _, name := range []string{"night", "day", "other"} {
			p := contract.DefaultPolicy()
			p.Name = name
			config.Policies = append(config.Policies, p)
		}
	})
	if _, err := c.nodes[0].CreateUser(t.Context(), c.admin(0), session.NewUser{Name: "ann",
		Policies: []string{"other"}}); err != nil {
		t.Fatal(err)
	}
	for _, l := range []struct {
		user, requested, want string
		code                  session.Code
	}{
		{"zoe", "", "night", ""}, {"zoe", "day", "day", ""}, {"zoe", "default", "default", ""}, {"zoe", "other", "",
			session.CodeForbidden},
		{"ann", "", "night", ""}, {"ann", "other", "other", ""}, {"ann", "default", "", session.CodeForbidden}, {"zoe",
			"none", "", session.CodeInvalid},
	} {
		issued, err := c.nodes[0].Login(
			t.Context(),
			from("192.0.2.1"),
			session.Login{User: l.user, Password: "office " + l.user, Policy: l.requested},
		)
		if session.CodeOf(err) != l.code || issued.Policy != l.want {
			t.Errorf("%s under %q: got %q, %v; want %q, %q", l.user, l.requested, issued.Policy, err, l.want, l.code)
		}
	}
}

// Groups grant roles at login and at each reauthentication, but never to a user with an account.
func TestDirectory_GroupsGrantRoles(t *testing.T) {
	t.Parallel()
	o := &fakeDirectory{roles: []session.Role{session.RoleAdmin}}
	c := startWithDirectory(t, 3, o)
	n := c.nodes[1]
	zoe, err := directoryLogin(c, 0, "zoe")
	if err != nil {
		t.Fatal(err)
	}
	call := with(zoe.Key)
	if _, err := n.CreateUser(t.Context(), call, session.NewUser{Name: "ann"}); err != nil {
		t.Fatalf("an admin by its groups: %v", err)
	}
	ann, err := directoryLogin(c, 2, "ann")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := n.ListUsers(t.Context(), with(ann.Key),
		session.PageRequest{}); session.CodeOf(err) != session.CodeForbidden {
		t.Errorf("an account has its own roles alone: %v", err)
	}
	o.roles = nil
	if _, err := n.ListUsers(t.Context(), call, session.PageRequest{}); err != nil {
		t.Errorf("an active session keeps its roles: %v", err)
	}
	proved, err := n.Reauthenticate(t.Context(), call, session.ReauthCredentials{Password: "office zoe"})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := n.ListUsers(t.Context(), with(proved.Key),
		session.PageRequest{}); session.CodeOf(err) != session.CodeForbidden {
		t.Errorf("after a new proof, out of the group: %v", err)
	}
	later, err := directoryLogin(c, 2, "zoe")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := n.ListUsers(t.Context(), with(later.Key),
		session.PageRequest{}); session.CodeOf(err) != session.CodeForbidden {
		t.Errorf("logged in out of the group: %v", err)
	}
}

// After the costs are raised, a login rehashes the password without revoking the user's sessions.
func TestLogin_RehashesOutdatedPassword(t *testing.T) {
	t.Parallel()
	params := auth.Argon2Params{MemoryKiB: 64, Iterations: 1, Parallelism: 1}
	c := startCluster(t, 1, func(_ int, config *node.Config) { config.Hashing = auth.HasherConfig{Params: params} })
	first := c.admin(0)
	cheap := c.nodes[0].PasswordHash("admin")
	c.admin(0)
	if got := c.nodes[0].PasswordHash("admin"); got != cheap || !strings.Contains(cheap, "m=64,t=1") {
		t.Fatalf("the hash has changed from %q to %q for nothing", cheap, got)
	}
	c.stop(0)
	params.Iterations = 3
	c.start(0)
	c.awaitReady(0)
	if _, err := c.nodes[0].Login(t.Context(), from("192.0.2.1"), session.Login{User: "admin",
		Password: "wrong"}); session.CodeOf(
		err,
	) != session.CodeUnauthenticated {
		t.Fatal(err)
	}
	if got := c.nodes[0].PasswordHash("admin"); got != cheap {
		t.Errorf("a wrong password has replaced the hash")
	}
	c.admin(0)
	testutil.Eventually(t, "the new hash", func() error {
		if got := c.nodes[0].PasswordHash("admin"); !strings.Contains(got, "m=64,t=3") {
			return errors.New(got)
		}
		return nil
	})
	c.admin(0)
	if _, err := c.nodes[0].Check(t.Context(), first); err != nil {
		t.Errorf("the sessions from before: %v", err)
	}
}

func TestUpdateUser_OwnPassword(t *testing.T) {
	t.Parallel()
	o := &fakeDirectory{}
	c := startWithDirectory(t, 1, o)
	n, admin := c.nodes[0], c.admin(0)
	if _, err := n.CreateUser(t.Context(), admin, session.NewUser{Name: "ann", Password: "the first one"}); err != nil {
		t.Fatal(err)
	}
	mine, elsewhere := c.login(0, "ann", "the first one"), c.login(0, "ann", "the first one")
	guest, err := directoryLogin(c, 0, "zoe")
	if err != nil {
		t.Fatal(err)
	}
	text := func(s string) *string { return &s }
	disabled := false
	for name, try := range map[string]struct {
		call   contract.Call
		user   string
		change session.UserChange
		want   session.Code
		field  string
	}{
		"without the present one": {mine, "ann", session.UserChange{Password: text("the second one")}, session.CodeInvalid,
			"current_password"},
		"with a wrong present one": {mine, "ann", session.UserChange{Password: text("the second one"),
			CurrentPassword: text("x")}, session.CodeForbidden, "current_password"},
		"a weak one": {mine, "ann", session.UserChange{Password: text("2"),
			CurrentPassword: text("the first one")}, session.CodeInvalid, "password"},
		"another's": {mine, "admin", session.UserChange{Password: text("the second one"),
			CurrentPassword: text("the first one")}, session.CodeForbidden, ""},
		"more than the password": {mine, "ann", session.UserChange{Password: text("the second one"),
			CurrentPassword: text("the first one"), Disabled: &disabled}, session.CodeForbidden, ""},
		"no password": {mine, "ann", session.UserChange{CurrentPassword: text("the first one")},
			session.CodeForbidden, ""},
		"a directory's user": {with(guest.Key), "zoe", session.UserChange{Password: text("the second one"),
			CurrentPassword: text("office zoe")}, session.CodeForbidden, "password"},
		"an admin's own": {admin, "admin", session.UserChange{Password: text("the second one")},
			session.CodeInvalid, "current_password"},
		"an admin with one more": {admin, "ann", session.UserChange{Password: text("the second one"),
			CurrentPassword: text(adminPassword)}, session.CodeInvalid, "current_password"},
	} {
		_, err := n.UpdateUser(t.Context(), try.call, try.user, try.change)
		var e *session.Error
		if !errors.As(err, &e) || e.Code != try.want || e.Field != try.field {
			t.Errorf("%s: got %v, want %s about %q", name, err, try.want, try.field)
		}
	}
	if _, err := n.UpdateUser(t.Context(), mine, "ANN ", session.UserChange{Password: text("the second one"),
		CurrentPassword: text("the first one")}); err != nil {
		t.Fatal(err)
	}
	if _, err := n.Check(t.Context(), mine); err != nil {
		t.Errorf("the session that changed it: %v", err)
	}
	if _, err := n.Check(t.Context(), elsewhere); session.CodeOf(err) != session.CodeUnauthenticated {
		t.Errorf("the other sessions: %v", err)
	}
	c.login(0, "ann", "the second one")
}

// One admin remains even if admins remove each other concurrently on different nodes.
func TestUsers_LastAdminRemains(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, nil)
	admins := []contract.Call{c.admin(0)}
	for _, name := range []string{"bea", "cat"} {
		if _, err := c.nodes[0].CreateUser(t.Context(), admins[0], session.NewUser{Name: name, Password: adminPassword,
			Roles: []session.Role{session.RoleAdmin}}); err != nil {
			t.Fatal(err)
		}
		admins = append(admins, c.login(0, name, adminPassword))
	}
	plain := []session.Role{session.RoleUser}
	names := []string{"admin", "bea", "cat"}
	var all sync.WaitGroup
	for i, call := range admins {
		for j, victim := range names {
			all.Go(func() {
				var err error
				if (i+j)%2 == 0 {
					_, err = c.nodes[i].DeleteUser(t.Context(), call, victim)
				} else {
					_, err = c.nodes[i].UpdateUser(t.Context(), call, victim, session.UserChange{Roles: &plain})
				}
				switch session.CodeOf(err) {
				case "", session.CodeConflict, session.CodeUnauthenticated, session.CodeForbidden, session.CodeNotFound:
				default:
					t.Errorf("%s against %s: %v", names[i], victim, err)
				}
			})
		}
	}
	all.Wait()
	users, err := c.nodes[1].ListUsers(t.Context(), contract.Call{Operator: true, Address: netip.Addr{}},
		session.PageRequest{})
	if err != nil {
		t.Fatal(err)
	}
	left := 0
	for _, u := range users.Items {
		if u.HasRole(session.RoleAdmin) && !u.Disabled {
			left++
		}
	}
	if left == 0 {
		t.Errorf("no admin is left: %+v", users.Items)
	}
}

func (o *fakeDirectory) GrantsRoles() bool   { return len(o.roles) > 0 }
func (o *fakeDirectory) MaxConcurrency() int { return 8 }

// The directory reveals a user's roles only with the password, so any user without an account may be an admin.
func TestDirectory_ServiceCannotLogInPossibleAdmin(t *testing.T) {
	t.Parallel()
	c := startWithDirectory(t, 1, &fakeDirectory{roles: []session.Role{session.RoleAdmin}})
	n, operator := c.nodes[0], contract.Call{Operator: true}
	for _, u := range []session.NewUser{
		{Name: "shop", Password: "service-password", Roles: []session.Role{session.RoleService}}, {Name: "bob"},
	} {
		if _, err := n.CreateUser(t.Context(), operator, u); err != nil {
			t.Fatal(err)
		}
	}
	shop, err := n.Login(t.Context(), contract.Call{}, session.Login{User: "shop", Password: "service-password"})
	if err != nil {
		t.Fatal(err)
	}
	for user, want := range map[string]session.Code{"ada": session.CodeForbidden, "bob": "", "": ""} {
		_, err := n.Login(t.Context(), contract.Call{Key: shop.Key},
			session.Login{User: user, Trusted: true, Anonymous: user == ""})
		if session.CodeOf(err) != want {
			t.Errorf("trusted login of %q: got %v, want the code %q", user, err, want)
		}
	}
}

func TestDirectory_UserCannotLogInAsApplication(t *testing.T) {
	t.Parallel()
	c := startWithDirectory(t, 1, &fakeDirectory{})
	if _, err := c.nodes[0].CreateApplication(t.Context(), contract.Call{Operator: true},
		session.Application{Name: "wiki"}); err != nil {
		t.Fatal(err)
	}
	if _, err := directoryLogin(c, 0, "wiki"); session.CodeOf(err) != session.CodeUnauthenticated {
		t.Errorf("got %v", err)
	}
}

func TestDirectory_ReauthenticationNeedsGrantedPolicy(t *testing.T) {
	t.Parallel()
	directory := &fakeDirectory{policies: []string{"staff"}}
	c := startWithDirectory(t, 1, directory)
	c.policy(0, "staff", session.PolicyChange{})
	issued, err := directoryLogin(c, 0, "zoe")
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []session.Code{"", session.CodeForbidden} {
		issued, err = c.nodes[0].Reauthenticate(t.Context(), contract.Call{Key: issued.Key},
			session.ReauthCredentials{Password: "office zoe"})
		if session.CodeOf(err) != want {
			t.Fatalf("with the policies %q: got %v, want the code %q", directory.policies, err, want)
		}
		directory.policies = nil
	}
}

// The console identifies a user before it logs them in.
func TestDirectory_IdentifyReportsGrantedRoles(t *testing.T) {
	t.Parallel()
	c := startWithDirectory(t, 1, &fakeDirectory{roles: []session.Role{session.RoleAdmin}})
	known, err := c.nodes[0].Identify(t.Context(),
		contract.Call{Credentials: &contract.Credentials{User: "zoe", Password: "office zoe"}})
	if err != nil || len(known.Roles) != 1 || known.Roles[0] != session.RoleAdmin {
		t.Errorf("got %+v, %v", known, err)
	}
}
