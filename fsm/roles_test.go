package fsm_test

import (
	"slices"
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

// setRoles changes a user's roles and returns its version.
func (l *log) setRoles(user string, roles ...fsmpb.Role) uint64 {
	l.t.Helper()
	return l.must(update(&fsmpb.PutUser{Name: user, Roles: &fsmpb.RoleList{Roles: roles}})).GetVersion()
}

// wantRoles checks a session's roles and its Rotate flag.
func (l *log) wantRoles(key int, rotate bool, want ...session.Role) {
	l.t.Helper()
	r, ok := l.m.SessionByKey(keyOf(key))
	if !ok || !slices.Equal(r.Roles, want) || r.Rotate != rotate {
		l.t.Fatalf("key %d: %v, roles %v, rotate %v; want roles %v, rotate %v", key, ok, r.Roles, r.Rotate, want, rotate)
	}
}

// A gained role needs a rotation, whose old key expires at once. A lost role applies immediately.
func TestRoles_GainNeedsRotation(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(putPolicy(timers("default", 3600_000, 0, 0)))
	l.must(putUser(account("root", "hash", admin)))
	v := l.must(putUser(account("ann", "hash", plain))).GetVersion()
	l.must(loginRequest(1, "ann", v))
	l.setRoles("ann", plain, admin)
	l.wantRoles(1, true, session.RoleUser)
	l.wantCode(revokeUser(&fsmpb.RevokeUserSessions{User: "bob", Caller: callerKey(1, admin)}), codeForbidden)
	r := l.must(rotate(rotationRequest(1, 2)))
	if !slices.Equal(r.GetSession().Roles, []fsmpb.Role{admin, plain}) || r.GetSession().Rotate {
		t.Fatalf("the rotation returned %v", r)
	}
	l.wantRoles(2, false, session.RoleAdmin, session.RoleUser)
	l.must(revokeUser(&fsmpb.RevokeUserSessions{User: "bob", Caller: callerKey(2, admin)}))
	if _, ok := l.m.SessionByKey(keyOf(1)); ok {
		t.Fatal("the key from before has come to an admin's session")
	}
	l.setRoles("ann", plain)
	l.wantRoles(2, true, session.RoleUser)
	l.wantCode(revokeUser(&fsmpb.RevokeUserSessions{User: "bob", Caller: callerKey(2, admin)}), codeForbidden)
	l.must(rotate(rotationRequest(2, 3))) // a loss is no reason to end the old key at once
	l.wantRoles(3, false, session.RoleUser)
	l.wantRoles(2, true, session.RoleUser)
	l.setRoles("ann", admin)
	l.wantRoles(3, true, session.RoleUser)
}

// A gained role ends the grace periods of all earlier keys, which would otherwise lead to the new rights.
func TestRoles_GainEndsGracePeriods(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(putPolicy(timers("default", 3600_000, 0, 0)))
	v := l.must(putUser(account("ann", "hash", plain))).GetVersion()
	l.must(loginRequest(1, "ann", v))
	l.must(rotate(rotationRequest(1, 2)))
	l.setRoles("ann", service)
	l.must(rotate(rotationRequest(2, 3)))
	l.wantRoles(3, false, session.RoleService)
	for _, key := range []int{1, 2} {
		if _, ok := l.m.SessionByKey(keyOf(key)); ok {
			t.Fatalf("key %d works", key)
		}
	}
	if ended := l.apply(touch(1)).Ended; len(ended) != 1 || ended[0].Cause != fsm.CauseReused {
		t.Fatalf("ended %+v", ended)
	}
}

// Roles are nested: an admin demoted to service has a service's rights, before and after a rotation.
func TestRoles_EffectiveAreIntersection(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		before, after []fsmpb.Role
		want          []session.Role
	}{
		{[]fsmpb.Role{admin}, []fsmpb.Role{plain}, []session.Role{"user"}},
		{[]fsmpb.Role{admin}, []fsmpb.Role{service}, []session.Role{"service"}},
		{[]fsmpb.Role{plain}, []fsmpb.Role{admin}, []session.Role{"user"}},
		{[]fsmpb.Role{service}, []fsmpb.Role{admin}, []session.Role{"service"}},
		{[]fsmpb.Role{admin, service, plain}, []fsmpb.Role{service, plain}, []session.Role{"service", "user"}},
		{[]fsmpb.Role{service}, []fsmpb.Role{plain}, []session.Role{"user"}},
	} {
		l := newLog(t, fsm.Options{})
		l.must(putUser(account("root", "hash", admin)))
		v := l.must(putUser(account("ann", "hash", c.before...))).GetVersion()
		l.must(loginRequest(1, "ann", v))
		l.setRoles("ann", c.after...)
		l.wantRoles(1, true, c.want...)
	}
}

// A session from a trusted login never gains roles that the user gets later, however often it rotates.
func TestRoles_TrustedLoginGainsNothing(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(create(trustedLogin(1, "ann")))
	v := l.must(putUser(&fsmpb.PutUser{Name: "ann", Mode: fsmpb.PutUser_MODE_CREATE,
		Roles: &fsmpb.RoleList{Roles: []fsmpb.Role{admin}}, Caller: system()})).
		GetVersion()
	l.wantRoles(1, false, session.RoleUser)
	l.must(rotate(rotationRequest(1, 2)))
	l.wantRoles(2, false, session.RoleUser)
	trusted := rotationRequest(2, 3)
	trusted.Caller, trusted.Reauthentication = system(), &fsmpb.Reauthentication{Trusted: true}
	l.wantCode(rotate(trusted), codeForbidden) // an admin cannot reauthenticate without a password
	proved := rotationRequest(2, 3)
	proved.Reauthentication = &fsmpb.Reauthentication{UserVersion: v}
	l.must(rotate(proved))
	l.wantRoles(3, false, session.RoleAdmin)
}
