package fsm_test

import (
	"bytes"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/backup"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

const (
	cookieMS = 300_000
	keyMS    = cookieMS + cookieMS/10
)

// devicePolicy is a policy whose sessions are bound to devices.
func devicePolicy(b fsmpb.DeviceBinding) *fsmpb.Command {
	p := timers("web", 3_600_000, 36_000_000, 0)
	p.DeviceBound = b
	return putPolicy(p)
}

// inPolicy makes the command that logs a user in under the policy of devicePolicy.
func inPolicy(n int, user string) *fsmpb.CreateSession {
	c := trustedLogin(n, user)
	c.Policy = "web"
	return c
}

func bindDevice(key, successor int) *fsmpb.BindDevice {
	return &fsmpb.BindDevice{
		KeyHash: bytesOf(keyOf(key)), SuccessorHash: bytesOf(keyOf(successor)), PublicKey: []byte("a public key"),
		Secret: bytes.Repeat([]byte{7}, contract.DeviceSecretBytes), KeyMs: keyMS,
	}
}

func bind(c *fsmpb.BindDevice) *fsmpb.Command {
	return &fsmpb.Command{Kind: &fsmpb.Command_BindDevice{BindDevice: c}}
}

// byDevice makes the command with which the device of session id gets the successor of key.
func byDevice(id, key, successor int) *fsmpb.Command {
	return &fsmpb.Command{Kind: &fsmpb.Command_RotateByDevice{RotateByDevice: &fsmpb.RotateByDevice{
		Id: bytesOf(idOf(id)), KeyHash: bytesOf(keyOf(key)), SuccessorHash: bytesOf(keyOf(successor)), KeyMs: keyMS,
	}}}
}

// opens reports whether a key is valid now, both for reads and for commands.
func (l *log) opens(key int) bool {
	l.t.Helper()
	l.apply() // advances the clock for reads
	_, found := l.m.SessionByKey(keyOf(key))
	written := codeOf(l.do(touch(key))) == ""
	if found != written {
		l.t.Errorf("key %d: valid for reads %v, for commands %v", key, found, written)
	}
	return found
}

func (l *log) wantOpen(when string, want bool, keys ...int) {
	l.t.Helper()
	for _, key := range keys {
		if got := l.opens(key); got != want {
			l.t.Errorf("%s: key %d opens the session: %v, want %v", when, key, got, want)
		}
	}
}

// boundSession creates a session of ada whose binding rotated key 1 to key 2.
func boundSession(t *testing.T) *log {
	t.Helper()
	l := newLog(t, fsm.Options{Events: true})
	l.must(devicePolicy(fsmpb.DeviceBinding_DEVICE_BINDING_OFFER))
	l.must(create(inPolicy(1, "ada")))
	if got := l.must(bind(bindDevice(1, 2))).GetSession(); !got.DeviceBound || got.KeyExpiryMs != l.clock+keyMS {
		t.Errorf("got bound %v until %d, want until %d", got.DeviceBound, got.KeyExpiryMs, l.clock+keyMS)
	}
	return l
}

func TestDevice_RefreshesExpiringKeys(t *testing.T) {
	t.Parallel()
	l := boundSession(t)
	l.wantOpen("right after the binding", true, 1, 2) // requests in flight carry the earlier cookie
	l.clock += 200_000
	l.must(byDevice(1, 2, 3))
	l.wantOpen("after a proof", true, 1, 2, 3)
	l.clock += keyMS - 200_000 - 1
	l.wantOpen("just before their end", true, 1, 2, 3)
	l.clock++
	l.wantOpen("at their end", false, 1, 2)
	l.wantOpen("the owner's key then", true, 3)
	l.clock += keyMS
	l.wantOpen("without another proof", false, 3)
	l.must(byDevice(1, 3, 4))
	l.wantOpen("after a late proof", true, 4)
}

func TestDevice_AloneMayRotate(t *testing.T) {
	t.Parallel()
	l := boundSession(t)
	if r := l.do(rotate(rotationRequest(2, 3))); codeOf(r) != session.CodeForbidden || fieldOf(r) != "device" {
		t.Errorf("a rotation without proof: got %v %q", codeOf(r), fieldOf(r))
	}
	if r := l.do(rotate(rotationRequest(1, 3))); codeOf(r) != session.CodeForbidden {
		t.Errorf("a rotation with the earlier key: got %v", codeOf(r))
	}
	if r := l.do(byDevice(1, 1, 3)); codeOf(r) != session.CodeConflict || fieldOf(r) != "key_hash" {
		t.Errorf("a proof about an earlier key: got %v %q", codeOf(r), fieldOf(r))
	}
	l.wantCode(bind(bindDevice(2, 3)), session.CodeConflict) // a thief could bind another device
	l.wantOpen("after all that", true, 2)

	again := rotationRequest(2, 3)
	again.Caller, again.Reauthentication = system(), &fsmpb.Reauthentication{Trusted: true}
	l.must(rotate(again))
	l.wantOpen("after a reauthentication", false, 1, 2)
	l.wantOpen("after a reauthentication", true, 3)
	l.clock += keyMS
	l.wantOpen("a cookie's life later", false, 3)
	l.must(byDevice(1, 3, 4))
}

// A delegated session needs no device, so a stolen cookie would yield a long-lived key.
func TestDevice_ForbidsDelegation(t *testing.T) {
	t.Parallel()
	l := boundSession(t)
	for _, by := range []*fsmpb.Caller{nil, system()} {
		c := delegation(2, 3)
		c.Caller = by
		if r := l.do(delegate(c)); codeOf(r) != session.CodeForbidden || fieldOf(r) != "device" {
			t.Errorf("by %v: got %v %q", by, codeOf(r), fieldOf(r))
		}
	}
	l.wantOpen("the program's key", false, 3)

	l = newLog(t, fsm.Options{})
	l.must(devicePolicy(fsmpb.DeviceBinding_DEVICE_BINDING_REQUIRE))
	l.must(create(inPolicy(1, "ada")))
	if r := l.do(delegate(delegation(1, 2))); codeOf(r) != session.CodeForbidden {
		t.Errorf("before the device is bound: got %v", codeOf(r))
	}
}

func TestDevice_BindingRevokesDelegated(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(devicePolicy(fsmpb.DeviceBinding_DEVICE_BINDING_OFFER))
	l.must(create(inPolicy(1, "ada")))
	l.must(delegate(delegation(1, 2)))
	l.wantOpen("before the binding", true, 1, 2)
	l.must(bind(bindDevice(1, 3)))
	l.wantOpen("after the binding", true, 3)
	l.wantOpen("after the binding", false, 2)
}

func TestDevice_ReportsStolenKeyOnce(t *testing.T) {
	t.Parallel()
	l := boundSession(t)
	l.must(byDevice(1, 2, 3))
	l.clock += keyMS
	l.must(byDevice(1, 3, 4))
	rejections := func() (n int) {
		thief := touch(2)
		thief.GetTouchSession().Address = bytesOf(idOf(9))
		for _, command := range []*fsmpb.Command{thief, thief, revokeKey(1), create(replacing(inPolicy(50, "eve"), 3))} {
			for _, e := range l.apply(command).Events {
				if e.Kind == fsm.EventKeyRejected {
					n++
					if e.User != "ada" || e.Session != idOf(1) || !e.Actor.Address.IsValid() {
						t.Errorf("got event %+v", e)
					}
				}
			}
		}
		return n
	}
	if n := rejections(); n != 1 {
		t.Errorf("three superseded keys in four commands: %d reports, want 1", n)
	}
	if !l.m.IsKeyReuseReported(idOf(1)) {
		t.Error("SupersededKeyReported = false, want true")
	}
	l.wantOpen("after the theft", true, 4)
	l.must(byDevice(1, 4, 5))
	if n := rejections(); n != 1 {
		t.Errorf("after another proof: %d reports, want 1", n)
	}
}

func replacing(c *fsmpb.CreateSession, key int) *fsmpb.CreateSession {
	c.Replaces = bytesOf(keyOf(key))
	return c
}

func TestDevice_RequiredBindingExpires(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{Events: true})
	l.must(devicePolicy(fsmpb.DeviceBinding_DEVICE_BINDING_REQUIRE))
	l.must(create(inPolicy(1, "ada")))
	l.must(create(inPolicy(2, "bob")))
	l.wantCode(rotate(rotationRequest(2, 3)), session.CodeForbidden) // otherwise rotations could extend it forever
	l.must(bind(bindDevice(1, 11)))
	window := contract.DeviceRegistrationTime.Milliseconds()
	if at, ok := l.m.NextDeadlineMS(); !ok || at != start+window {
		t.Errorf("the next end is at %d, want %d", at, start+window)
	}
	l.clock += window - 1
	l.wantOpen("within the time to register", true, 1, 11, 2)
	l.clock++
	ended := l.apply().Ended
	if len(ended) != 1 || ended[0].ID != idOf(2) || ended[0].Cause != fsm.CauseUnbound {
		t.Errorf("ended: %+v, want session 2 alone", ended)
	}
	l.wantOpen("after it", true, 11)
	l.wantOpen("after it", false, 2)
}

