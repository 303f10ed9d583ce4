package servicetest_test

import (
	"fmt"
	"slices"
	"time"

	"github.com/hydrastore/hydrastore/session"
)

// application makes one and opens it at each service.
func (e *env) application(a session.Application) (session.NewApplication, []*session.OpenedApplication) {
	e.Helper()
	made, err := e.s.CreateApplication(e.Context(), e.admin, a)
	e.ok("make application "+a.Name, err)
	opened := make([]*session.OpenedApplication, len(e.services))
	for i, s := range e.services {
		opened[i], err = s.OpenApplication(e.Context(), session.Call{Key: made.Key, Address: home}, a.Name)
		e.ok("open application "+a.Name, err)
	}
	return made, opened
}

// keeper is an application at one service, as a session library sees it.
type keeper struct {
	*env
	s session.Service
	a *session.OpenedApplication
}

// keepers are an application at two of the services, or twice at the only one.
func (e *env) keepers(a session.Application) (one, other keeper) {
	_, opened := e.application(a)
	return keeper{e, e.s, opened[0]}, keeper{e, e.other, opened[len(opened)-1]}
}

func (k keeper) name(name string) session.ValueName { return k.a.Name([]byte("sess:"+name), "sess:") }

func (k keeper) get(name string) session.Value {
	k.Helper()
	values, err := k.s.ReadValues(k.Context(), k.a, nil, []session.ValueName{k.name(name)})
	k.ok("read "+name, err)
	return values[0]
}

func (k keeper) want(what, name, text string) session.Value {
	k.Helper()
	v := k.get(name)
	if string(v.Text) != text {
		k.Errorf("%s: got %q, want %q", what, v.Text, text)
	}
	return v
}

func (k keeper) change(changes ...session.ValueChange) []session.ValueResult {
	k.Helper()
	results, done, err := k.s.ChangeValues(k.Context(), k.a, changes, nil)
	if err != nil || !done || len(results) != len(changes) {
		k.Fatalf("change: %v, done %v, %d results", err, done, len(results))
	}
	return results
}

// set saves a session for half an hour. user nil = the value does not tell whose it is.
func (k keeper) set(name, text string, user *string) {
	k.Helper()
	k.change(session.ValueChange{
		Operation: session.SetText, Name: k.name(name), Text: []byte(text), TTL: 30 * time.Minute, User: user,
	})
}

func (k keeper) delete(name string) session.ValueResult {
	k.Helper()
	return k.change(session.ValueChange{Operation: session.DeleteValue, Name: k.name(name)})[0]
}

func applicationsKeepSessions(e *env) {
	one, other := e.keepers(session.Application{Name: "Shop"})
	one.want("nothing yet", "a", "")
	one.set("a", "first", nil)
	v := other.want("saved", "a", "first")
	if v.Kind != session.TextValue || v.TTL != 30*time.Minute || v.Generation == 0 {
		e.Errorf("got %+v", v)
	}
	if other.s.PeekValue(other.a, other.name("a")).Kind != session.TextValue {
		e.Error("a node does not know what it has just read")
	}
	watch := []session.ValueWatch{{Name: one.name("a"), Version: v.Version}}
	set := session.ValueChange{Operation: session.SetText, Name: one.name("a"), Text: []byte("second"), KeepTTL: true}
	for _, want := range []bool{true, false} {
		_, done, err := one.s.ChangeValues(e.Context(), one.a, []session.ValueChange{set}, watch)
		if err != nil || done != want {
			e.Errorf("a change that watches: done %v, %v; want %v", done, err, want)
		}
	}
	other.want("changed once", "a", "second")
	got := other.change(session.ValueChange{Name: one.name("a")}, session.ValueChange{Name: one.name("b")})
	if !got[0].Done || string(got[0].Value.Text) != "second" || got[1].Done || got[1].Value.Kind != session.NoValue {
		e.Errorf("reads among changes: %+v", got)
	}
	if !other.delete("a").Done || one.delete("a").Done {
		e.Error("want one end of one session")
	}
	one.want("deleted", "a", "")
}

