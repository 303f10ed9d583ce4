package fsm_test

import (
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
)

// The caller is authorized at the command's position in the log, not when it was proposed.
func TestAuthorize_AtApplyTime(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	v := l.must(putUser(account("svc", "hash", service))).GetVersion()
	l.must(loginRequest(1, "svc", v))
	l.must(create(trustedLogin(2, "ann")))
	by := func(n int, a *fsmpb.Caller) *fsmpb.Command {
		c := trustedLogin(n, "bob")
		c.Caller = a
		return create(c)
	}
	l.must(by(10, callerKey(1, service, admin)))
	l.wantCode(by(11, callerKey(2)), codeForbidden) // a plain user cannot perform trusted logins
	l.wantCode(by(11, callerKey(1, admin)), codeForbidden)
	l.wantCode(by(11, callerKey(99)), codeUnauthenticated)
	results := l.apply(revokeKey(1), by(12, callerKey(1, service))).Batches[0].Results
	if codeOf(results[1]) != codeUnauthenticated {
		t.Fatalf("got %v", results[1])
	}
	l.wantLive(12, false)
	// An owner's own session, and another's.
	l.must(create(trustedLogin(3, "ann")))
	own := &fsmpb.Caller{KeyHash: bytesOf(keyOf(2)), AnyOf: []fsmpb.Role{admin}, OrOwner: true}
	l.wantCode(revoke(&fsmpb.RevokeSession{Id: bytesOf(idOf(10)), Caller: own}), codeNotFound)
	l.must(revoke(&fsmpb.RevokeSession{Id: bytesOf(idOf(3)), Caller: own}))
	r := l.must(revokeMany(&fsmpb.RevokeSessions{Ids: [][]byte{bytesOf(idOf(10)), bytesOf(idOf(2))}, Caller: own}))
	if r.GetCount() != 1 {
		t.Fatalf("%d ended, want the own one alone", r.GetCount())
	}
	l.wantLive(10, true)
	l.wantCode(
		revokeUser(&fsmpb.RevokeUserSessions{User: "bob", Caller: own}),
		codeUnauthenticated,
	) // it has just ended itself
}

// A password-authenticated command is authorized against the record that the password was verified with.
func TestAuthorize_RechecksVerifiedUser(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(putUser(account("ann", "one")))
	l.must(putUser(account("bob", "one")))
	u, _ := l.m.User("ann")
	l.must(create(trustedLogin(1, "ann")))
	l.must(create(trustedLogin(2, "bob")))
	l.must(create(trustedLogin(3, "carl")))
	own := func(user string, version uint64) *fsmpb.Caller {
		a := verified(user, version)
		a.OrOwner, a.AnyOf = true, []fsmpb.Role{admin}
		return a
	}
	revokeOf := func(user string, a *fsmpb.Caller) *fsmpb.Command {
		return revokeUser(&fsmpb.RevokeUserSessions{User: user, Caller: a})
	}
	both := func(a *fsmpb.Caller) *fsmpb.Command {
		return revokeMany(&fsmpb.RevokeSessions{Ids: [][]byte{hash16(1), hash16(2)}, Caller: a})
	}
	external := own("carl", 0)
	external.Verified.External = true
	twice := own("ann", u.Version)
	twice.KeyHash = bytesOf(keyOf(1))
	l.wantCode(revokeOf("ann", own("ann", u.Version-1)), codeUnauthenticated)
	l.wantCode(revokeOf("ann", own("unknown", 0)), codeUnauthenticated)
	l.wantCode(revokeOf("bob", own("ann", u.Version)), codeForbidden)
	l.wantCode(revokeOf("ann", twice), codeInvalid)
	l.wantCode(revokeOf("ann", external), codeForbidden)
	if r := l.must(both(own("ann", u.Version))); r.GetCount() != 1 {
		t.Fatalf("ended %d", r.GetCount())
	}
	if r := l.must(revokeOf("carl", external)); r.GetCount() != 1 {
		t.Fatalf("ended %d of carl's", r.GetCount())
	}
	l.must(create(trustedLogin(4, "ann")))
	l.must(updateUser("ann", func(c *fsmpb.PutUser) { c.Disabled = ptr(true) }))
	u, _ = l.m.User("ann")
	l.wantCode(revokeOf("ann", own("ann", u.Version)), codeUnauthenticated)
}
