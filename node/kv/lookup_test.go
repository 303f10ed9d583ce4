package kv_test

import (
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

// auditedShop is the application "shop" on a node with an audit log.
type auditedShop struct {
	*nodetest.Server
	t   *testing.T
	key session.Key
}

func newAuditedShop(t *testing.T, a session.Application) auditedShop {
	t.Helper()
	s := nodetest.New(t, nodetest.Options{AuditFile: t.TempDir() + "/audit.log"})
	a.Name = "shop"
	created, err := s.CreateApplication(t.Context(), operator, a)
	if err != nil {
		t.Fatal(err)
	}
	return auditedShop{s, t, created.Key}
}

func (s auditedShop) do(name string, args ...string) {
	s.t.Helper()
	if _, err := nodetest.Exec(s.Server, s.key, name, args...); err != nil {
		s.t.Fatal(err)
	}
}

func (s auditedShop) advance(d time.Duration) {
	s.t.Helper()
	if err := s.Log.Advance(d); err != nil {
		s.t.Fatal(err)
	}
}

func (s auditedShop) find(cookie string) session.SessionLookup {
	s.t.Helper()
	found, _, err := s.FindApplicationSession(s.t.Context(), operator, "shop", cookie)
	if err != nil {
		s.t.Fatalf("%s: %v", cookie, err)
	}
	return found
}

// history returns the events that match, oldest first.
func (s auditedShop) history(q session.HistoryQuery) (events []session.HistoryEvent) {
	s.t.Helper()
	for more := true; more; more = q.Before != "" {
		page, err := s.History(s.t.Context(), operator, q)
		if err != nil {
			s.t.Fatal(err)
		}
		events, q.Before = append(events, page.Events...), page.Next
	}
	slices.Reverse(events)
	return events
}

// wantStory compares the events of a cookie, each as "KIND USER CAUSE-OR-REASON".
func (s auditedShop) wantStory(cookie string, want ...string) {
	s.t.Helper()
	var got []string
	for _, e := range s.history(session.HistoryQuery{Keys: s.find(cookie).Fingerprints}) {
		got = append(got, strings.TrimSpace(fmt.Sprint(e.Kind, " ", e.User, " ", e.Cause, e.Reason)))
	}
	if !slices.Equal(got, want) {
		s.t.Errorf("%s has the events %q, want %q", cookie, got, want)
	}
}

const (
	expressID   = "Zk3v9QpX7sLm2RtB_y-0aW5cN8dHqE1u"
	annsExpress = `{"cookie":{"path":"/","secure":true},"passport":{"user":"ann"}}`
)

func TestFindSession_AcceptsWhatDevelopersPaste(t *testing.T) {
	t.Parallel()
	const hexID, uuid = "0f1e2d3c4b5a69788796a5b4c3d2e1f0", "3f2b8c1e-7a54-4c0e-9d11-0a1b2c3d4e5f"
	signed := "s%3A" + expressID + ".k5v%2BxJ0Qm%2FqY3"
	fastifyIDs := base64.RawURLEncoding.EncodeToString([]byte(`["` + expressID + `","` + hexID + `"]`))
	for _, test := range []struct{ framework, name, cookie string }{
		{"express", "sess:" + expressID, expressID + "\n"},
		{"express", "sess:" + expressID, "sess:" + expressID},
		{"express", "sess:" + expressID, signed},
		{"express", "sess:" + expressID, `"s:` + expressID + `.k5v+xJ0Qm/qY3"`},
		{"express", "sess:" + expressID, "Cookie: theme=dark; connect.sid=" + signed + "; _ga=GA1.1.7"},
		{"express", "sess:" + expressID, "Set-Cookie: connect.sid=" + signed + "; Path=/; HttpOnly"},
		{"", "sess:" + expressID, signed},
		{"fastify", "sess:" + expressID, "sessionId=@fastify/session:v1." + fastifyIDs + ".k5v+xJ0Qm/qY3"},
		{"django", ":1:django.contrib.sessions.cache" + hexID, "sessionid=" + hexID},
		{"spring", "spring:session:sessions:" + uuid, "SESSION=" + base64.StdEncoding.EncodeToString([]byte(uuid))},
		{"rails", fmt.Sprintf("_session_id:2::%x", sha256.Sum256([]byte(hexID))), hexID},
		{"beaker", "beaker_cache:" + hexID + ":session", strings.Repeat("5a", 20) + hexID},
	} {
		s := newAuditedShop(t, session.Application{Framework: test.framework})
		s.do("set", test.name, "value")
		if found := s.find(test.cookie); len(found.Keys) != 1 || found.Keys[0].Session.IsZero() {
			t.Errorf("%s, %s: got %+v", test.framework, test.cookie, found)
		}
	}
}

func TestFindSession_DescribesTheKeyWithoutItsData(t *testing.T) {
	t.Parallel()
	s := newAuditedShop(t, session.Application{Framework: "express"})
	value := `{"cookie":{"secure":true},"passport":{"user":"ann"},"cart":[{"sku":1}],"empty":{},` +
		`"login_web_59ba36addc2b2f9401580f014c7f58ea":1,"seen":{"ann@example.org":1,"` + expressID + `":2},` +
		`"oauth":{"state:Yx7Qp2LmN0aB9cD8eF7gH6iJ":{"verifier":"v"}}}`
	s.do("set", "sess:"+expressID, value, "ex", "600")
	found := s.find(expressID)
	want := session.StoredKey{
		Session: found.Keys[0].Session, User: "shop/ann", Type: "string", Bytes: len(value), TTL: 10 * time.Minute,
		Fields: []string{"cart", "cookie.secure", "empty", "login_web_*", "oauth.state:*", "passport.user", "seen.*"},
	}
	if !reflect.DeepEqual(found.Keys[0], want) || found.Profile != "express" {
		t.Errorf("got %+v, want %+v", found, want)
	}
	if got, err := s.GetSession(t.Context(), operator, want.Session); err != nil || got.User != want.User {
		t.Errorf("got the session %+v, %v", got, err)
	}

	s.do("hset", "myapp:abc", "user", "ann")
	if plain := s.find("myapp:abc").Keys[0]; !plain.Session.IsZero() || plain.Fields != nil || plain.Type != "hash" {
		t.Errorf("got %+v, want a plain key", plain)
	}
	for cookie, want := range map[string]session.Code{
		"": session.CodeInvalid, "short.secret": session.CodeInvalid,
		strings.Repeat("secret", 2000): session.CodeTooLarge,
	} {
		_, _, err := s.FindApplicationSession(t.Context(), operator, "shop", cookie)
		if session.CodeOf(err) != want || strings.Contains(err.Error(), "secret") {
			t.Errorf("%.20s: got %v, want %s", cookie, err, want)
		}
	}
}

func TestFindSession_HasTheHistoryOfAnEndedSession(t *testing.T) {
	t.Parallel()
	s := newAuditedShop(t, session.Application{Framework: "express"})
	revoked := strings.ToLower(expressID)
	s.do("mset", "sess:"+expressID, annsExpress, "sess:"+revoked, annsExpress)
	s.do("del", "sess:"+expressID)
	if _, err := s.RevokeUserSessions(t.Context(), operator, "shop/ann", session.UserSessionFilter{}); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		s.do("set", "sess:"+expressID, annsExpress)
	}
	s.do("set", "sess:"+revoked, annsExpress)
	if found := s.find(expressID); len(found.Keys) != 0 {
		t.Errorf("got %+v", found)
	}
	s.wantStory(expressID, "login shop/ann", "session_ended shop/ann logout",
		"write_suppressed shop/ann logout", "write_suppressed shop/ann logout")
	s.wantStory(revoked, "login shop/ann", "session_ended shop/ann user", "write_suppressed shop/ann revocation")
	if got := s.history(session.HistoryQuery{User: "shop/ann", Kind: session.EventWriteSuppressed}); len(got) != 3 {
		t.Errorf("the user's history has %+v, want 3 suppressed writes", got)
	}
}

