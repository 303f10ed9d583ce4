package servicetest_test

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/internal/keyspace/keyspacetest"
	"github.com/hydrastore/hydrastore/session"
)

// application creates an application and opens its keyspace at each service.
func (e *env) application(a session.Application) (session.ApplicationWithKey, []contract.Keyspace) {
	e.Helper()
	made, err := e.s.CreateApplication(e.Context(), e.admin, a)
	e.ok("make application "+a.Name, err)
	opened := make([]contract.Keyspace, len(e.services))
	for i, s := range e.services {
		opened[i], err = s.OpenKeyspace(e.Context(), contract.Call{Key: made.Key, Address: clientAddr}, a.Name)
		e.ok("open application "+a.Name, err)
	}
	return made, opened
}

// appClient is an application's connection to one service, as a session library uses it.
type appClient struct {
	*env
	conn contract.Keyspace
	key  session.Key
}

// appClients creates an application and connects it to two services, or twice to the only one.
func (e *env) appClients(a session.Application) (one, other appClient) {
	a.SessionPatterns = []string{"sess:{id}"}
	made, opened := e.application(a)
	return appClient{e, opened[0], made.Key}, appClient{e, opened[len(opened)-1].Clone(), made.Key}
}

func (k appClient) try(words ...string) contract.TransactionResult {
	tx := contract.Transaction{Commands: []contract.Command{{Name: words[0], Args: words[1:]}}}
	return k.conn.Exec(k.Context(), []contract.Transaction{tx})[0]
}

func (k appClient) do(words ...string) keyspace.Reply {
	k.Helper()
	r := k.try(words...)
	if r.Err != nil || r.Replies[0].Kind == keyspace.KindError {
		k.Fatalf("%s: %+v", words[0], r)
	}
	return r.Replies[0]
}

func (k appClient) expect(want string, words ...string) {
	k.Helper()
	if got := keyspacetest.Format(k.do(words...)); got != want {
		k.Errorf("%q: got %s, want %s", words, got, want)
	}
}

func (k appClient) want(what, name, text string) {
	k.Helper()
	got := k.do("get", "sess:"+name)
	if got.IsNull() != (text == "") || (text != "" && !strings.HasPrefix(got.Str, `{"text":"`+text+`"`)) {
		k.Errorf("%s: got %.80q, want %.80q", what, got.Str, text)
	}
}

func sessionValue(text, user string) string {
	return fmt.Sprintf(`{"text":%q,"cookie":{},"passport":{"user":%q}}`, text, user)
}

// set saves a session for half an hour.
func (k appClient) set(name, text, user string) {
	k.Helper()
	k.do("set", "sess:"+name, sessionValue(text, user), "ex", "1800")
}

func applicationsKeepSessions(e *env) {
	one, other := e.appClients(session.Application{Name: "Shop"})
	one.want("nothing yet", "a", "")
	one.set("a", "first", "")
	other.want("saved", "a", "first")
	watches, err := one.conn.Watch(e.Context(), 0, []string{"sess:a"})
	e.ok("watch", err)
	set := []contract.Command{{Name: "set", Args: []string{"sess:a", sessionValue("second", ""), "keepttl"}}}
	for _, aborted := range []bool{false, true} {
		r := one.conn.Exec(e.Context(), []contract.Transaction{{Commands: set, Watches: watches}})[0]
		if r.Err != nil || r.Aborted != aborted {
			e.Errorf("a transaction with a watch: got %+v, want aborted = %v", r, aborted)
		}
	}
	other.want("changed once", "a", "second")
	large := strings.Repeat("x", 1<<20)
	one.set("a", large, "")
	other.want("larger than a log entry", "a", large)
	other.expect("1", "del", "sess:a")
	one.expect("0", "del", "sess:a")

	sha := one.do("script", "load", "return redis.call('incr', KEYS[1])").Str
	other.expect("1", "evalsha", sha, "1", "n")
	one.expect("2", "evalsha", sha, "1", "n")
}

// An application sees only its own keys.
func applicationsAreIsolated(e *env) {
	shop, _ := e.appClients(session.Application{Name: "shop"})
	forum, _ := e.appClients(session.Application{Name: "forum"})
	shop.set("a", "of the shop", "")
	shop.do("set", "plain", "x")
	forum.expect("0", "exists", "sess:a", "plain", shop.do("keys", "sess:*").Elems[0].Str)
	shop.expect("1", "move", "sess:a", "1")
	shop.want("of another database", "a", "")

	_, err := e.s.OpenKeyspace(e.Context(), contract.Call{Key: shop.key}, "forum")
	e.wantCode("open another application", err, session.CodeUnauthenticated)
	_, err = e.s.OpenKeyspace(e.Context(), e.admin, "")
	e.wantCode("open with an admin's key", err, session.CodeUnauthenticated)
	_, err = e.s.OpenKeyspace(e.Context(), contract.Call{Key: shop.key}, "")
	e.ok("open without a name", err)
}

