package api_test

import (
	"bufio"
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// sseEvent is a server-sent event as a client reads it.
type sseEvent struct {
	ID, Name string
	Data     struct {
		User, Cause, Reason, Method, Code string
		SessionID                         string `json:"session_id"`
		ClientIP                          string `json:"client_ip"`
	}
}

// stream reads one subscriber's events.
type stream struct {
	t        *testing.T
	response *http.Response
	lines    *bufio.Scanner
	lastID   string
}

// subscribe opens a stream over a real connection. It is closed when the test ends.
func (h *fixture) subscribe(t *testing.T, target, after string, key session.Key) *stream {
	t.Helper()
	server := httptest.NewServer(h.server.Handler(false))
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(func() {
		cancel()
		server.Close()
	})
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, server.URL+target, nil)
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Authorization", "Bearer "+key.Reveal())
	if after != "" {
		r.Header.Set("Last-Event-ID", after)
	}
	resp, err := server.Client().Do(r)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { resp.Body.Close() })
	if got := resp.Header.Get("Content-Type"); resp.StatusCode != http.StatusOK || got != "text/event-stream" {
		t.Fatalf("got %d, %s", resp.StatusCode, got)
	}
	return &stream{t: t, response: resp, lines: bufio.NewScanner(resp.Body)}
}

// next returns the next event. Like a browser, it skips comments and bare ids.
func (s *stream) next() (e sseEvent) {
	s.t.Helper()
	for s.lines.Scan() {
		field, value, _ := strings.Cut(s.lines.Text(), ": ")
		switch field {
		case "event":
			e.Name = value
		case "id":
			e.ID, s.lastID = value, value
		case "data":
			if err := json.Unmarshal([]byte(value), &e.Data); err != nil {
				s.t.Fatalf("%v: %s", err, value)
			}
		case "":
			if e.Name != "" {
				return e
			}
		}
	}
	s.t.Fatalf("the stream ended: %v", s.lines.Err())
	return e
}

// want reads the next event and checks its name, user and cause.
func (s *stream) want(name, user, cause string) sseEvent {
	s.t.Helper()
	e := s.next()
	if e.Name != name || e.Data.User != user || e.Data.Cause != cause {
		s.t.Fatalf("got %+v, want %s of %q, cause %q", e, name, user, cause)
	}
	return e
}

func (h *fixture) login(t *testing.T, user string) session.IssuedSession {
	t.Helper()
	issued, err := h.service.Login(t.Context(), contract.Call{Key: h.trusted},
		session.Login{User: user, Trusted: true, UserAgent: "a browser"})
	if err != nil {
		t.Fatal(err)
	}
	return issued
}

func (h *fixture) logout(t *testing.T, key session.Key) {
	t.Helper()
	if _, err := h.service.Logout(t.Context(), contract.Call{Key: key}); err != nil {
		t.Fatal(err)
	}
}

// A subscriber receives the current state and every change, and can resume.
func TestEvents_DeliversEveryChange(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	bob := h.login(t, "bob")
	s := h.subscribe(t, "/v1/events?state=true", "", h.admin)
	if e := s.want("reset", "", ""); e.Data.Reason != "requested" || e.ID != "" {
		t.Errorf("got %+v", e)
	}
	known := map[string]string{}
	for e := s.next(); e.Name != "ready"; e = s.next() {
		if e.Name != "session" || e.ID != "" {
			t.Fatalf("got %+v within the state", e)
		}
		known[e.Data.SessionID] = e.Data.User
	}
	if len(known) != 4 || known[bob.ID.String()] != "bob" {
		t.Errorf("the state is %v", known)
	}
	carl := h.login(t, "carl")
	h.logout(t, bob.Key)
	if e := s.want("login", "carl", ""); e.Data.SessionID != carl.ID.String() || e.Data.Method != "trusted" {
		t.Errorf("got %+v", e)
	}
	last := s.want("session_ended", "bob", "logout")
	h.logout(t, carl.Key)
	s = h.subscribe(t, "/v1/events?state=true", last.ID, h.admin)
	s.want("ready", "", "")
	s.want("session_ended", "carl", "logout")
}

