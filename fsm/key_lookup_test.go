package fsm_test

import (
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/username"
	"github.com/hydrastore/hydrastore/session"
)

// After its grace period, every command rejects a key like an unknown one, and revokes its session.
func TestSupersededKey_RevokesSession(t *testing.T) {
	t.Parallel()
	uses := map[string]func(key int) *fsmpb.Command{
		"touch":  touch,
		"logout": revokeKey,
		"rotate": func(key int) *fsmpb.Command { return rotate(rotationRequest(key, 50)) },
		"patch": func(key int) *fsmpb.Command {
			return patch(&fsmpb.PatchAttributes{KeyHash: bytesOf(keyOf(key)), Caller: system()})
		},
		"caller": func(key int) *fsmpb.Command {
			return revokeUser(&fsmpb.RevokeUserSessions{User: "ann", Caller: callerKey(key)})
		},
		"replacing login": func(key int) *fsmpb.Command {
			c := trustedLogin(60+key, "ann")
			c.Replaces = bytesOf(keyOf(key))
			return create(c)
		},
		"rejected replacing login": func(key int) *fsmpb.Command {
			c := trustedLogin(60+key, "ann")
			c.Replaces, c.Policy = bytesOf(keyOf(key)), "there-is-none"
			return create(c)
		},
	}
	for name, use := range uses {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := rotating(t)
			l.must(rotate(rotationRequest(1, 2)))
			l.clock += rotateGrace - 1
			l.apply()
			l.wantOpens(1, true)
			l.clock++
			l.apply()
			l.wantOpens(1, false)
			l.wantOpens(2, true)
			if r, ok := l.m.SessionBySupersededKey(keyOf(1)); !ok || r.ID != idOf(1) {
				t.Fatal("the key is not reported as superseded")
			}
			unknown := l.do(use(77))
			applied := l.apply(use(1))
			if name == "replacing login" {
				unknown, applied.Batches[0].Results[0] = nil, nil // both made a session
			}
			if got := applied.Batches[0].Results[0]; !proto.Equal(got, unknown) {
				t.Fatalf("got %v, but %v for an unknown key", got, unknown)
			}
			want := fsm.EndedSession{ID: idOf(1), Number: 1, User: "ann", Cause: fsm.CauseReused}
			if len(applied.Ended) == 1 {
				want.DeadlineMS = applied.Ended[0].DeadlineMS
			}
			if !slices.Equal(applied.Ended, []fsm.EndedSession{want}) {
				t.Fatalf("ended %+v, want %+v", applied.Ended, want)
			}
			l.wantOpens(2, false)
			if st := l.m.Stats(); st.RetiredKeys != 0 || st.GraceSessions != 0 {
				t.Fatalf("left: %+v", st)
			}
			l.wantCode(touch(1), codeUnauthenticated)
			l.wantCode(touch(2), codeUnauthenticated)
		})
	}
}