// The commands that a library sends on every request cause no writes while they change nothing.
func applicationTouches(e *env) {
	one, other := e.appClients(session.Application{Name: "shop"})
	one.set("a", "text", "")
	one.do("set", "lock", "mine", "ex", "3600")
	before := one.do("pexpiretime", "sess:a").Int
	e.advance(time.Second)
	one.expect("1", "expire", "sess:a", "1800")
	one.set("a", "text", "")
	one.expect(fmt.Sprint(before), "pexpiretime", "sess:a")
	for _, locked := range []string{"1", "1", "0", "0"} { // two hours of uses, at alternate services
		e.advance(29 * time.Minute)
		other.expect(locked, "exists", "lock")
		other.expect("1", "expire", "sess:a", "1800")
		one, other = other, one
	}
	one.want("used for two hours", "a", "text")
	e.advance(32 * time.Minute)
	one.want("not used for longer than its TTL", "a", "")
	one.expect("0", "expire", "sess:a", "1800")
}

// A request in flight during a logout restores no session. The next login under the same key is stored only if the
// library reuses ids.
func applicationLogoutIsFinal(e *env) {
	for framework, nextLogin := range map[string]string{"json": "ann again", "express": ""} {
		one, other := e.appClients(session.Application{Name: framework, Framework: framework, UserField: "passport.user"})
		one.set("a", "ann", "ann")
		one.want(framework+": loaded", "a", "ann")
		other.do("del", "sess:a")
		one.set("a", "late", "ann")
		other.want(framework+": saved by a request in flight", "a", "")
		one.set("a", "ann again", "ann") // the application has read the key, at another service
		other.want(framework+": the next login", "a", nextLogin)
	}
}

// An application user is listed and revoked with the sessions of all applications that share a realm.
func applicationUsers(e *env) {
	shop, _ := e.appClients(session.Application{Name: "shop", Realm: "customers"})
	forum, _ := e.appClients(session.Application{Name: "forum", Realm: "customers"})
	other, _ := e.appClients(session.Application{Name: "other"})
	shop.set("a", "1", "Ann")
	forum.set("b", "2", "Ann")
	other.set("c", "3", "Ann")
	shop.set("v", "4", "")
	e.wantOwners("the user's", session.Filter{User: "CUSTOMERS/Ann"}, "shop customers/Ann", "forum customers/Ann")
	e.wantOwners("another spelling", session.Filter{User: "customers/ann"})
	e.wantOwners("another table's", session.Filter{User: "other/Ann"}, "other other/Ann")
	e.wantOwners("anonymous", session.Filter{User: "shop/"}, "shop anonymous")
	e.wantOwners("an application's", session.Filter{Application: "Shop"}, "shop customers/Ann", "shop anonymous")

	revoked, err := e.s.RevokeUserSessions(e.Context(), e.admin, "customers/Ann", session.UserSessionFilter{})
	if err != nil || revoked.Count != 2 {
		e.Errorf("revoked %d, %v; want 2", revoked.Count, err)
	}
	shop.want("logged out of the shop", "a", "")
	forum.want("logged out of the forum", "b", "")
	other.want("another user's", "c", "3")
	revoked, err = e.s.RevokeSessions(e.Context(), e.admin, session.Filter{User: "other/Ann"})
	if err != nil || revoked.Count != 1 {
		e.Errorf("revoked %d by a filter, %v; want 1", revoked.Count, err)
	}
	other.want("logged out", "c", "")
}

func (e *env) wantOwners(what string, f session.Filter, want ...string) {
	e.Helper()
	list, err := e.other.ListSessions(e.Context(), e.admin, f, session.PageRequest{})
	e.ok("list "+what, err)
	var got []string
	for _, s := range list.Items {
		owner := s.User
		if s.Anonymous {
			owner += "anonymous"
		}
		got = append(got, s.Application+" "+owner)
	}
	if !slices.Equal(got, want) {
		e.Errorf("%s: got %q, want %q", what, got, want)
	}
}