// An application sees its own sessions alone, and nobody else opens them.
func applicationsAreApart(e *env) {
	shop, _ := e.keepers(session.Application{Name: "shop"})
	forum, _ := e.keepers(session.Application{Name: "forum"})
	shop.set("a", "of the shop", nil)
	forum.want("of another application", "a", "")
	second := *shop.a
	second.Database = 1
	keeper{e, e.s, &second}.want("of another database", "a", "")

	_, err := e.s.OpenApplication(e.Context(), shop.a.Call, "forum")
	e.code("open another application", err, session.CodeUnauthenticated)
	_, err = e.s.OpenApplication(e.Context(), e.admin, "")
	e.code("open with an admin's key", err, session.CodeUnauthenticated)
	_, err = e.s.OpenApplication(e.Context(), session.Call{Key: shop.a.Call.Key}, "")
	e.ok("open without a name", err)

	taken := *forum.a
	taken.Application.Name = "shop"
	_, err = e.s.ReadValues(e.Context(), &taken, nil, []session.ValueName{shop.name("a")})
	e.code("read with another's key", err, session.CodeUnauthenticated)
}

// TestUsesOfApplications: what a library writes on every request costs nothing while it changes nothing.
func applicationUses(e *env) {
	one, other := e.keepers(session.Application{Name: "shop"})
	one.set("a", "text", nil)
	before := one.get("a")
	touch := func(k keeper, o session.ValueOperation) session.ValueResult {
		return k.change(session.ValueChange{Operation: o, Name: k.name("a"), TTL: 30 * time.Minute})[0]
	}
	for _, o := range []session.ValueOperation{session.TouchValue, session.SetTTL} {
		if !touch(one, o).Done {
			e.Errorf("operation %d on a session that lives", o)
		}
	}
	if after := one.get("a"); !after.UsedAt.Equal(before.UsedAt) {
		e.Errorf("a use at once was written: %v, %v", before.UsedAt, after.UsedAt)
	}
	for range 4 { // two hours of uses, at alternate services
		e.pass(29 * time.Minute)
		if !touch(other, session.TouchValue).Done {
			e.Fatal("a session ended although it was used")
		}
		one, other = other, one
	}
	one.want("used for two hours", "a", "text")
	e.pass(32 * time.Minute)
	one.want("not used for longer than its time", "a", "")
	if touch(one, session.TouchValue).Done {
		e.Error("what has ended was touched")
	}
}

// A request that was under way during a log-out brings no session back; the next log-in under the same name works.
func applicationLogOutIsFinal(e *env) {
	one, other := e.keepers(session.Application{Name: "shop"})
	one.set("a", "ann", ptr("ann"))
	one.get("a")
	other.delete("a")
	one.set("a", "late", ptr("ann"))
	other.want("saved by a request that was under way", "a", "")
	one.set("a", "ann again", ptr("ann")) // it has looked, at another service
	other.want("the next log-in", "a", "ann again")

	other.delete("a")
	if got := other.change(session.ValueChange{Name: one.name("a")})[0]; got.Done {
		e.Errorf("got %+v", got)
	}
	one.set("a", "once more", ptr("ann"))
	other.want("a log-in after a read among changes", "a", "once more")
}

// A person is listed with its sessions of all applications that share a table of users, and ends with them.
func personsOfApplications(e *env) {
	shop, _ := e.keepers(session.Application{Name: "shop", People: "customers"})
	forum, _ := e.keepers(session.Application{Name: "forum", People: "customers"})
	other, _ := e.keepers(session.Application{Name: "other"})
	shop.set("a", "1", ptr("Ann"))
	forum.set("b", "2", ptr("Ann"))
	other.set("c", "3", ptr("Ann"))
	shop.set("v", "4", ptr(""))
	e.wantOwners("the person's", session.Filter{User: "CUSTOMERS/Ann"}, "shop customers/Ann", "forum customers/Ann")
	e.wantOwners("another spelling", session.Filter{User: "customers/ann"})
	e.wantOwners("another table's", session.Filter{User: "other/Ann"}, "other other/Ann")
	e.wantOwners("visitors", session.Filter{User: "shop/"}, "shop visitor")
	e.wantOwners("an application's", session.Filter{Application: "Shop"}, "shop customers/Ann", "shop visitor")

	revoked, err := e.s.RevokeUserSessions(e.Context(), e.admin, "customers/Ann", session.UserSessions{})
	if err != nil || revoked.Count != 2 {
		e.Errorf("revoked %d, %v; want 2", revoked.Count, err)
	}
	shop.want("logged out of the shop", "a", "")
	forum.want("logged out of the forum", "b", "")
	other.want("somebody else's", "c", "3")
	revoked, err = e.s.RevokeSessions(e.Context(), e.admin, session.Filter{User: "other/Ann"})
	if err != nil || revoked.Count != 1 {
		e.Errorf("revoked %d by a filter, %v; want 1", revoked.Count, err)
	}
	other.want("logged out", "c", "")
}

