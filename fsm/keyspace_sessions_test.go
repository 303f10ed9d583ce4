package fsm_test

import (
	"bytes"
	"encoding/base64"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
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

// The compressed size depends on the compression library, and would tell a client about secrets in the value.
func TestSessionKey_CompressionIsNotObservable(t *testing.T) {
	t.Parallel()
	const size = 5000
	noise := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(noise) // never fails
	type observed struct{ total, application, snapshot, afterDelete int64 }
	observe := func(text string) (o observed) {
		a := newShop(t, fsm.Options{})
		a.done(setText(1, strings.Repeat("y", 2*size), "shop/1"))
		a.done(setText(1, text, "shop/1"))
		a.wantText(1, text)
		snapshot := snapshotOf(t, a.m)
		if !bytes.Contains(snapshot, []byte(text)) {
			t.Errorf("the snapshot lacks the uncompressed value %.10q", text)
		}
		if got, want := restored(t, snapshot, fsm.Options{}).MemoryBytes(), a.m.MemoryBytes(); got != want {
			t.Errorf("%.10q: got %d bytes after a restore, want %d", text, got, want)
		}
		o = observed{a.m.MemoryBytes(), a.m.Applications()[0].Usage.MemoryBytes, int64(len(snapshot)), 0}
		a.done(operation("del", sessionKey(1)))
		o.afterDelete = a.m.MemoryBytes()
		return o
	}
	want := observe(string(noise))
	for _, text := range []string{strings.Repeat("x", size), base64.StdEncoding.EncodeToString(noise)[:size]} {
		if got := observe(text); got != want {
			t.Errorf("%.10q: got %+v, want %+v as for random bytes", text, got, want)
		}
	}
}