func disabledAppUsers(e *env) {
	shop, _ := e.appClients(session.Application{Name: "shop"})
	shop.set("a", "1", "42")
	_, err := e.s.UpdateUser(e.Context(), e.admin, "shop/42", session.UserChange{Disabled: ptr(true)})
	e.ok("disable an application user", err)
	shop.want("disabled", "a", "")
	if err := shop.try("set", "sess:b", sessionValue("1", "42")).Err; !strings.HasPrefix(fmt.Sprint(err), "NOPERM") {
		e.Errorf("a login of a disabled user: got %v", err)
	}
	got, err := e.s.GetUser(e.Context(), e.admin, "SHOP/42")
	if err != nil || got.Name != "shop/42" || !got.Disabled {
		e.Errorf("got %+v, %v", got, err)
	}
	_, err = e.s.UpdateUser(e.Context(), e.admin, "shop/42", session.UserChange{Disabled: ptr(false)})
	e.ok("enable an application user", err)
	shop.set("b", "1", "42")

	for what, change := range map[string]session.UserChange{
		"a password": {Password: ptr("a good password")}, "roles": {Roles: &[]session.Role{session.RoleAdmin}},
		"a name": {Name: ptr("ann")}, "nothing": {},
	} {
		_, err := e.s.UpdateUser(e.Context(), e.admin, "shop/42", change)
		e.wantCode("give an application user "+what, err, session.CodeInvalid)
	}
	_, err = e.s.UpdateUser(e.Context(), e.admin, "shop/", session.UserChange{Disabled: ptr(true)})
	e.wantCode("disable anonymous users", err, session.CodeInvalid)
	_, err = e.s.CreateUser(e.Context(), e.admin, session.NewUser{Name: "shop/43"})
	e.wantCode("create an account named like an application user", err, session.CodeInvalid)
	_, err = e.s.Login(e.Context(), e.admin, session.Login{User: "shop/43", Trusted: true})
	e.wantCode("a trusted login of an application user", err, session.CodeInvalid)
}

func listsOfValues(e *env) {
	one, other := e.appClients(session.Application{Name: "shop"})
	const sessions = 25
	for i := range sessions {
		one.set(fmt.Sprint(i), fmt.Sprint(i), "")
	}
	one.do("set", "plain", "p")
	var names []string
	for cursor, more := "0", true; more; more = cursor != "0" {
		page := other.do("scan", cursor, "match", "sess:*")
		for _, key := range page.Elems[1].Elems {
			names = append(names, key.Str)
		}
		cursor = page.Elems[0].Str
	}
	if len(names) != sessions {
		e.Fatalf("got %d keys", len(names))
	}
	one.want("by its listed name", strings.TrimPrefix(names[7], "sess:"), "7")
	other.expect("26", "dbsize")
	one.expect("25", append([]string{"del"}, names...)...)
	other.expect(`["plain"]`, "keys", "*")
}

func administeredApplications(e *env) {
	made, opened := e.application(session.Application{Name: "shop", SessionPatterns: []string{"sess:{id}"}})
	if made.Policy != contract.PresetApplication {
		e.Errorf("made %+v", made)
	}
	_, err := e.s.CreateApplication(e.Context(), e.admin, session.Application{Name: "SHOP"})
	e.wantCode("make it twice", err, session.CodeExists)
	_, err = e.s.CreateApplication(e.Context(), e.admin, session.Application{Name: "x", Policy: "missing"})
	e.wantCode("under a policy that there is not", err, session.CodeNotFound)
	_, err = e.s.CreateApplication(e.Context(), contract.Call{Key: made.Key}, session.Application{Name: "forum"})
	e.wantCode("an application makes another one", err, session.CodeUnauthenticated)
	_, err = e.s.Login(e.Context(), contract.Call{Key: made.Key}, session.Login{User: "ada", Trusted: true})
	e.wantCode("an application attempts a trusted login", err, session.CodeUnauthenticated)

	change := session.ApplicationChange{Realm: new("customers")}
	a, _, err := e.other.UpdateApplication(e.Context(), e.admin, "shop", change)
	if err != nil || a.Realm != "customers" || !slices.Equal(a.SessionPatterns, made.SessionPatterns) {
		e.Errorf("changed: %+v, %v", a, err)
	}
	second, err := e.other.IssueApplicationKey(e.Context(), e.admin, "shop")
	e.ok("issue another key", err)
	if second.Key == made.Key || second.Realm != "customers" {
		e.Errorf("got %+v", second.Application)
	}
	_, err = e.s.OpenKeyspace(e.Context(), contract.Call{Key: second.Key}, "shop")
	e.ok("open with the second key", err)
	all, _, err := e.other.ListApplications(e.Context(), e.admin)
	if err != nil || len(all) != 1 || all[0].Realm != "customers" {
		e.Errorf("listed %+v, %v", all, err)
	}

	shop := appClient{e, opened[0], made.Key}
	shop.do("set", "plain", "x", "ex", "60")
	shop.set("a", "1", "42")
	shop.set("b", "2", "")
	revoked, err := e.other.DeleteApplication(e.Context(), e.admin, "Shop")
	if err != nil || revoked.Count != 2 {
		e.Errorf("deleted with %d sessions, %v; want 2", revoked.Count, err)
	}
	e.wantCode("read after that", shop.try("get", "plain").Err, session.CodeUnauthenticated)
	e.wantCode("write after that", shop.try("set", "plain", "y").Err, session.CodeUnauthenticated)
	_, _, err = e.s.GetApplication(e.Context(), e.admin, "shop")
	e.wantCode("show it after that", err, session.CodeNotFound)
	shop, _ = e.appClients(session.Application{Name: "shop"}) // the name is free
	shop.expect("0", "dbsize")
}