func (e *env) wantOwners(what string, f session.Filter, want ...string) {
	e.Helper()
	list, err := e.other.ListSessions(e.Context(), e.admin, f, session.Page{})
	e.ok("list "+what, err)
	var got []string
	for _, s := range list.Items {
		owner := s.User
		if s.Visitor {
			owner += "visitor"
		}
		got = append(got, s.Application+" "+owner)
	}
	if !slices.Equal(got, want) {
		e.Errorf("%s: got %q, want %q", what, got, want)
	}
}

func disabledPersons(e *env) {
	shop, _ := e.keepers(session.Application{Name: "shop"})
	shop.set("a", "1", ptr("42"))
	_, err := e.s.UpdateUser(e.Context(), e.admin, "shop/42", session.UserChange{Disabled: ptr(true)})
	e.ok("disable a person", err)
	shop.want("disabled", "a", "")
	again := session.ValueChange{Operation: session.SetText, Name: shop.name("b"), Text: []byte("1"), User: ptr("42")}
	e.code("a log-in of somebody who is disabled", shop.change(again)[0].Err, session.CodeForbidden)
	got, err := e.s.GetUser(e.Context(), e.admin, "SHOP/42")
	if err != nil || got.Name != "shop/42" || !got.Disabled {
		e.Errorf("got %+v, %v", got, err)
	}
	_, err = e.s.UpdateUser(e.Context(), e.admin, "shop/42", session.UserChange{Disabled: ptr(false)})
	e.ok("enable a person", err)
	e.ok("a log-in after that", shop.change(again)[0].Err)

	for what, change := range map[string]session.UserChange{
		"a password": {Password: ptr("a good password")}, "roles": {Roles: &[]session.Role{session.RoleAdmin}},
		"a name": {Name: ptr("ann")}, "nothing": {},
	} {
		_, err := e.s.UpdateUser(e.Context(), e.admin, "shop/42", change)
		e.code("give a person "+what, err, session.CodeInvalid)
	}
	_, err = e.s.UpdateUser(e.Context(), e.admin, "shop/", session.UserChange{Disabled: ptr(true)})
	e.code("disable visitors", err, session.CodeInvalid)
	_, err = e.s.CreateUser(e.Context(), e.admin, session.NewUser{Name: "shop/43"})
	e.code("make an account like a person's", err, session.CodeInvalid)
	_, err = e.s.Login(e.Context(), e.admin, session.Login{User: "shop/43", Vouched: true})
	e.code("vouch for a person", err, session.CodeInvalid)
}