// The position belongs to another history, or its events were evicted.
func TestEvents_ResetWhenPositionUnavailable(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	s := h.subscribe(t, "/v1/events", "", h.admin)
	begin := s.want("ready", "", "").ID
	if e := h.subscribe(t, "/v1/events", "0123-1:5:0", h.admin).want("reset", "", ""); e.Data.Reason != "history" {
		t.Errorf("another history: %+v", e)
	}
	for range 800 { // more than nodetest's service keeps
		h.logout(t, h.login(t, "bob").Key)
	}
	if e := h.subscribe(t, "/v1/events", begin, h.admin).want("reset", "", ""); e.Data.Reason != "compacted" {
		t.Errorf("eviction events: %+v", e)
	}
}

// A service receives events only for sessions that it may check, without client addresses.
func TestEvents_FilteredForServices(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	all, some := h.subscribe(t, "/v1/events", "", h.admin), h.subscribe(t, "/v1/events", "", h.trusted)
	all.want("ready", "", "")
	some.want("ready", "", "")
	if _, err := h.service.Login(t.Context(), contract.Call{Address: netip.MustParseAddr("192.0.2.1")},
		session.Login{User: "ada", Password: password}); err != nil {
		t.Fatal(err)
	}
	if e := all.want("login", "ada", ""); e.Data.ClientIP != "192.0.2.1" {
		t.Errorf("an admin got %+v", e)
	}
	if e := some.want("login", "ada", ""); e.Data.ClientIP != "" {
		t.Errorf("a service got %+v", e)
	}
	wantProblem(t, h.do(request{method: "GET", target: "/v1/events", key: h.user}), 403, session.CodeForbidden)
	wantProblem(t, h.do(request{method: "GET", target: "/v1/events"}), 401, session.CodeUnauthenticated)
}

// nodetest's service allows four subscribers.
func TestEvents_SubscriberLimit(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	for range 5 {
		head := h.do(request{method: "HEAD", target: "/v1/events", key: h.admin})
		if got := head.Header.Get("Content-Type"); head.StatusCode != http.StatusOK || got != "text/event-stream" {
			t.Errorf("HEAD: got %d, %s", head.StatusCode, got)
		}
	}
	for range 4 {
		h.subscribe(t, "/v1/events", "", h.admin).want("ready", "", "")
	}
	wantProblem(t, h.do(request{method: "GET", target: "/v1/events", key: h.admin}), 503, session.CodeOverloaded)
}

// The stream ends immediately.
func TestEvents_EndWhenKeyRevoked(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	s := h.subscribe(t, "/v1/events", "", h.trusted)
	s.want("ready", "", "")
	h.logout(t, h.trusted)
	if e := s.want("end", "", ""); e.Data.Code != "unauthenticated" {
		t.Errorf("got %+v", e)
	}
	if s.lines.Scan() {
		t.Errorf("the stream goes on: %s", s.lines.Text())
	}
}

func TestEvents_StreamsShareHalfOfTheProcessors(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		h := newFixture(t)
		var release func()
		for range (runtime.GOMAXPROCS(0) + 1) / 2 {
			release, _ = h.server.EventSlots().Acquire(t.Context(), "streams")
		}
		r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/v1/events", nil)
		r.Header.Set("Authorization", "Bearer "+h.admin.Reveal())
		w := httptest.NewRecorder()
		go h.server.Handler(false).ServeHTTP(w, r)
		synctest.Wait()
		h.siteKey("ada")
		synctest.Wait()
		if strings.Contains(w.Body.String(), "ada") {
			t.Error("an event was sent without a slot")
		}
		release()
		synctest.Wait()
		if !strings.Contains(w.Body.String(), "ada") {
			t.Errorf("got %q, want the event of the login", w.Body)
		}
	})
}
