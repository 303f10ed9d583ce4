package fsm_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/keyseal"
	"github.com/hydrastore/hydrastore/session"
)

// An import rejects what Restore would reject, and names the invalid field.
func TestImportSessions_Validates(t *testing.T) {
	t.Parallel()
	with := func(change func(*fsmpb.StoredSession)) []*fsmpb.StoredSession {
		s := importedSessionOfAnn(2)
		change(s)
		return []*fsmpb.StoredSession{importedSessionOfAnn(1), s}
	}
	many := func(n int) (all []*fsmpb.StoredSession) {
		for i := range n {
			all = append(all, importedSessionOfAnn(i+1))
		}
		return all
	}
	key := func(hash []byte, grace int64, sealed []byte) *fsmpb.RetiredKey {
		return &fsmpb.RetiredKey{Hash: hash, GraceMs: grace, Sealed: sealed}
	}
	retire := func(keys ...*fsmpb.RetiredKey) []*fsmpb.StoredSession {
		return with(func(s *fsmpb.StoredSession) { s.Retired = keys })
	}
	successor := bytes.Repeat([]byte{1}, keyseal.SuccessorBytes)
	tooManyKeys := make([]*fsmpb.RetiredKey, contract.MaxRetiredKeys+1)
	for i := range tooManyKeys {
		tooManyKeys[i] = key(bytesOf(keyOf(100+i)), 0, nil)
	}
	longest := contract.MaxRotateGrace.Milliseconds()
	for name, c := range map[string]struct {
		sessions []*fsmpb.StoredSession
		code     session.Code
		field    string
	}{
		"whole":     {with(func(*fsmpb.StoredSession) {}), codeOK, ""},
		"most":      {many(fsm.MaxImport), codeOK, ""},
		"more":      {many(fsm.MaxImport + 1), codeTooLarge, "sessions"},
		"short key": {with(func(s *fsmpb.StoredSession) { s.KeyHash = s.KeyHash[1:] }), codeInvalid, "key_hash"},
		"short id":  {with(func(s *fsmpb.StoredSession) { s.Id = s.Id[1:] }), codeInvalid, "id"},
		"the same key": {with(func(s *fsmpb.StoredSession) { s.KeyHash = bytesOf(keyOf(1)) }), codeInvalid,
			"key_hash"},
		"the same id":            {with(func(s *fsmpb.StoredSession) { s.Id = bytesOf(idOf(1)) }), codeInvalid, "id"},
		"unknown user":           {with(func(s *fsmpb.StoredSession) { s.User = "bob" }), codeInvalid, "user"},
		"disabled user":          {with(func(s *fsmpb.StoredSession) { s.User = "off" }), codeInvalid, "user"},
		"unknown policy":         {with(func(s *fsmpb.StoredSession) { s.Policy = "web" }), codeInvalid, "policy"},
		"no number":              {with(func(s *fsmpb.StoredSession) { s.Number = 0 }), codeInvalid, "number"},
		"the same number":        {with(func(s *fsmpb.StoredSession) { s.Number = 1 }), codeInvalid, "number"},
		"number beyond the last": {with(func(s *fsmpb.StoredSession) { s.Number = 10_001 }), codeInvalid, "number"},
		"the last number":        {with(func(s *fsmpb.StoredSession) { s.Number = 10_000 }), codeOK, ""},
		"used in the future": {with(func(s *fsmpb.StoredSession) { s.LastUseMs = start + 1 }), codeInvalid,
			"last_use_ms"},
		"used now":   {with(func(s *fsmpb.StoredSession) { s.LastUseMs = start }), codeOK, ""},
		"never used": {with(func(s *fsmpb.StoredSession) { s.LastUseMs = -1 }), codeInvalid, "last_use_ms"},
		"created in the future": {with(func(s *fsmpb.StoredSession) { s.CreatedMs = start + 60_001 }), codeInvalid,
			"created_ms"},
		"never created": {with(func(s *fsmpb.StoredSession) { s.CreatedMs = -1 }), codeInvalid, "created_ms"},
		"active after its use": {with(func(s *fsmpb.StoredSession) { s.LastActivityMs = s.LastUseMs + 1 }), codeInvalid,
			"last_activity_ms"},
		"never active": {with(func(s *fsmpb.StoredSession) { s.LastActivityMs = -1 }), codeInvalid,
			"last_activity_ms"},
		"permanent and tickled": {with(func(s *fsmpb.StoredSession) { s.Permanent = true; s.LastActivityMs-- }), codeInvalid,
			"last_activity_ms"},
		"permanent, own idle": {with(func(s *fsmpb.StoredSession) { s.Permanent, s.IdleMs = true, ptr(int64(0)) }),
			codeInvalid, "idle_ms"},
		"window of nothing": {with(func(s *fsmpb.StoredSession) { s.WindowMs = 1 }), codeInvalid, "idle_ms"},
		"impossible idle":   {with(func(s *fsmpb.StoredSession) { s.IdleMs = ptr(int64(5)) }), codeInvalid, "idle_ms"},
		"window over idle": {with(func(s *fsmpb.StoredSession) { s.IdleMs, s.WindowMs = ptr(int64(1000)), 1001 }),
			codeInvalid, "idle_ms"},
		"negative window": {with(func(s *fsmpb.StoredSession) { s.IdleMs, s.WindowMs = ptr(int64(1000)), -1 }),
			codeInvalid, "idle_ms"},
		"bound to nowhere": {with(func(s *fsmpb.StoredSession) { s.BindAddress = true }), codeInvalid, "bind_address"},
		"short address":    {with(func(s *fsmpb.StoredSession) { s.Address = []byte{1} }), codeInvalid, "address"},
		"no role":          {with(func(s *fsmpb.StoredSession) { s.Roles = nil }), codeInvalid, "roles"},
		"unknown role":     {with(func(s *fsmpb.StoredSession) { s.Roles = []fsmpb.Role{9} }), codeInvalid, "roles"},
		"no method":        {with(func(s *fsmpb.StoredSession) { s.Methods = nil }), codeInvalid, "methods"},
		"unknown method": {with(func(s *fsmpb.StoredSession) { s.Methods = []fsmpb.Method{9} }), codeInvalid,
			"methods"},
		"long agent": {with(func(s *fsmpb.StoredSession) {
			s.UserAgent = strings.Repeat("a",
				contract.MaxUserAgentBytes+1)
		}), codeTooLarge, "user_agent"},
		"highest version": {with(func(s *fsmpb.StoredSession) { s.AttributesVersion = 1 << 60 }), codeOK, ""},
		"higher version": {with(func(s *fsmpb.StoredSession) { s.AttributesVersion = 1<<60 + 1 }), codeInvalid,
			"attributes_version"},
		"an attribute twice": {with(func(s *fsmpb.StoredSession) {
			s.Attributes = []*fsmpb.Attribute{{Name: "a"},
				{Name: "a"}}
		}), codeInvalid, "attributes"},
		"unknown seal key": {with(func(s *fsmpb.StoredSession) {
			s.Attributes = []*fsmpb.Attribute{{Name: "a", Value: sealedValue(7, 'a')}}
		}), codeConflict, "attributes"},
		"proved in the future": {with(func(s *fsmpb.StoredSession) { s.AuthMs = start + 1 }), codeInvalid, "auth_ms"},
		"never proved":         {with(func(s *fsmpb.StoredSession) { s.AuthMs = 0 }), codeInvalid, "auth_ms"},
		"retired": {retire(key(bytesOf(keyOf(50)), 0, nil), key(bytesOf(keyOf(51)), start+longest,
			successor)), codeOK, ""},
		"its key retired":       {retire(key(bytesOf(keyOf(2)), 0, nil)), codeInvalid, "key_hash"},
		"another's key retired": {retire(key(bytesOf(keyOf(1)), 0, nil)), codeInvalid, "key_hash"},
		"retired twice": {retire(key(bytesOf(keyOf(50)), 0, nil), key(bytesOf(keyOf(50)), 0, nil)), codeInvalid,
			"key_hash"},
		"short retired":           {retire(key([]byte("short"), 0, nil)), codeInvalid, "retired"},
		"grace without successor": {retire(key(bytesOf(keyOf(50)), start+1, nil)), codeInvalid, "retired"},
		"successor without grace": {retire(key(bytesOf(keyOf(50)), 0, successor)), codeInvalid, "retired"},
		"short successor":         {retire(key(bytesOf(keyOf(50)), start+1, successor[1:])), codeInvalid, "retired"},
		"graces fall": {retire(key(bytesOf(keyOf(50)), start+2, successor), key(bytesOf(keyOf(51)), start+1,
			successor)), codeInvalid, "retired"},
		"grace too long": {retire(key(bytesOf(keyOf(50)), start+longest+1, successor)), codeInvalid, "grace_ms"},
		"too many keys":  {retire(tooManyKeys...), codeInvalid, "retired"},
		"most keys":      {retire(tooManyKeys[1:]...), codeOK, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := restoringLog(t, fsm.Options{})
			l.must(importUsers(&fsmpb.ImportUsers{Origin: "source", Users: []*fsmpb.StoredUser{{Name: "cid", LastNumber: 10_000},
				{
					Name:       "off",
					LastNumber: 100,
					Account:    &fsmpb.StoredAccount{Roles: []fsmpb.Role{plain}, Version: 1, Disabled: true},
				}}}))
			if c.code != codeOK {
				wantRejection(l, sessionsOf(c.sessions...), c.code, c.field)
				return
			}
			if r := l.must(sessionsOf(c.sessions...)); r.GetCount() != uint64(len(c.sessions)) {
				t.Errorf("%d sessions are recorded, want %d", r.GetCount(), len(c.sessions))
			}
			snapshot := snapshotOf(t, l.m)
			if !bytes.Equal(snapshotOf(t, restored(t, snapshot, fsm.Options{})), snapshot) {
				t.Error("the restored state is another")
			}
			if r := l.must(sessionsOf(c.sessions...)); r.GetCount() != 0 {
				t.Errorf("the same again: %d are recorded, want 0", r.GetCount())
			}
			for i, change := range []func(*fsmpb.StoredSession){
				func(s *fsmpb.StoredSession) { s.UserAgent = "another" },
				func(s *fsmpb.StoredSession) { s.LastUseMs--; s.LastActivityMs = s.LastUseMs },
				func(s *fsmpb.StoredSession) { s.Retired = append(s.Retired[:0:0], key(bytesOf(keyOf(90)), 0, nil)) },
				func(s *fsmpb.StoredSession) { s.Attributes = []*fsmpb.Attribute{{Name: "new"}} },
				func(s *fsmpb.StoredSession) { s.LastActivityMs-- },
				func(s *fsmpb.StoredSession) { s.IdleMs = ptr(int64(77_000)) },
			} {
				other := proto.Clone(c.sessions[0]).(*fsmpb.StoredSession)
				change(other)
				if r := l.do(sessionsOf(other)); codeOf(r) != codeConflict || fieldOf(r) != "id" {
					t.Errorf("change %d: got %v %q, want a conflict", i, codeOf(r), fieldOf(r))
				}
			}
			other := importedSessionOfAnn(9_000)
			other.User, other.KeyHash = "cid", c.sessions[0].KeyHash
			wantRejection(l, sessionsOf(other), codeConflict, "key_hash")
		})
	}
}

