package redis_test

import (
	"encoding/gob"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/api/redis"
	"github.com/hydrastore/hydrastore/session"
)

const (
	loggedIn  = `{"cookie":{"originalMaxAge":1800000},"passport":{"user":42}}`
	loggedOut = `{"cookie":{"originalMaxAge":1800000}}`
)

// Applications that log out by removing the user from the session keep its key, regardless of how their library handles
// an ended session.
func TestLogin_ReusesAnonymousSession(t *testing.T) {
	t.Parallel()
	w := start(t).open()
	w.play(`"{out}"`, "SET sess:a {in} EX 1800", "SET sess:a {out} EX 1800", "SET sess:a {in} EX 1800", "GET sess:a")
	w.play(`"{in}"`, "SET sess:a {in} EX 1800", "GET sess:a")
}

// DEL and HSET inside MULTI are one update, not a logout.
func TestMulti_ReplacesSession(t *testing.T) {
	t.Parallel()
	w := startWith(t, session.Application{UserField: "user"}).open()
	replace := []string{"MULTI", "DEL session:a", "HSET session:a user 42 n 2", "EXPIRE session:a 1800", "EXEC"}
	w.play("[:1 :2 :1]", append([]string{"HSET session:a user 42 old 1"}, replace...)...)
	w.play(`["user" "42" "n" "2"]`, "HGETALL session:a")
	w.play("[:0 :2 :0]", append([]string{"DEL session:a"}, replace...)...)
	w.play("[]", "HGETALL session:a")
}

func TestTombstone_SuppressesOnlyStaleWritesOfTheUser(t *testing.T) {
	t.Parallel()
	for exists, writes := range map[string][]string{
		":0": {
			"SET @ {in}", "MSET @ {in}", "HMSET @ data {in} expiry 1797560333044", "MULTI; GET @; SET @ {in}; EXEC",
			"EXPIRE @ 100 NX; SET @ {in}", "RENAME sess:b @; DEL @; SET @ {in}",
			"CLIENT SETNAME " + redis.ImportName + "; GET @; SET @ {in} NX",
		},
		":1": {
			"SET @ {out}", "GETSET @ {in}", "SET @ {in} GET", "SET @ {in} EX 100 NX", "SETNX @ {in}", "SET @ {in} IFNE x",
			"HSETNX @ user 42", "HINCRBY @ user 42", "WATCH @; MULTI; SET @ {in}; EXEC",
		},
	} {
		for _, lines := range writes {
			w := start(t).open()
			w.play(":1", "SET sess:b {in}", "SET sess:a {in}", "DEL sess:a")
			w.play(exists, strings.Split(strings.ReplaceAll(lines+"; EXISTS @", "@", "sess:a"), "; ")...)
		}
	}
}

// Spring saves only the fields that changed, and fails on every request whose session lacks the others.
func TestTombstone_SuppressesPartialWrites(t *testing.T) {
	t.Parallel()
	w := startWith(t, session.Application{Framework: "spring", UserField: "uid"}).open()
	key := "spring:session:sessions:" + strings.Repeat("a", 36)
	touch := "HMSET " + key + " lastAccessedTime 1"
	w.play(":2", "HMSET "+key+" uid 42", touch, "HLEN "+key)
	w.play(":0", "DEL "+key, touch, "EXISTS "+key)
}

func TestTombstone_OutlastsAReadIfLoginChangesTheID(t *testing.T) {
	t.Parallel()
	w := startWith(t, session.Application{Framework: "adonis"}).open()
	key := strings.Repeat("a", 24)
	login := "SET " + key + ` {"message":{"auth_web":42}}`
	w.play(`"{}"`, login, "SET "+key+" {}", "GET "+key, login, "GET "+key)
}