// A command whose key, the session's or the service's, was valid on arrival but superseded when applied has no effect,
// and does not count as reuse.
func TestSupersededKey_ValidOnArrivalIsNotReuse(t *testing.T) {
	t.Parallel()
	l := rotating(t)
	l.must(putUser(account("svc", "$hash", service)))
	l.must(
		create(&fsmpb.CreateSession{KeyHash: bytesOf(keyOf(5)), Id: bytesOf(idOf(5)), User: "svc", UserVersion: l.index}),
	)
	l.must(rotate(rotationRequest(1, 2)))
	l.must(rotate(rotationRequest(5, 6)))
	l.clock += rotateGrace
	l.apply()
	inTime := func(a *fsmpb.Caller) *fsmpb.Caller {
		a.Validated = true
		return a
	}
	touched := func(key int, by *fsmpb.Caller) *fsmpb.Command {
		return &fsmpb.Command{
			Kind: &fsmpb.Command_TouchSession{
				TouchSession: &fsmpb.TouchSession{KeyHash: bytesOf(keyOf(key)), Caller: by, Validated: true},
			},
		}
	}
	patched := func(key int, by *fsmpb.Caller) *fsmpb.Command {
		return patch(
			&fsmpb.PatchAttributes{
				KeyHash:   bytesOf(keyOf(key)),
				Caller:    by,
				Validated: true,
				Changes:   []*fsmpb.AttributeChange{{Name: "a", Value: []byte("1")}},
			},
		)
	}
	rotated, proved := rotationRequest(1, 50), rotationRequest(1, 51)
	proved.Reauthentication = &fsmpb.Reauthentication{UserVersion: 2}
	rotated.Validated, proved.Validated = true, true
	for name, use := range map[string]*fsmpb.Command{
		"touch": touched(1, nil), "touch by a service": touched(1,
			callerKey(6, service)), "touch by a superseded key": touched(2,
			inTime(callerKey(5, service))),
		"patch": patched(1, nil), "patch by a service": patched(1,
			callerKey(6, service)), "patch by a superseded key": patched(2,
			inTime(callerKey(5, service))),
		"rotate": rotate(rotated), "rotate by a proof": rotate(proved),
		"alter":       alter(&fsmpb.AlterSession{KeyHash: bytesOf(keyOf(1)), Validated: true}),
		"preferences": patchPreferences(&fsmpb.PatchPreferences{KeyHash: bytesOf(keyOf(1)), Validated: true}),
		"caller":      revokeUser(&fsmpb.RevokeUserSessions{User: "ann", Caller: inTime(callerKey(5, service))}),
	} {
		if applied := l.apply(use); codeOf(applied.Batches[0].Results[0]) != codeUnauthenticated || len(applied.Ended) > 0 {
			t.Errorf("%s: %v, ended %+v", name, applied.Batches[0].Results[0], applied.Ended)
		}
	}
	l.wantOpens(2, true)
	if _, ok := l.m.SessionByKey(keyOf(6)); !ok {
		t.Error("the service's session has ended")
	}
	if r, _ := l.m.SessionByKey(keyOf(2)); r.LastUseMS != start || len(r.Attributes) > 0 {
		t.Errorf("the last use moved by %d ms, attributes %v", r.LastUseMS-start, r.Attributes)
	}
	l.must(touched(2, callerKey(6, service)))
	l.wantCode(touch(1), codeUnauthenticated)
	l.wantOpens(2, false)
}

// A superseded key in a login is detected even if a limit rejects the login or it is a retry.
func TestSupersededKey_DetectedInRejectedLogin(t *testing.T) {
	t.Parallel()
	over := func(n int) *fsmpb.CreateSession {
		c := trustedLogin(n, "bob")
		c.Replaces = bytesOf(keyOf(1))
		return c
	}
	for name, log := range map[string]func(*log) session.Code{
		"a full limit": func(l *log) session.Code {
			full := timers("default", 3600_000, 0, 0)
			full.MaxSessionsPerUser = ptr(uint32(1))
			l.must(putPolicy(full))
			l.must(create(trustedLogin(10, "bob")))
			return codeOf(l.do(create(over(11))))
		},
		"a repetition": func(l *log) session.Code {
			request := func(c *fsmpb.CreateSession) *fsmpb.Command {
				c.Idempotency = &fsmpb.Idempotency{ScopeHash: bytesOf(keyOf(50)), BodyHash: bytesOf(keyOf(51))}
				return create(c)
			}
			l.must(request(trustedLogin(10, "bob")))
			r := l.do(request(over(11)))
			if !r.Repeated {
				t.Errorf("not repeated: %v", r)
			}
			return codeOf(r)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := rotating(t)
			l.must(rotate(rotationRequest(1, 2)))
			l.clock += rotateGrace
			l.apply()
			l.wantOpens(2, true)
			want := map[string]session.Code{"a full limit": session.CodeSessionLimit, "a repetition": codeOK}[name]
			if code := log(l); code != want {
				t.Fatalf("the login returned %v, want %v", code, want)
			}
			l.wantOpens(2, false)
		})
	}
}

func TestKeyOwner_AnonymousSessionsOfServiceAreOne(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	for n := range 2 {
		owner, err := username.AnonymousOwner("web", idOf(n))
		if err != nil {
			t.Fatal(err)
		}
		l.must(create(trustedLogin(n, owner)))
		if got, want := l.m.KeyOwner(keyOf(n)).Name, "web/anonymous:"; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
