package api_test

import (
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/api"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

// stubService returns the same session immediately for every check, so that only the API is measured.
type stubService struct {
	nodetest.Service
	checked session.CheckResult
	issued  session.IssuedSession
}

func (*stubService) AwaitState(context.Context) error { return nil }

func (s *stubService) Check(context.Context, contract.Call) (session.CheckResult, error) {
	return s.checked, nil
}

func (s *stubService) Login(context.Context, contract.Call, session.Login) (session.IssuedSession, error) {
	return s.issued, nil
}

func benchServer(b testing.TB) (*api.Server, *fixture) {
	b.Helper()
	h := newFixture(b)
	issued, err := h.service.Login(
		context.Background(),
		contract.Call{Key: h.trusted},
		session.Login{User: "ada", Password: password,
			Attributes: session.Attributes{"cart": json.RawMessage(`[17,4]`)}},
	)
	if err != nil {
		b.Fatal(err)
	}
	checked, err := h.service.Peek(context.Background(), contract.Call{Key: issued.Key, Consistency: contract.Local})
	if err != nil {
		b.Fatal(err)
	}
	config := api.DefaultConfig()
	config.Logger = slog.New(slog.NewJSONHandler(io.Discard, nil))
	config.AccessLevel = slog.LevelDebug
	server, err := api.New(config, &stubService{checked: checked, issued: issued})
	if err != nil {
		b.Fatal(err)
	}
	return server, h
}

func checkRequest(key session.Key) *http.Request {
	r := httptest.NewRequest("GET", "/v1/session?consistency=local", nil)
	r.Header.Set("Authorization", "Bearer "+key.Reveal())
	return r
}

// BenchmarkHandler measures the handlers alone.
func BenchmarkHandler(b *testing.B) {
	server, h := benchServer(b)
	run := func(handler http.Handler, make func() *http.Request) func(*testing.B) {
		return func(b *testing.B) {
			b.ReportAllocs()
			w := &discard{header: http.Header{}}
			r := make()
			for b.Loop() {
				clear(w.header)
				if r.Body != http.NoBody {
					r = make()
				}
				handler.ServeHTTP(w, r)
			}
		}
	}
	check := func() *http.Request { return checkRequest(h.user) }
	login := func() *http.Request {
		r := httptest.NewRequest(
			"POST",
			"/v1/sessions",
			strings.NewReader(`{"user":"ada","policy":"default","client_ip":"203.0.113.7"}`),
		)
		r.Header.Set("Content-Type", "application/json")
		r.Header.Set("Authorization", "Bearer "+h.trusted.Reveal())
		return r
	}
	b.Run("local check", run(server.Handler(false), check))
	b.Run("create", run(server.Handler(false), login))
}

type discard struct{ header http.Header }

func (d *discard) Header() http.Header         { return d.header }
func (d *discard) Write(p []byte) (int, error) { return len(p), nil }
func (d *discard) WriteHeader(int)             {}

// BenchmarkForwardAuth measures a check of a browser's cookie by the real service, without the network and Raft.
func BenchmarkForwardAuth(b *testing.B) {
	h := newFixture(b, func(c *api.Config) { c.CookieName, c.Logger = "sid", slog.New(slog.DiscardHandler) })
	login := h.do(request{
		method: "POST", target: "/v1/sessions", body: `{"user":"ada","password":"` + password + `"}`,
		headers: map[string]string{"Sec-Fetch-Site": "same-origin"},
	})
	r := httptest.NewRequest("GET", "/v1/forward-auth", nil)
	r.AddCookie(login.Cookies()[0])
	r.Header.Set("X-Forwarded-Host", "example.com")
	b.ReportAllocs()
	for b.Loop() {
		w := httptest.NewRecorder()
		h.server.Handler(false).ServeHTTP(w, r)
		if w.Code != http.StatusNoContent {
			b.Fatalf("got %d", w.Code)
		}
	}
}