func TestDevice_RejectsUnbindable(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(create(trustedLogin(1, "ada")))
	l.wantCode(bind(bindDevice(1, 2)), session.CodeConflict) // its policy is off
	l.wantCode(bind(bindDevice(8, 2)), session.CodeUnauthenticated)
	l.wantCode(byDevice(1, 1, 2), session.CodeUnauthenticated)
	for name, change := range map[string]func(*fsmpb.BindDevice){
		"no public key":     func(c *fsmpb.BindDevice) { c.PublicKey = nil },
		"a long public key": func(c *fsmpb.BindDevice) { c.PublicKey = make([]byte, contract.MaxDeviceKeyBytes+1) },
		"a short secret":    func(c *fsmpb.BindDevice) { c.Secret = c.Secret[1:] },
		"no time":           func(c *fsmpb.BindDevice) { c.KeyMs = 0 },
		"a day":             func(c *fsmpb.BindDevice) { c.KeyMs = (24 * time.Hour).Milliseconds() },
	} {
		c := bindDevice(1, 2)
		change(c)
		if r := l.do(bind(c)); codeOf(r) != session.CodeInvalid {
			t.Errorf("%s: got %v", name, codeOf(r))
		}
	}
}

func TestDevice_SurvivesSnapshotAndMigration(t *testing.T) {
	t.Parallel()
	l := boundSession(t)
	l.must(devicePolicy(fsmpb.DeviceBinding_DEVICE_BINDING_REQUIRE))
	l.must(create(inPolicy(20, "bob")))
	before, _ := l.m.DeviceBoundSessionByID(idOf(1))
	again := newLog(t, fsm.Options{})
	again.m, again.index = restored(t, snapshotOf(t, l.m), fsm.Options{}), l.index
	moved := newLog(t, fsm.Options{})
	moved.must(importFrom(moved, l.m, backup.Options{Restart: true, Origin: "first"}).FinishImportCommand())
	moved.clock = l.clock
	for name, l := range map[string]*log{"snapshot": again, "move": moved} {
		after, found := l.m.DeviceBoundSessionByID(idOf(1))
		if !found || !bytes.Equal(after.PublicKey, before.PublicKey) || !bytes.Equal(after.Secret, before.Secret) ||
			after.KeyExpiryMS != before.KeyExpiryMS || len(after.Secret) != contract.DeviceSecretBytes {
			t.Errorf("%s: got %+v, want %+v", name, after, before)
		}
		if p, _ := l.m.Policy("web"); p.DeviceBound != session.DeviceRequire {
			t.Errorf("%s: the policy has %q", name, p.DeviceBound)
		}
		l.clock += contract.DeviceRegistrationTime.Milliseconds()
		l.apply()
		l.wantOpen(name+": session that was not bound in time", false, 20)
		l.must(byDevice(1, 2, 3))
		l.wantOpen(name, true, 3)
	}
}

