package fsm_test

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

func idleOf(n int, ms int64) *fsmpb.Command {
	return alter(&fsmpb.AlterSession{KeyHash: bytesOf(keyOf(n)), IdleMs: &ms})
}

// A per-session idle timeout counts from the command that sets it, whether it is shorter or longer.
func TestAlter_IdleTimeout(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(putPolicy(timers("default", 10_000, 0, 0)))
	alive := func(want bool, at int64) {
		t.Helper()
		l.clock = at
		l.apply()
		if _, ok := l.m.SessionByKey(keyOf(1)); ok != want {
			t.Errorf("at %d: alive %v, want %v", at-start, ok, want)
		}
	}
	l.must(create(trustedLogin(1, "ann")))
	l.clock += 9000
	l.must(idleOf(1, 2000)) // earlier
	alive(true, start+10_999)
	l.must(idleOf(1, 9000)) // later
	alive(true, start+19_998)
	alive(false, start+19_999)

	l.must(create(trustedLogin(2, "ann")))
	l.wantCode(idleOf(2, 10_001), session.CodeForbidden)
	l.wantCode(idleOf(2, 0), session.CodeForbidden)
	l.wantCode(idleOf(2, 999), session.CodeInvalid)
	l.wantCode(idleOf(2, -1), session.CodeInvalid)
	l.wantCode(idleOf(2, contract.MaxTimeout.Milliseconds()+1), session.CodeInvalid)
	allow := timers("default", 10_000, 0, 0)
	allow.LongerIdleAllowed = ptr(true)
	l.must(putPolicy(allow))
	r := l.must(idleOf(2, 0)).GetSession()
	if r.IdleMs != 0 || r.DeadlineMs != 0 {
		t.Errorf("got idle %d, deadline %d; want a session without end", r.IdleMs, r.DeadlineMs)
	}
	l.clock += 365 * 24 * 3600 * 1000
	l.must(idleOf(2, contract.MaxTimeout.Milliseconds()))
	l.must(revokeKey(2))
	l.wantCode(idleOf(2, 5000), session.CodeUnauthenticated)
}

func TestAlter_RejectsIdleTimeoutOnPermanent(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	allow := timers("default", 10_000, 0, 0)
	allow.PermanentAllowed = ptr(true)
	l.must(putPolicy(allow))
	c := trustedLogin(1, "ann")
	c.Permanent = true
	l.must(create(c))
	l.wantCode(idleOf(1, 5000), session.CodeConflict)
	l.must(
		alter(
			&fsmpb.AlterSession{
				KeyHash: bytesOf(keyOf(1)),
				Changes: []*fsmpb.AttributeChange{{Name: "hydrastore.a", Value: []byte("1")}},
			},
		),
	)
}

// Changing reserved attributes leaves the attribute version and everything else unchanged.
func TestAlter_ReservedAttributes(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	c := trustedLogin(1, "ann")
	c.Attributes = []*fsmpb.Attribute{{Name: "cart", Value: []byte("[1]")}}
	version := l.must(create(c)).GetSession().AttributesVersion
	set := func(name, value string) *fsmpb.Command {
		return alter(
			&fsmpb.AlterSession{
				KeyHash: bytesOf(keyOf(1)),
				Changes: []*fsmpb.AttributeChange{{Name: name, Value: []byte(value)}},
			},
		)
	}
	l.wantCode(set("cart", "2"), session.CodeInvalid)
	l.wantCode(set("hydrastorecart", "2"), session.CodeInvalid)
	l.wantCode(set("hydrastore.x", string(sealedValue(1, 'a'))), session.CodeInvalid)
	r := l.must(set("hydrastore.x", `"y"`)).GetSession()
	if r.AttributesVersion != version || len(r.Attributes) != 2 || string(r.Attributes[1].Value) != `"y"` {
		t.Errorf("got %v, want version %d and two attributes", r, version)
	}
	l.wantCode(set("hydrastore.x", string(bytes.Repeat([]byte("1"), contract.MaxAttributeBytes+1))), session.CodeTooLarge)
	big := string(bytes.Repeat([]byte("1"), contract.DefaultAttributeBytes))
	for i := range 3 {
		l.must(set(fmt.Sprintf("hydrastore.%d", i), big))
	}
	l.wantCode(set("hydrastore.4", big), session.CodeTooLarge) // exceeds the total limit together with the others
}
