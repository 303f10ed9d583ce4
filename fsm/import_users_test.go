package fsm_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

func TestImportUsersJudges(t *testing.T) {
	t.Parallel()
	with := func(change func(*fsmpb.StoredUser)) []*fsmpb.StoredUser {
		u := &fsmpb.StoredUser{Name: "bob", LastNumber: 4, Account: &fsmpb.StoredAccount{
			Roles: []fsmpb.Role{
				plain,
			}, PasswordHash: "$hash", Policies: []string{"default"}, CreatedMs: start - 1, Version: 100, Md5Login: true}}
		change(u)
		return []*fsmpb.StoredUser{{Name: "cid"}, u}
	}
	many := func(n int) (all []*fsmpb.StoredUser) {
		for i := range n {
			all = append(all, &fsmpb.StoredUser{Name: fmt.Sprintf("user-%d", i)})
		}
		return all
	}
	for name, c := range map[string]struct {
		users []*fsmpb.StoredUser
		code  session.Code
		field string
	}{
		"whole":    {with(func(*fsmpb.StoredUser) {}), codeOK, ""},
		"most":     {many(fsm.MaxImport), codeOK, ""},
		"more":     {many(fsm.MaxImport + 1), codeTooLarge, "users"},
		"twice":    {with(func(u *fsmpb.StoredUser) { u.Name = "cid" }), codeInvalid, "user"},
		"nameless": {with(func(u *fsmpb.StoredUser) { u.Name = "" }), codeInvalid, "user"},
		"long name": {with(func(u *fsmpb.StoredUser) { u.Name = strings.Repeat("n", session.MaxUserNameBytes+1) }),
			codeInvalid, "user"},
		"highest number": {with(func(u *fsmpb.StoredUser) { u.LastNumber = 1 << 60 }), codeOK, ""},
		"higher number":  {with(func(u *fsmpb.StoredUser) { u.LastNumber = 1<<60 + 1 }), codeInvalid, "last_number"},
		"sealed preference": {with(func(u *fsmpb.StoredUser) {
			u.Preferences = []*fsmpb.Attribute{{Name: "a",
				Value: sealedValue(1, 'a')}}
		}), codeInvalid, "preferences"},
		"a preference twice": {with(func(u *fsmpb.StoredUser) {
			u.Preferences = []*fsmpb.Attribute{{Name: "a"},
				{Name: "a"}}
		}), codeInvalid, "preferences"},
		"no role":        {with(func(u *fsmpb.StoredUser) { u.Account.Roles = nil }), codeInvalid, "roles"},
		"unknown role":   {with(func(u *fsmpb.StoredUser) { u.Account.Roles = []fsmpb.Role{9} }), codeInvalid, "roles"},
		"no version":     {with(func(u *fsmpb.StoredUser) { u.Account.Version = 0 }), codeInvalid, "version"},
		"higher version": {with(func(u *fsmpb.StoredUser) { u.Account.Version = 101 }), codeInvalid, "version"},
		"never created":  {with(func(u *fsmpb.StoredUser) { u.Account.CreatedMs = -1 }), codeInvalid, "created_ms"},
		"created too late": {with(func(u *fsmpb.StoredUser) { u.Account.CreatedMs = fsm.MaxClockMS + 1 }), codeInvalid,
			"created_ms"},
		"long hash": {with(func(u *fsmpb.StoredUser) {
			u.Account.PasswordHash = strings.Repeat("h",
				fsm.MaxPasswordHashBytes+1)
		}), codeTooLarge, "password_hash"},
		"unknown policy": {with(func(u *fsmpb.StoredUser) { u.Account.Policies = []string{"web"} }), codeInvalid,
			"policies"},
		"a policy twice": {with(func(u *fsmpb.StoredUser) { u.Account.Policies = []string{"default", "default"} }),
			codeInvalid, "policies"},
		"too many policies": {with(func(u *fsmpb.StoredUser) {
			u.Account.Policies = make([]string,
				session.MaxPoliciesPerUser+1)
		}), codeTooLarge, "policies"},
		"sealed by nobody": {with(func(u *fsmpb.StoredUser) { u.Account.Md5Verifier = sealedMD5(9, 'm') }), codeInvalid,
			"md5_login"},
		"verified": {with(func(u *fsmpb.StoredUser) { u.Account.Md5Verifier = sealedMD5(1, 'm') }), codeOK, ""},
		"verifier not wanted": {with(func(u *fsmpb.StoredUser) {
			u.Account.Md5Verifier, u.Account.Md5Login = sealedMD5(1,
				'm'), false
		}), codeInvalid, "md5_login"},
		"verifier of nothing": {with(func(u *fsmpb.StoredUser) {
			u.Account.Md5Verifier, u.Account.PasswordHash = sealedMD5(1,
				'm'), ""
		}), codeInvalid, "md5_login"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := filling(t, fsm.Options{})
			l.must(sealCommand(putSealKey(0)))
			command := importUsers(&fsmpb.ImportUsers{Origin: "home", Users: c.users})
			if c.code != codeOK {
				wantRefusal(l, command, c.code, c.field)
				return
			}
			for _, want := range []int{len(c.users), 0} {
				if r := l.must(command); r.GetCount() != uint64(want) {
					t.Errorf("%d users are recorded, want %d", r.GetCount(), want)
				}
			}
			snapshot := snapshotOf(t, l.m)
			if !bytes.Equal(snapshotOf(t, restored(t, snapshot, fsm.Options{})), snapshot) {
				t.Error("the restored state is another")
			}
			other := proto.Clone(c.users[1]).(*fsmpb.StoredUser)
			other.LastNumber++
			r := l.do(importUsers(&fsmpb.ImportUsers{Origin: "home", Users: []*fsmpb.StoredUser{other}}))
			if codeOf(r) == codeOK || fieldOf(r) != "user" && fieldOf(r) != "last_number" {
				t.Errorf("another one of that name: got %v %q", codeOf(r), fieldOf(r))
			}
		})
	}
}

