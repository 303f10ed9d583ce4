package fsm_test

import (
	"bytes"
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

// ownedBy returns a login for a node-local session.
func ownedBy(n int, user string) *fsmpb.CreateSession {
	c := trustedLogin(n, user)
	c.NodeOnly = true
	return c
}

// Commands and reads at other nodes treat the session's key and id as unknown.
func TestNodeLocal_InvisibleToOtherNodes(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{Self: func() string { return "node-b" }})
	l.must(create(ownedBy(1, "ann")))
	l.must(create(trustedLogin(2, "ann")))
	byID := revoke(&fsmpb.RevokeSession{Id: bytesOf(idOf(1)), Caller: system()})
	l.origin = "node-b"
	l.wantCode(touch(1), session.CodeUnauthenticated)
	l.wantCode(rotate(rotationRequest(1, 3)), session.CodeUnauthenticated)
	put := &fsmpb.PutUser{Name: "x", Mode: fsmpb.PutUser_MODE_CREATE, Caller: callerKey(1)}
	l.wantCode(putUser(put), session.CodeUnauthenticated)
	l.wantCode(byID, session.CodeNotFound)
	if n := l.must(revoke(&fsmpb.RevokeSession{KeyHash: bytesOf(keyOf(1))})).GetCount(); n != 0 {
		t.Errorf("a logout at another node ended %d sessions", n)
	}
	_, key := l.m.SessionByKey(keyOf(1))
	_, id := l.m.SessionByID(idOf(1))
	list, _, _ := l.m.ListSessions(session.Filter{User: "ann"}, 0, 0, 10, fsm.MaxScan)
	ann, _ := l.m.User("ann")
	if key || id || len(list) != 1 || list[0].ID != idOf(2) || ann.Sessions != 1 || l.m.Stats().Sessions != 1 {
		t.Errorf("another node shows: key %v, id %v, list %v, %d of ann's and %d in all",
			key, id, list, ann.Sessions, l.m.Stats().Sessions)
	}
	l.origin = "node-a"
	l.must(touch(1))
	l.must(byID)
}

// At another node a superseded key is simply unknown, and revokes nothing.
func TestNodeLocal_SupersededKeyUnknownElsewhere(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{Self: func() string { return "node-b" }})
	l.must(create(ownedBy(1, "ann")))
	l.must(rotate(rotationRequest(1, 2)))
	l.clock += 30_000
	l.apply()
	l.origin = "node-b"
	l.wantCode(touch(1), session.CodeUnauthenticated)
	_, known := l.m.SessionBySupersededKey(keyOf(1))
	if _, rotated := l.m.KeyExpiry(keyOf(1)); known || rotated {
		t.Errorf("another node knows the key: as superseded %v, as rotated %v", known, rotated)
	}
	l.origin = "node-a"
	l.must(touch(2))
	l.wantCode(touch(1), session.CodeUnauthenticated)
	l.wantCode(touch(2), session.CodeUnauthenticated)
}

// Revocations, password changes and limits affect the sessions of every node.
func TestNodeLocal_UserChangesApplyEverywhere(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	p := timers("default", 60_000, 0, 0)
	p.MaxSessionsPerUser = ptr(uint32(1))
	l.must(putPolicy(p))
	l.must(create(ownedBy(1, "ann")))
	l.origin = "node-b"
	l.wantCode(create(ownedBy(2, "ann")), session.CodeSessionLimit)
	if n := l.must(revokeUser(&fsmpb.RevokeUserSessions{User: "ann", Caller: system()})).GetCount(); n != 1 {
		t.Errorf("ended %d sessions of other nodes, want 1", n)
	}
	l.must(create(ownedBy(3, "ann")))
	l.origin = "node-a"
	l.must(putUser(account("ann", "hash")))
	l.origin = "node-b"
	l.wantCode(touch(3), session.CodeUnauthenticated)
}

// A retried login transfers the session to the node that issues the new key.
func TestNodeLocal_RetryTransfersSession(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	request := func(n int) *fsmpb.Command {
		c := ownedBy(n, "ann")
		c.Idempotency = &fsmpb.Idempotency{ScopeHash: bytesOf(keyOf(100)), BodyHash: bytesOf(keyOf(101))}
		return create(c)
	}
	l.must(request(1))
	l.origin = "node-b"
	if r := l.must(request(2)); !r.Repeated || !bytes.Equal(r.GetSession().GetId(), bytesOf(idOf(1))) {
		t.Fatalf("the repetition made another session: %v", r)
	}
	l.must(touch(2))
	l.m = restored(t, snapshotOf(t, l.m), fsm.Options{})
	l.must(touch(2))
	l.origin = "node-a"
	l.wantCode(touch(2), session.CodeUnauthenticated)
}
