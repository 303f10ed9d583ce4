package fsm_test

import (
	"bytes"
	"encoding/base64"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

func TestSessionKey_ExpiresAfterTTLAndWindow(t *testing.T) {
	t.Parallel()
	a := newShop(t, fsm.Options{})
	a.done(setText(1, "cart", "shop/ann"))
	if records, _, _ := a.m.ListSessions(session.Filter{User: "shop/ann"}, 0, 0, 100, 100); len(records) != 1 ||
		records[0].Application != "shop" || records[0].Anonymous || len(records[0].Attributes) != 0 {
		t.Fatalf("ann has %+v", records)
	}
	if _, ok := a.m.SessionByKey(hashOf(1)); ok {
		t.Fatal("the name opens the session as a key does")
	}
	a.clock += 61_874 // one millisecond less than a minute plus the window
	a.apply()
	a.wantText(1, "cart")
	a.clock++
	a.apply()
	a.wantText(1, "")
	a.done(setText(1, "again", "shop/ann")) // a timeout leaves no tombstone
	a.wantText(1, "again")
}

func TestSessionKey_LateScriptKeepsAbsoluteExpiry(t *testing.T) {
	t.Parallel()
	const delayMS = 700
	scriptMS := newShop(t, fsm.Options{}).clock
	at := strconv.FormatInt(scriptMS+30_000, 10)
	for _, c := range []struct {
		op      *fsmpb.Operation
		key     int
		wantTTL int64
	}{
		{operation("pexpireat", sessionKey(1), at), 1, 30_000 - delayMS},
		{operation("getex", sessionKey(1), "pxat", at), 1, 30_000 - delayMS},
		{operation("set", sessionKey(2), "ex", "PXAT", at), 2, 30_000 - delayMS},
		{operation("copy", sessionKey(1), sessionKey(2)), 2, 60_000 - delayMS},
		{operation("pexpire", sessionKey(1), "30000"), 1, 30_000},
		{operation("getex", sessionKey(1), "EX", "30"), 1, 30_000},
		{operation("set", sessionKey(2), "cart", "px", "30000"), 2, 30_000},
	} {
		a := newShop(t, fsm.Options{})
		a.done(setText(1, "cart", "shop/ann"))
		a.clock += delayMS
		tx := transaction(2, c.op)
		tx.NowMs = scriptMS
		a.must(transact(&fsmpb.Transact{Caller: callerKey(a.key), Transactions: []*fsmpb.Transaction{tx}}))
		if got := a.exec(operation("pttl", sessionKey(c.key))).Replies[0].Int; got != c.wantTTL {
			t.Errorf("%s %q: PTTL is %d, want %d", c.op.Name, c.op.Args, got, c.wantTTL)
		}
	}
}

func TestSessionKey_RenameKeepsIdentity(t *testing.T) {
	t.Parallel()
	a := newShop(t, fsm.Options{Events: true})
	a.done(setText(1, "ann", "shop/ann"))
	a.done(setText(2, "bob", "shop/bob"))
	before, _, _ := a.m.ListSessions(session.Filter{Application: "shop"}, 0, 0, 100, 100)
	a.exec(operation("rename", sessionKey(1), sessionKey(3)), operation("rename", sessionKey(2), sessionKey(1)),
		operation("rename", sessionKey(3), sessionKey(2)))
	a.wantText(1, "bob")
	a.wantText(2, "ann")
	after, _, _ := a.m.ListSessions(session.Filter{Application: "shop"}, 0, 0, 100, 100)
	if len(after) != 2 || after[0].ID != before[0].ID || after[1].ID != before[1].ID {
		t.Errorf("got %+v, want the sessions %+v", after, before)
	}
}

func TestSessionKey_OfAnotherApplicationIsRejected(t *testing.T) {
	t.Parallel()
	a := newShop(t, fsm.Options{})
	a.done(setText(1, "ann", "shop/ann"))
	a.must(putApplication(application("forum", 1)))
	forum := shop{log: a.log, key: 1}
	native := trustedLogin(2, "bob")
	native.KeyHash = bytesOf(hashOf(2))
	a.must(create(native))
	for _, key := range []string{sessionKey(1), sessionKey(2)} { // the hashes collide, because the salts are equal
		if out := forum.exec(operation("getdel", key)); out.Err == nil {
			t.Errorf("got %s", formatOutcome(out))
		}
	}
	a.wantText(1, "ann")
}

// overwrite returns setText in the form in which a node submits it.
func overwrite(n int, text, user string) *fsmpb.Operation {
	op := setText(n, text, user)
	fsm.EncodeStoredValue(transaction(0, op), []string{sessionKey(n), text})
	return op
}

func TestSessionKey_HasOneStoredForm(t *testing.T) {
	t.Parallel()
	noise := make([]byte, 3000)
	_, _ = rand.NewChaCha8([32]byte{}).Read(noise) // never fails
	text := base64.StdEncoding.EncodeToString(noise)
	encodedByNode := overwrite(1, text, "shop/1")
	for _, set := range []*fsmpb.Operation{encodedByNode, setText(1, text, "shop/1")} {
		a := newShop(t, fsm.Options{})
		a.done(set)
		a.done(operation("expire", sessionKey(1), "600"))
		a.wantText(1, text)
		snapshot := snapshotOf(t, a.m)
		if stored := encodedByNode.Hints[0].StoredValue; len(stored) == 0 || !bytes.Contains(snapshot, stored) {
			t.Error("the snapshot lacks the stored form that the node has encoded")
		}
		if got := a.m.Applications()[0].Usage.MemoryBytes; got < int64(len(noise)) || got >= int64(len(text)) {
			t.Errorf("%d characters of Base64 count %d bytes against the quota", len(text), got)
		}
		if got, want := restored(t, snapshot, fsm.Options{}).MemoryBytes(), a.m.MemoryBytes(); got != want {
			t.Errorf("got %d bytes after a restore, want %d", got, want)
		}
	}
}

func TestSessionKey_MalformedStoredValueFailsReadsOnly(t *testing.T) {
	t.Parallel()
	a := newShop(t, fsm.Options{})
	truncated := overwrite(1, strings.Repeat("x", 1000), "shop/1")
	truncated.Hints[0].StoredValue = truncated.Hints[0].StoredValue[:100]
	a.done(truncated)
	if out := a.exec(operation("get", sessionKey(1))); out.Err == nil {
		t.Errorf("GET: got %s, want an error", formatOutcome(out))
	}
	a.done(operation("del", sessionKey(1)))
	a.wantText(1, "")

	for _, name := range []string{"append", "getset"} {
		op := operation(name, sessionKey(1), "")
		op.Hints = overwrite(1, "text", "shop/1").Hints
		if out := a.exec(op); out.Err == nil {
			t.Errorf("%s with a stored value: got %s, want an error", name, formatOutcome(out))
		}
	}
}