func TestSuppressedWrites_OneKeyCannotFloodTheAuditLog(t *testing.T) {
	t.Parallel()
	s := newAuditedShop(t, session.Application{Framework: "express"})
	saveAfterLogout := func(id string, times int) {
		s.do("set", "sess:"+id, annsExpress)
		s.do("del", "sess:"+id)
		for range times {
			s.do("set", "sess:"+id, annsExpress)
		}
	}
	saveAfterLogout(expressID, 100)
	saveAfterLogout(strings.ToLower(expressID), 1)
	got := s.history(session.HistoryQuery{Kind: session.EventWriteSuppressed})
	if len(got) != 11 || !strings.HasSuffix(got[10].Description, "no line: 90)") {
		t.Errorf("got %d events, want 10 and that of the other key, which counts the omitted ones: %+v", len(got), got)
	}
}

func TestEvictions_CrawlerHidesNoCart(t *testing.T) {
	t.Parallel()
	s := newAuditedShop(t, session.Application{Framework: "express", MaxMemoryBytes: 64 << 10})
	crawl := func(from, to int) {
		for i := from; i < to; i++ {
			s.do("set", fmt.Sprintf("sess:%032d", i), `{"cookie":{}}`)
		}
	}
	s.do("set", "sess:"+strings.ToLower(expressID), annsExpress)
	s.do("set", "sess:"+expressID, `{"cookie":{}}`)
	s.advance(time.Minute)
	s.do("set", "sess:"+expressID, `{"cookie":{},"cart":"`+strings.Repeat("x", 20<<10)+`"}`)
	crawl(0, 400)
	for i := 0; len(s.find(expressID).Keys) > 0; i++ { // logins displace the crawler's sessions, and then the cart
		s.do("set", fmt.Sprintf("sess:user%028d", i), annsExpress)
	}
	s.wantStory(expressID, "anonymous_session_evicted shop/")
	evictions := session.HistoryQuery{Kind: "anonymous_session_evicted"}
	if got := len(s.history(evictions)); got != 61 {
		t.Errorf("got %d events, want 60 of the crawler and one of the cart", got)
	}
	s.advance(time.Minute)
	crawl(400, 500)
	if got := s.history(evictions); len(got) <= 61 || !strings.Contains(got[61].Description, "have no line") {
		t.Errorf("after a minute, got %d events: %+v", len(got), got[len(got)-1])
	}
}