// TestUsersWithoutSessionsGoAfterAnImport, one by one, and leave their numbers.
func TestUsersWithoutSessionsGoAfterAnImport(t *testing.T) {
	t.Parallel()
	l := filling(t, fsm.Options{EndsPerEntry: 2})
	for i := range 5 {
		l.must(
			importUsers(
				&fsmpb.ImportUsers{
					Origin: "home",
					Users:  []*fsmpb.StoredUser{{Name: fmt.Sprintf("bare-%d", i), LastNumber: uint64(20_000 + i)}},
				},
			),
		)
	}
	l.must(sessionsOf(moved(1)))
	l.m = restored(t, snapshotOf(t, l.m), fsm.Options{EndsPerEntry: 2})
	l.must(finishImport("home", 0, 1))
	l.must(create(vouched(500, "bare-3")))
	for _, want := range []int{4, 2, 2} { // ann and bare-3 have sessions
		if got := l.m.Stats().ShellUsers; got != want {
			t.Errorf("%d users without account, want %d", got, want)
		}
		if ms, _ := l.m.NextDeadlineMS(); (ms == l.m.ClockMS()) != (want > 2) {
			t.Errorf("with %d users without account the next deadline is %d", want, ms)
		}
		l.m = restored(t, snapshotOf(t, l.m), fsm.Options{EndsPerEntry: 2})
		l.apply()
	}
	if n := l.must(create(vouched(501, "new"))).GetSession().Number; n <= 20_004 {
		t.Errorf("a new user's first session has number %d, which another user's had", n)
	}
	if n := l.must(create(vouched(502, "bare-3"))).GetSession().Number; n != 20_005 {
		t.Errorf("number %d, want 20005: one more than the user's last but one", n)
	}
}