func TestDevice_RetriedLoginGetsValidKey(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(devicePolicy(fsmpb.DeviceBinding_DEVICE_BINDING_OFFER))
	login := func(key int) *fsmpb.Command {
		c := inPolicy(key, "ada")
		c.Idempotency = &fsmpb.Idempotency{ScopeHash: bytesOf(keyOf(70)), BodyHash: bytesOf(keyOf(71))}
		return create(c)
	}
	l.must(login(1))
	l.must(bind(bindDevice(1, 2)))
	l.clock += keyMS
	if r := l.must(login(3)); !r.Repeated {
		t.Fatal("it is another session")
	}
	l.wantOpen("repeated", true, 3)
	l.clock += keyMS
	l.wantOpen("a cookie's life later", false, 3)
}

// A browser refreshes its cookie whenever a page sends any request, even a tickle.
func TestDevice_ProofIsNotActivity(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	p := devicePolicy(fsmpb.DeviceBinding_DEVICE_BINDING_OFFER)
	p.GetPutPolicy().InactivityMs = ptr(int64(600_000))
	l.must(p)
	l.must(create(inPolicy(1, "ada")))
	l.must(bind(bindDevice(1, 2)))
	l.clock += 100_000
	if got := l.must(byDevice(1, 2, 3)).GetSession(); got.LastActivityMs != start || got.LastUseMs != l.clock {
		t.Errorf("the last activity is at %d, the last use at %d", got.LastActivityMs-start, got.LastUseMs-start)
	}
}