func TestImportUsers_Validates(t *testing.T) {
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
				contract.MaxPoliciesPerUser+1)
		}), codeTooLarge, "policies"},
		"unknown seal key": {with(func(u *fsmpb.StoredUser) { u.Account.Md5Verifier = sealedMD5(9, 'm') }), codeInvalid,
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
			l := restoringLog(t, fsm.Options{})
			l.must(sealCommand(putSealKey(0)))
			command := importUsers(&fsmpb.ImportUsers{Origin: "source", Users: c.users})
			if c.code != codeOK {
				wantRejection(l, command, c.code, c.field)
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
			r := l.do(importUsers(&fsmpb.ImportUsers{Origin: "source", Users: []*fsmpb.StoredUser{other}}))
			if codeOf(r) == codeOK || (fieldOf(r) != "user" && fieldOf(r) != "last_number") {
				t.Errorf("another one of that name: got %v %q", codeOf(r), fieldOf(r))
			}
		})
	}
}

// Orphans are removed gradually, and their session numbers are not reused.
func TestImport_RemovesOrphans(t *testing.T) {
	t.Parallel()
	l := restoringLog(t, fsm.Options{RemovalsPerEntry: 2})
	for i := range 5 {
		l.must(
			importUsers(
				&fsmpb.ImportUsers{
					Origin: "source",
					Users:  []*fsmpb.StoredUser{{Name: fmt.Sprintf("bare-%d", i), LastNumber: uint64(20_000 + i)}},
				},
			),
		)
	}
	l.must(sessionsOf(importedSessionOfAnn(1)))
	l.m = restored(t, snapshotOf(t, l.m), fsm.Options{RemovalsPerEntry: 2})
	l.must(finishImport("source", 0, 1))
	l.must(create(trustedLogin(500, "bare-3")))
	for _, want := range []int{4, 2, 2} { // ann and bare-3 have sessions
		if got := l.m.Stats().UsersWithoutAccount; got != want {
			t.Errorf("%d users without account, want %d", got, want)
		}
		if ms, _ := l.m.NextDeadlineMS(); (ms == l.m.ClockMS()) != (want > 2) {
			t.Errorf("with %d users without account the next deadline is %d", want, ms)
		}
		l.m = restored(t, snapshotOf(t, l.m), fsm.Options{RemovalsPerEntry: 2})
		l.apply()
	}
	if n := l.must(create(trustedLogin(501, "new"))).GetSession().Number; n <= 20_004 {
		t.Errorf("a new user's first session has number %d, which another user's had", n)
	}
	if n := l.must(create(trustedLogin(502, "bare-3"))).GetSession().Number; n != 20_005 {
		t.Errorf("number %d, want 20005: one more than the user's last but one", n)
	}
}

func TestImportUsers_LimitsApplications(t *testing.T) {
	t.Parallel()
	var users []*fsmpb.StoredUser
	for i := range contract.MaxApplications + 1 {
		users = append(users, &fsmpb.StoredUser{Name: fmt.Sprint("app-", i), Account: &fsmpb.StoredAccount{
			Roles: []fsmpb.Role{service}, Version: 1, Application: &fsmpb.StoredApplication{
				Settings: &fsmpb.ApplicationSettings{Policy: "default"}, Salt: bytesOf(keyOf(i)),
			},
		}})
	}
	l := restoringLog(t, fsm.Options{})
	wantRejection(l, importUsers(&fsmpb.ImportUsers{Origin: "source", Users: users}), codeInvalid, "application")
	for _, want := range []uint64{contract.MaxApplications, 0} {
		if got := l.must(importUsers(&fsmpb.ImportUsers{Origin: "source", Users: users[1:]})).GetCount(); got != want {
			t.Errorf("imported %d users, want %d", got, want)
		}
	}
}
