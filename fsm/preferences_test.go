package fsm_test

import (
	"fmt"
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

// Preferences belong to the user, are shared by all its sessions, and are deleted with it.
func TestPreferences(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	prefer := func(key int, name, value string) *fsmpb.Command {
		return patchPreferences(
			&fsmpb.PatchPreferences{
				KeyHash: bytesOf(keyOf(key)),
				Changes: []*fsmpb.AttributeChange{{Name: name, Value: []byte(value)}},
			},
		)
	}
	want := func(name string, want string) {
		t.Helper()
		var got string
		for _, p := range l.m.Preferences(name) {
			got += p.Name + "=" + string(p.Value) + " "
		}
		if got != want {
			t.Errorf("preferences of %s: got %q, want %q", name, got, want)
		}
	}
	l.must(putUser(account("ann", "$hash", plain)))
	l.must(create(trustedLogin(1, "ann")))
	l.must(create(trustedLogin(2, "ann")))
	l.must(create(trustedLogin(3, "bob")))
	l.must(prefer(1, "colour", `"red"`))
	l.must(prefer(2, "colour", `"green"`))
	l.must(prefer(2, "size", `"9"`))
	l.must(prefer(3, "colour", `"blue"`))
	want("ann", `colour="green" size="9" `)
	want("bob", `colour="blue" `)
	want("unknown", "")
	l.must(revokeKey(1))
	l.must(revokeKey(2))
	l.must(revokeKey(3))
	want("ann", `colour="green" size="9" `) // an account keeps them without a session
	want("bob", "")                         // bob's record is gone
	l.m = restored(t, snapshotOf(t, l.m), fsm.Options{})
	want("ann", `colour="green" size="9" `)

	l.must(create(trustedLogin(4, "ann")))
	l.wantCode(prefer(4, "x", string(sealedValue(1, 'a'))), session.CodeInvalid)
	l.wantCode(prefer(4, "", "1"), session.CodeInvalid)
	l.wantCode(prefer(1, "x", "1"), session.CodeUnauthenticated)
	many := &fsmpb.PatchPreferences{KeyHash: bytesOf(keyOf(4))}
	for i := range session.MaxAttributes - 2 {
		many.Changes = append(many.Changes, &fsmpb.AttributeChange{Name: fmt.Sprintf("p%d", i), Value: []byte("1")})
	}
	l.must(patchPreferences(many))
	l.wantCode(prefer(4, "one more", "1"), session.CodeTooLarge)
	l.must(deleteUser(&fsmpb.DeleteUser{Name: "ann", Caller: system()}))
	l.must(putUser(account("ann", "$hash", plain)))
	want("ann", "") // another user of the same name inherits nothing
}

// Setting a preference is a tickle: it extends the idle timer but not the inactivity timer.
func TestPreferences_PatchIsTickle(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	p := timers("default", 10_000, 0, 0)
	p.InactivityMs = ptr(int64(15_000))
	l.must(putPolicy(p))
	l.must(create(trustedLogin(1, "ann")))
	r := &fsmpb.SessionState{}
	for range 3 {
		l.clock += 9000
		r = l.must(patchPreferences(&fsmpb.PatchPreferences{KeyHash: bytesOf(keyOf(1)),
			Changes: []*fsmpb.AttributeChange{{Name: "a", Value: []byte("1")}}})).
			GetSession()
	}
	if r.LastUseMs != l.clock || r.LastActivityMs != start {
		t.Errorf(
			"got last use %d, activity %d after the login; want %d, 0",
			r.LastUseMs-start,
			r.LastActivityMs-start,
			l.clock-start,
		)
	}
}