func listsOfValues(e *env) {
	one, other := e.keepers(session.Application{Name: "shop"})
	const sessions = 25
	for i := range sessions {
		one.set(fmt.Sprint(i), fmt.Sprint(i), nil)
	}
	one.change(session.ValueChange{Operation: session.SetText, Name: one.a.Name([]byte("plain"), ""), Text: []byte("p")})
	one.change(
		session.ValueChange{Operation: session.SetLock, Name: one.name("lock"), Text: []byte("l"), TTL: time.Minute},
	)
	filter := session.ValueFilter{Prefix: "sess:"}
	var ids []session.ID
	for cursor := ""; ; {
		page, next, err := other.s.ListValues(e.Context(), other.a, filter, cursor, 10)
		e.ok("list", err)
		for _, v := range page {
			ids = append(ids, v.ID)
		}
		if cursor = next; cursor == "" {
			break
		}
	}
	names, err := other.s.NamesOf(e.Context(), other.a, ids)
	e.ok("names", err)
	if len(names) != sessions || names[7] != one.name("7") {
		e.Errorf("got %d names", len(names))
	}
	count := func(f session.ValueFilter) int {
		n, err := other.s.CountValues(e.Context(), other.a, f)
		e.ok("count", err)
		return n
	}
	if n, all := count(filter), count(session.ValueFilter{}); n != sessions || all != sessions+1 {
		e.Errorf("counted %d with the prefix, %d in all", n, all)
	}
	_, _, err = one.s.ListValues(e.Context(), one.a, filter, "x", 1)
	e.code("a cursor of nothing", err, session.CodeInvalid)
	revoked, err := one.s.DeleteValues(e.Context(), one.a, filter)
	if err != nil || revoked.Count != sessions {
		e.Errorf("deleted %d, %v; want %d", revoked.Count, err, sessions)
	}
	if n := count(session.ValueFilter{}); n != 1 {
		e.Errorf("%d are left, want 1", n)
	}
}

func administeredApplications(e *env) {
	made, opened := e.application(session.Application{Name: "shop", Prefixes: []string{"s:"}})
	if made.Policy != session.PresetApplication {
		e.Errorf("made %+v", made)
	}
	_, err := e.s.CreateApplication(e.Context(), e.admin, session.Application{Name: "SHOP"})
	e.code("make it twice", err, session.CodeExists)
	_, err = e.s.CreateApplication(e.Context(), e.admin, session.Application{Name: "x", Policy: "missing"})
	e.code("under a policy that there is not", err, session.CodeNotFound)
	_, err = e.s.CreateApplication(e.Context(), session.Call{Key: made.Key}, session.Application{Name: "forum"})
	e.code("an application makes another one", err, session.CodeUnauthenticated)
	_, err = e.s.Login(e.Context(), session.Call{Key: made.Key}, session.Login{User: "ada", Vouched: true})
	e.code("an application logs somebody in without a password", err, session.CodeUnauthenticated)

	changed := made.Application
	changed.People = "customers"
	a, _, err := e.other.UpdateApplication(e.Context(), e.admin, changed)
	if err != nil || a.People != "customers" || !slices.Equal(a.Prefixes, made.Prefixes) {
		e.Errorf("changed: %+v, %v", a, err)
	}
	second, err := e.other.IssueApplicationKey(e.Context(), e.admin, "shop")
	e.ok("issue another key", err)
	if second.Key == made.Key || second.People != "customers" {
		e.Errorf("got %+v", second.Application)
	}
	_, err = e.s.OpenApplication(e.Context(), session.Call{Key: second.Key}, "shop")
	e.ok("open with the second key", err)
	all, _, err := e.other.ListApplications(e.Context(), e.admin)
	if err != nil || len(all) != 1 || all[0].People != "customers" {
		e.Errorf("listed %+v, %v", all, err)
	}

	shop := keeper{e, e.s, opened[0]}
	shop.set("a", "1", ptr("42"))
	shop.set("b", "2", ptr(""))
	revoked, err := e.other.DeleteApplication(e.Context(), e.admin, "Shop")
	if err != nil || revoked.Count != 2 {
		e.Errorf("deleted with %d sessions, %v; want 2", revoked.Count, err)
	}
	_, err = e.s.ReadValues(e.Context(), shop.a, nil, []session.ValueName{shop.name("a")})
	e.code("read after that", err, session.CodeUnauthenticated)
	_, _, err = e.s.ChangeValues(e.Context(), shop.a, []session.ValueChange{{
		Operation: session.SetText, Name: shop.name("a"), Text: []byte("1"),
	}}, nil)
	e.code("write after that", err, session.CodeUnauthenticated)
	_, _, err = e.s.GetApplication(e.Context(), e.admin, "shop")
	e.code("show it after that", err, session.CodeNotFound)
	e.application(session.Application{Name: "shop"}) // the name is free
}