func TestFindBans_ReportsABanUntilItEnds(t *testing.T) {
	t.Parallel()
	s := newAuditedShop(t, session.Application{Framework: "express"})
	bans := func() string {
		t.Helper()
		history := s.history(session.HistoryQuery{Keys: s.find(expressID).Fingerprints})
		q := session.CookieQuery{Application: "shop", Cookie: expressID}
		found, err := s.FindApplicationBans(t.Context(), operator, q, history)
		if err != nil {
			t.Fatal(err)
		}
		text := ""
		for _, ban := range found {
			text += fmt.Sprint(ban.User, " ", ban.TTL.Round(time.Hour))
		}
		return text
	}
	s.do("set", "sess:"+expressID, annsExpress, "ex", "7200")
	if got := bans(); got != "" {
		t.Errorf("before the revocation: got %q", got)
	}
	if _, err := s.RevokeUserSessions(t.Context(), operator, "shop/ann", session.UserSessionFilter{}); err != nil {
		t.Fatal(err)
	}
	s.do("set", "sess:"+expressID, annsExpress, "ex", "7200")
	if got := bans(); got != "shop/ann 2h0m0s" {
		t.Errorf("got %q, want the ban of shop/ann for the session's TTL", got)
	}
	s.advance(3 * time.Hour)
	if got := bans(); got != "" {
		t.Errorf("after the ban: got %q", got)
	}
}

func TestFindSession_DescribesReclassificationAndTTL(t *testing.T) {
	t.Parallel()
	s := newAuditedShop(t, session.Application{})
	s.do("set", "club:"+expressID, `{"no":7}`, "ex", "600")
	a, _, err := s.GetApplication(t.Context(), operator, "shop")
	if err != nil {
		t.Fatal(err)
	}
	a.Framework, a.UserField, a.SessionPatterns = "json", "no", []string{"club:{id}"}
	if _, _, err := s.UpdateApplication(t.Context(), operator, a.Name, a.AsChange()); err != nil {
		t.Fatal(err)
	}
	header := "csrftoken=" + strings.Repeat("ab", 32) + "; other=" + strings.Repeat("cd", 32) + "; session=" + expressID
	keys := s.find(header).Fingerprints
	s.advance(time.Hour)
	s.do("set", "club:"+expressID, `{}`)
	got := s.history(session.HistoryQuery{Keys: keys})
	if len(got) != 2 || !strings.HasSuffix(got[0].Description, "were reclassified") ||
		!strings.Contains(got[1].Description, "the TTL that the application gave") || got[1].Cause != "idle" {
		t.Errorf("got %+v", got)
	}
}

func TestFindSession_LimitsTheTTLByThePolicy(t *testing.T) {
	t.Parallel()
	s := newAuditedShop(t, session.Application{Framework: "express"})
	s.do("set", "sess:"+expressID, annsExpress, "ex", "86400")
	change := session.PolicyChange{AbsoluteLifetime: new(time.Hour)}
	if _, err := s.PatchPolicy(t.Context(), operator, "application", change); err != nil {
		t.Fatal(err)
	}
	if got := s.find(expressID).Keys[0].TTL; got.Round(time.Hour) != time.Hour {
		t.Errorf("got the TTL %v, want an hour", got)
	}
}
