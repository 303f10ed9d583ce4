package redis_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

const express = `{"cookie":{"originalMaxAge":1800000,"expires":"2026-01-02T03:34:05.678Z","path":"/"},"passport":{"user":42}}`

// sessionsOf returns an application user's sessions as an admin sees them.
func (h *fixture) sessionsOf(user string) []session.Session {
	h.t.Helper()
	filter := session.Filter{User: user}
	page, err := h.node.ListSessions(h.t.Context(), operator, filter, session.PageRequest{})
	if err != nil {
		h.t.Fatal(err)
	}
	return page.Items
}

// A stale write from a slow request is suppressed, and the next login under the same key works.
func TestLogout_IsFinal(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct{ key, value, field string }{
		"phpredis": {"PHPREDIS_SESSION:a", `user_id|i:42;`, "user_id"},
		"express":  {"sess:a", express, ""},
		"Flask":    {"session:a", `{"_user_id":"42","_fresh":true}`, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := startWith(t, session.Application{UserField: test.field})
			slow, quick := h.open(), h.open()
			quick.do("SETEX", test.key, "1800", test.value)
			slow.do("GET", test.key)
			if got := quick.do("DEL", test.key); got != ":1" {
				t.Errorf("DEL: got %s", got)
			}
			if got := slow.do("SETEX", test.key, "1800", test.value); got != "+OK" {
				t.Errorf("the late save: got %s", got)
			}
			if got := quick.do("GET", test.key); got != "null" {
				t.Errorf("after the late save: got %s, want no session", got)
			}
			quick.do("SETEX", test.key, "1800", test.value)
			want := `"` + test.value + `"`
			if name != "phpredis" {
				want = "null" // this library never reuses a key, so this write is stale too
			}
			if got := quick.do("GET", test.key); got != want {
				t.Errorf("the next login: got %s, want %s", got, want)
			}
		})
	}
}

func TestRevoke_DeletesSessionKeys(t *testing.T) {
	t.Parallel()
	h := start(t)
	w := h.open()
	w.do("SET", "sess:a", express, "EX", "1800")
	w.do("SET", "sess:b", `{"cookie":{}}`, "EX", "1800")
	if got := h.sessionsOf("shop/42"); len(got) != 1 {
		t.Fatalf("got %+v, want one session", got)
	}
	if _, err := h.node.RevokeUserSessions(
		t.Context(), operator, "shop/42", session.UserSessionFilter{},
	); err != nil {
		t.Fatal(err)
	}
	if got := w.do("MGET", "sess:a", "sess:b"); got != `[null "{"cookie":{}}"]` {
		t.Errorf("got %s", got)
	}
}

// A session that only gets unchanged writes stays active, causes no log writes, and reports its real expiry.
func TestTouch_ExtendsSession(t *testing.T) {
	t.Parallel()
	h := start(t)
	w := h.open()
	w.do("SET", "sess:a", express, "EX", "1800")
	applied := h.node.Log.AppliedIndex()
	for range 10 {
		if got := w.do("SET", "sess:a", express, "EX", "1800") + w.do("EXPIRE", "sess:a", "1800"); got != "+OK:1" {
			t.Fatalf("got %s", got)
		}
	}
	if got := h.node.Log.AppliedIndex(); got != applied {
		t.Errorf("uses within the window made %d entries, want none", got-applied)
	}
	for range 5 {
		if err := h.node.Log.Advance(20 * time.Minute); err != nil {
			t.Fatal(err)
		}
		if got := w.do("EXPIRE", "sess:a", "1800"); got != ":1" {
			t.Fatalf("got %s", got)
		}
	}
	if got := w.do("GET", "sess:a"); !strings.Contains(got, express) {
		t.Errorf("the value was rewritten: %s", got)
	}
	if err := h.node.Log.Advance(32 * time.Minute); err != nil {
		t.Fatal(err)
	}
	if got := w.do("GET", "sess:a"); got != "null" {
		t.Errorf("unused for longer than its TTL: got %s", got)
	}
}

func TestLargeValues_AreStoredUpToTheLimit(t *testing.T) {
	t.Parallel()
	w, value := start(t).open(), strings.Repeat("x", contract.DefaultApplicationValueBytes)
	for _, command := range []string{"SET k ", "SET sess:a ", "GETSET k ", "HSET h f "} {
		w.play("…limits.application_value…", command+value+"x")
	}
	w.play(`"`+value+`"`, "SET k "+value, "GET k")
	w.play(`"`+value+`"`, "SET sess:a "+value, "GET sess:a")
}

func TestSessionKeys_HaveTheOwnerThatTheValueNames(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		field, lines string
		sessions     int
	}{
		{"", "SET sess:a {in}", 1}, {"", "SET sess:a {out}", 0}, {"", `SET session:a {"user_id":42}`, 0},
		{"", `HSET sess:a data {"passport":{"user":42}} expiry 1797560333044; HSET sess:a expiry 1797560334044`, 1},
		{"", `SET session:a {"_permanent":true,"_user_id":"42"}`, 1},
		{"user_id", "HSET session:a user_id 42; HSET session:a n 1", 1},
		{"user_id", "HSET session:a n 1; HSET session:a user_id 42", 1},
	} {
		h := startWith(t, session.Application{UserField: test.field})
		h.open().play("…", strings.Split(test.lines, "; ")...)
		if got := len(h.sessionsOf("shop/42")); got != test.sessions {
			t.Errorf("%s: the user has %d sessions, want %d", test.lines, got, test.sessions)
		}
	}
}

func TestLocks_ArePlainKeys(t *testing.T) {
	t.Parallel()
	w, id := start(t).open(), strings.Repeat("a", 32)
	for _, name := range []string{"PHPREDIS_SESSION:" + id + "_LOCK", "_oauth2_proxy-" + id + ".lock", "lock:a"} {
		acquire := "SET " + name + " x NX PX 30000"
		w.play("null", "FLUSHDB", acquire, "DEL "+name, acquire, acquire)
		w.play(`["`+name+`"]`, "KEYS *")
	}
}

// Libraries keep connections for months, and an admin changes the application
// meanwhile.
func TestConnection_SeesNewSettings(t *testing.T) {
	t.Parallel()
	h := startWith(t, session.Application{Realm: session.ClusterRealm})
	w := h.open()
	for i, c := range []struct {
		application session.Application
		owner       string
	}{
		{session.Application{Realm: session.ClusterRealm}, "ann"},
		{session.Application{}, "shop/ann"},
		{session.Application{Realm: "customers", UserField: "account"}, "customers/7"},
		{session.Application{Realm: session.ClusterRealm}, "ann"},
	} {
		if _, _, err := h.node.UpdateApplication(t.Context(), operator, "shop", c.application.AsChange()); err != nil {
			t.Fatal(err)
		}
		before := len(h.sessionsOf(c.owner))
		w.do("GET", "another") // as libraries do before they save
		const value = `{"cookie":{},"account":"7","passport":{"user":"ann"}}`
		if got := w.do("SET", fmt.Sprintf("sess:%032d", i), value); got != "+OK" {
			t.Errorf("%+v: got %s", c.application, got)
		}
		if got := len(h.sessionsOf(c.owner)) - before; got != 1 {
			t.Errorf("%+v: %s has %d new sessions, want 1", c.application, c.owner, got)
		}
	}
}
