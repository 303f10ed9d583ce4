package middleware_test

import (
	"fmt"
	"log"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/labstack/echo/v4"

	"github.com/hydrastore/hydrastore/api"
	"github.com/hydrastore/hydrastore/client"
	"github.com/hydrastore/hydrastore/client/echomiddleware"
	"github.com/hydrastore/hydrastore/client/middleware"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

const (
	password   = "correct horse battery staple"
	cookieName = "__Host-session"
)

// cluster is a real service behind the REST API.
type cluster struct {
	node       *nodetest.Server
	server     *httptest.Server
	serviceKey session.Key // may act under the default policy and the given ones
}

func startCluster(t nodetest.T, policies ...session.Policy) *cluster {
	t.Helper()
	node := nodetest.New(t, nodetest.Options{Policies: policies})
	config := api.DefaultConfig()
	config.Logger = slog.New(slog.DiscardHandler)
	rest, err := api.New(config, node)
	if err != nil {
		t.Fatalf("create the API: %v", err)
	}
	server := httptest.NewServer(rest.Handler(false))
	t.Cleanup(server.Close)
	return &cluster{node: node, server: server, serviceKey: node.AddUser(t, "shop", password, session.RoleService)}
}

// client returns a client that does not retry.
func (c *cluster) client(t *testing.T, key session.Key) *client.Client {
	t.Helper()
	created, err := client.New(client.Config{Addresses: []string{c.server.URL}, Key: key, Rounds: 1})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(created.Close)
	return created
}

func (c *cluster) authenticator(t *testing.T, config middleware.Config) *middleware.Authenticator {
	t.Helper()
	return newAuthenticator(t, c.client(t, c.serviceKey), config)
}

// logIn creates a session as the service.
func (c *cluster) logIn(t *testing.T, login session.Login) session.Key {
	t.Helper()
	login.Trusted = true
	issued, err := c.client(t, c.serviceKey).Login(t.Context(), login)
	if err != nil {
		t.Fatal(err)
	}
	return issued.Key
}

func (c *cluster) logOut(t *testing.T, key session.Key) {
	t.Helper()
	if _, err := c.client(t, key).Logout(t.Context()); err != nil {
		t.Fatal(err)
	}
}

func newAuthenticator(t *testing.T, service *client.Client, config middleware.Config) *middleware.Authenticator {
	t.Helper()
	auth, err := middleware.New(service, config)
	if err != nil {
		t.Fatal(err)
	}
	return auth
}

// describe is the body of the protected page.
func describe(s middleware.Session, ok bool) string {
	if !ok {
		return "no session"
	}
	return fmt.Sprintf("user %q", s.User)
}

func httpApplication(auth *middleware.Authenticator) http.Handler {
	return auth.Handler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, describe(middleware.FromContext(r.Context())))
	}))
}

func echoApplication(auth *middleware.Authenticator, config echomiddleware.Config) http.Handler {
	e := echo.New()
	e.Use(echomiddleware.New(auth, config))
	e.GET("/*", func(c echo.Context) error {
		return c.String(http.StatusOK, describe(echomiddleware.FromContext(c)))
	})
	return e
}

// request returns a GET from 192.0.2.1. headers are pairs of a name and a value.
func request(headers ...string) *http.Request {
	r := httptest.NewRequest(http.MethodGet, "/page", nil)
	for pair := range slices.Chunk(headers, 2) {
		r.Header.Add(pair[0], pair[1])
	}
	return r
}

func bearer(key session.Key) *http.Request { return request("Authorization", "Bearer "+key.Reveal()) }

func cookie(key session.Key) string { return cookieName + "=" + key.Reveal() }

func serve(application http.Handler, r *http.Request) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	application.ServeHTTP(w, r)
	return w
}

// response is what a test expects. page is "" if the request must not reach the protected page.
type response struct {
	status                      int
	page, challenge, retryAfter string
}

func served(page string) response { return response{status: http.StatusOK, page: page} }

func unauthorized() response { return response{status: http.StatusUnauthorized, challenge: "Bearer"} }

// wantResponse sends the request through net/http and through Echo, which must behave alike.
func wantResponse(t *testing.T, name string, auth *middleware.Authenticator, r *http.Request, want response) {
	t.Helper()
	for framework, application := range map[string]http.Handler{
		"net/http": httpApplication(auth),
		"Echo":     echoApplication(auth, echomiddleware.Config{}),
	} {
		w := serve(application, r)
		got := response{
			status:     w.Code,
			page:       strings.TrimSpace(w.Body.String()),
			challenge:  w.Header().Get("WWW-Authenticate"),
			retryAfter: w.Header().Get("Retry-After"),
		}
		// A rejection reveals nothing but its status.
		if text := http.StatusText(w.Code); got.page == text || got.page == `{"message":"`+text+`"}` {
			got.page = ""
		}
		if got != want {
			t.Errorf("%s, %s: got %+v, want %+v", name, framework, got, want)
		}
	}
}

// startExampleCluster returns the address of a cluster, and a key with the role service.
func startExampleCluster() (address string, serviceKey session.Key, stop func()) {
	t := &exampleT{}
	c := startCluster(t)
	return c.server.URL, c.serviceKey, t.stop
}

// exampleT implements nodetest.T for examples, which have no *testing.T.
type exampleT struct{ cleanups []func() }

func (*exampleT) Helper()                           {}
func (*exampleT) Errorf(format string, args ...any) { log.Panicf(format, args...) }
func (*exampleT) Fatalf(format string, args ...any) { log.Panicf(format, args...) }
func (t *exampleT) Cleanup(f func())                { t.cleanups = append(t.cleanups, f) }

func (t *exampleT) stop() {
	for _, cleanup := range slices.Backward(t.cleanups) {
		cleanup()
	}
}