// After a read has found no session, a write is the next login, unless the library would have chosen a new id for that.
func TestTombstone_OutlastsAReadIfIDsAreNotReused(t *testing.T) {
	t.Parallel()
	var encoded strings.Builder
	if err := gob.NewEncoder(&encoded).Encode(map[any]any{"uid": 42}); err != nil {
		t.Fatal(err)
	}
	id := func(n int) string { return strings.Repeat("a", n) }
	for library, test := range map[string]struct{ key, value, exists string }{
		"express":                     {"sess:a", `{"cookie":{"path":"/"},"uid":42}`, ":0"},
		"koa-session":                 {"sess:a", `{"uid":42,"_expire":1797560333044,"_maxAge":1800000}`, ":0"},
		"Django":                      {":1:django.contrib.sessions.cache" + id(32), `{"uid":42}`, ":0"},
		"Flask-Session 0.7":           {"session:a", "\x82\xaa_permanent\xc3\xa3uid\x2a", ":0"},
		"Flask-Session 0.7 with JSON": {"session:a", `{"_permanent":true,"uid":42}`, ":0"},
		"Flask-Session 0.6":           {"session:a", "\x80\x04}\x8c\n_permanent\x88s\x8c\x03uidK*s.", ":1"},
		"fiber":                       {"session:" + id(43), encoded.String(), ":0"},
		"gorilla":                     {"session:" + id(103), encoded.String(), ":1"},
		"PHP":                         {"PHPREDIS_SESSION:a", "uid|i:42;", ":1"},
	} {
		w := startWith(t, session.Application{UserField: "uid"}).open()
		w.do("SET", test.key, test.value)
		w.play(":1", "DEL "+test.key)
		for _, want := range []string{":0", test.exists} {
			w.do("SET", test.key, test.value)
			if w.do("EXISTS", test.key) != want {
				t.Errorf("%s: EXISTS is not %s", library, want)
			}
		}
	}
}

func TestTombstone_SuppressesTheRequestThatLoadedAPHPSession(t *testing.T) {
	t.Parallel()
	for _, value := range []string{"uid|i:42;", `a:1:{s:3:"uid";i:42;}`} {
		h := startWith(t, session.Application{UserField: "uid"})
		slow := h.open()
		slow.play("null", "SET sess:a "+value, "GET sess:a", "GET b")
		h.open().play("null", "DEL sess:a", "GET sess:a")
		slow.play("null", "SET sess:a "+value, "GET sess:a")
	}
}

// A request's own login is not mistaken for a session that has ended.
func TestPHP_SavesTwice(t *testing.T) {
	t.Parallel()
	w := startWith(t, session.Application{UserField: "user_id"}).open()
	w.play("+OK", "SETEX PHPREDIS_SESSION:a 1800 cart|i:1;", "GET PHPREDIS_SESSION:a",
		"SETEX PHPREDIS_SESSION:a 1800 user_id|i:42;", "SETEX PHPREDIS_SESSION:a 1800 user_id|i:42;n|i:5;")
	w.play(`"user_id|i:42;n|i:5;"`, "GET PHPREDIS_SESSION:a")
}

func TestMGet_ObservesTombstone(t *testing.T) {
	t.Parallel()
	h := startWith(t, session.Application{UserField: "user_id"})
	w, other := h.open(), h.open()
	w.play(`"user_id|i:42;"`, "SETEX sess:a 1800 user_id|i:42;", "GET sess:a")
	other.play(":1", "DEL sess:a")
	w.play("[null null]", "MGET sess:a b")
	w.play(`"user_id|i:42;"`, "SETEX sess:a 1800 user_id|i:42;", "GET sess:a")
}

// For a TTL of a few seconds, one second of error matters.
func TestShortTTL_IsExact(t *testing.T) {
	t.Parallel()
	w := start(t).open()
	w.play(":1900", "SET sess:a x PX 1000", "PEXPIRE sess:a 1900", "PTTL sess:a")
	w.play(":100", "SET sess:a x PX 100", "PTTL sess:a")
}

// Every later command is rejected.
func TestPipeline_StopsAtRevokedKey(t *testing.T) {
	t.Parallel()
	h := start(t)
	w := h.open()
	h.deleteApplication()
	w.send(encode("GET", "a") + encode("SET", "a", "x") + encode("GETSET", "a", "x") + encode("GET", "a"))
	for range 4 {
		if got := w.receive(); got != "-NOAUTH Authentication required." {
			t.Errorf("got %s", got)
		}
	}
}
