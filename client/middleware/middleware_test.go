package middleware_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"log"
	"net/http"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/labstack/echo/v4"

	"github.com/hydrastore/hydrastore/client"
	"github.com/hydrastore/hydrastore/client/echomiddleware"
	"github.com/hydrastore/hydrastore/client/middleware"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/session"
)

func TestAuthenticator_FindsKey(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	ada := c.logIn(t, session.Login{User: "ada"})
	bob := c.logIn(t, session.Login{User: "bob"})
	auth := c.authenticator(t, middleware.Config{Cookie: cookieName})
	for _, test := range []struct {
		name    string
		request *http.Request
		want    response
	}{
		{"bearer token", bearer(ada), served(`user "ada"`)},
		{"scheme in lower case", request("Authorization", "bearer  "+ada.Reveal()), served(`user "ada"`)},
		{"cookie", request("Cookie", "theme=dark; "+cookie(ada)), served(`user "ada"`)},
		{"token and cookie", request("Authorization", "Bearer "+bob.Reveal(), "Cookie", cookie(ada)), served(`user "bob"`)},
		{"other scheme and cookie", request("Authorization", "Basic eDp5", "Cookie", cookie(ada)), served(`user "ada"`)},
		{"huge user agent", request("Cookie", cookie(ada), "User-Agent", strings.Repeat("x", 1<<16)), served(`user "ada"`)},
		{"no key", request(), unauthorized()},
		{"empty token", request("Authorization", "Bearer "), unauthorized()},
		{"malformed token and cookie", request("Authorization", "Bearer x", "Cookie", cookie(ada)), unauthorized()},
		{"other cookie", request("Cookie", "session="+ada.Reveal()), unauthorized()},
		{"two cookies", request("Cookie", cookie(ada)+"; "+cookie(bob)), unauthorized()},
	} {
		wantResponse(t, test.name, auth, test.request, test.want)
	}
	if got := serve(httpApplication(auth), bearer(ada)).Header().Get("Vary"); got != "Cookie" {
		t.Errorf("got Vary %q, want Cookie", got)
	}
	withoutCookie := c.authenticator(t, middleware.Config{})
	wantResponse(t, "no cookie configured", withoutCookie, request("Cookie", cookie(ada)), unauthorized())
}

func TestAuthenticator_RejectsEndedSessions(t *testing.T) {
	t.Parallel()
	short := contract.DefaultPolicy()
	short.Name = "short"
	short.IdleTimeout = time.Minute
	c := startCluster(t, short)
	auth := c.authenticator(t, middleware.Config{})
	revoked := c.logIn(t, session.Login{User: "ada"})
	idle := c.logIn(t, session.Login{User: "ada", Policy: short.Name})
	wantResponse(t, "before the logout", auth, bearer(revoked), served(`user "ada"`))
	wantResponse(t, "before the timeout", auth, bearer(idle), served(`user "ada"`))

	c.logOut(t, revoked)
	wantResponse(t, "after the logout", auth, bearer(revoked), unauthorized())
	if err := c.node.Log.Advance(5 * time.Minute); err != nil {
		t.Fatal(err)
	}
	wantResponse(t, "after the timeout", auth, bearer(idle), unauthorized())
}

func TestAuthenticator_RejectsOtherAudiences(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	apiKey := c.logIn(t, session.Login{User: "ada"})
	admin := c.client(t, c.node.AddUser(t, "root", password, session.RoleAdmin))
	atWiki, err := admin.Login(t.Context(), session.Login{User: "ada", Site: "wiki.example.com", Trusted: true})
	if err != nil {
		t.Fatal(err)
	}
	wikiKey := atWiki.Key

	auth := c.authenticator(t, middleware.Config{})
	wantResponse(t, "a site's key at the API", auth, bearer(wikiKey), unauthorized())
	wiki := c.authenticator(t, middleware.Config{Audience: session.SiteAudience("wiki.example.com")})
	wantResponse(t, "a site's key at the site", wiki, bearer(wikiKey), served(`user "ada"`))
	wantResponse(t, "an API key at the site", wiki, bearer(apiKey), unauthorized())
}

func TestAuthenticator_RejectsUnlistedPolicy(t *testing.T) {
	t.Parallel()
	staff := contract.DefaultPolicy()
	staff.Name = "staff"
	c := startCluster(t, staff)
	blog := session.NewUser{
		Name: "blog", Password: password, Roles: []session.Role{session.RoleService}, Policies: []string{"default"},
	}
	admin := c.client(t, c.node.AddUser(t, "root", password, session.RoleAdmin))
	if _, err := admin.CreateUser(t.Context(), blog); err != nil {
		t.Fatal(err)
	}
	issued, err := c.client(t, session.Key{}).Login(t.Context(), session.Login{User: blog.Name, Password: password})
	if err != nil {
		t.Fatal(err)
	}
	auth := newAuthenticator(t, c.client(t, issued.Key), middleware.Config{})
	wantResponse(t, "listed", auth, bearer(c.logIn(t, session.Login{User: "ada"})), served(`user "ada"`))
	wantResponse(t, "unlisted", auth, bearer(c.logIn(t, session.Login{User: "ada", Policy: "staff"})), unauthorized())
}

func TestAuthenticator_PresentsClientAddress(t *testing.T) {
	t.Parallel()
	bound := contract.DefaultPolicy()
	bound.Name = "bound"
	bound.BindAddress = session.BindStrict
	c := startCluster(t, bound)
	key := c.logIn(t, session.Login{User: "ada", Policy: bound.Name, ClientAddress: netip.MustParseAddr("203.0.113.7")})
	from := func(remote string) *http.Request {
		r := request("Authorization", "Bearer "+key.Reveal(), "X-Forwarded-For", "203.0.113.7")
		r.RemoteAddr = remote
		return r
	}

	direct := c.authenticator(t, middleware.Config{})
	wantResponse(t, "same address", direct, from("203.0.113.7:1234"), served(`user "ada"`))
	wantResponse(t, "same address without a port", direct, from("203.0.113.7"), served(`user "ada"`))
	wantResponse(t, "forged header", direct, from("198.51.100.1:1234"), unauthorized())
	wantResponse(t, "address with a zone", direct, from("[fe80::1%eth0]:1234"), unauthorized())
	wantResponse(t, "Unix socket", direct, from("@"), unauthorized())

	proxied := c.authenticator(t, middleware.Config{ClientIP: echo.ExtractIPFromXFFHeader()})
	wantResponse(t, "behind a proxy", proxied, from("10.0.0.1:1234"), served(`user "ada"`))
}

func TestAuthenticator_Optional(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	ada := c.logIn(t, session.Login{User: "ada"})
	anonymous := c.logIn(t, session.Login{Anonymous: true})
	optional := c.authenticator(t, middleware.Config{Optional: true})
	wantResponse(t, "no key", optional, request(), served("no session"))
	wantResponse(t, "a user's key", optional, bearer(ada), served(`user "ada"`))
	wantResponse(t, "anonymous", optional, bearer(anonymous), served(`user ""`))
	c.logOut(t, ada)
	wantResponse(t, "ended session", optional, bearer(ada), served("no session"))

	required := c.authenticator(t, middleware.Config{})
	wantResponse(t, "anonymous where a user is required", required, bearer(anonymous), unauthorized())
}

func TestAuthenticator_AppliesOptions(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	ada := c.logIn(t, session.Login{User: "ada"})
	auth := c.authenticator(t, middleware.Config{Options: []client.Option{client.MaxAuthAge(time.Minute)}})
	wantResponse(t, "recent login", auth, bearer(ada), served(`user "ada"`))
	if err := c.node.Log.Advance(2 * time.Minute); err != nil {
		t.Fatal(err)
	}
	wantResponse(t, "old login", auth, bearer(ada),
		response{status: http.StatusUnauthorized, challenge: `Bearer error="insufficient_user_authentication"`})
}

func TestAuthenticator_UsesCache(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	ada := c.logIn(t, session.Login{User: "ada"})
	var checks atomic.Int64
	c.node.SetHook(func(_ context.Context, method string, _ contract.Call) error {
		if method == "Check" {
			checks.Add(1)
		}
		return nil
	})
	service := c.client(t, c.serviceKey)
	cache := service.NewCache()
	stopped := make(chan error)
	go func() { stopped <- cache.Run(t.Context()) }()
	t.Cleanup(func() { <-stopped })
	application := httpApplication(newAuthenticator(t, service, middleware.Config{Cache: cache}))

	testutil.Eventually(t, "a request is served without a check", func() bool {
		// The cache distrusts an event stream whose clock falls behind.
		if err := c.node.Log.Advance(100 * time.Millisecond); err != nil {
			t.Fatal(err)
		}
		before := checks.Load()
		return serve(application, bearer(ada)).Code == http.StatusOK && checks.Load() == before
	})
	c.logOut(t, ada)
	testutil.Eventually(t, "the key is rejected", func() bool {
		return serve(application, bearer(ada)).Code == http.StatusUnauthorized
	})
}

// Optional is set, because it must not turn an outage into a request without a session either.
func TestAuthenticator_OutageIsNotLogout(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	ada := c.logIn(t, session.Login{User: "ada"})
	auth := c.authenticator(t, middleware.Config{Optional: true})
	unavailable := response{status: http.StatusServiceUnavailable, retryAfter: "1"}

	for _, code := range []session.Code{
		session.CodeNoQuorum, session.CodeOverloaded, session.CodeUnavailable, session.CodeTooStale,
		session.CodeIndexTimeout, session.CodeOutcomeUnknown, session.CodeOutOfMemory,
	} {
		c.node.SetHook(func(context.Context, string, contract.Call) error { return &session.Error{Code: code} })
		wantResponse(t, string(code), auth, bearer(ada), unavailable)
	}

	c.node.SetHook(func(context.Context, string, contract.Call) error {
		return &session.Error{Code: session.CodeOverloaded, RetryAfter: 2500 * time.Millisecond}
	})
	wantResponse(t, "with a delay", auth, bearer(ada), response{status: http.StatusServiceUnavailable, retryAfter: "3"})

	c.node.SetHook(nil)
	wantResponse(t, "after the outage", auth, bearer(ada), served(`user "ada"`))

	c.server.Close()
	wantResponse(t, "unreachable", auth, bearer(ada), unavailable)
}

func TestAuthenticator_TimeoutIsNotLogout(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	ada := c.logIn(t, session.Login{User: "ada"})
	c.node.SetHook(func(context.Context, string, contract.Call) error {
		<-t.Context().Done()
		return &session.Error{Code: session.CodeUnavailable}
	})
	service, err := client.New(client.Config{
		Addresses: []string{c.server.URL}, Key: c.serviceKey, Timeout: 20 * time.Millisecond,
	})
	if err != nil {
		t.Fatal(err)
	}
	defer service.Close()
	wantResponse(t, "hung node", newAuthenticator(t, service, middleware.Config{}), bearer(ada),
		response{status: http.StatusServiceUnavailable, retryAfter: "1"})
}

func TestAuthenticator_BadServiceKeyIsNotLogout(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	ada := c.logIn(t, session.Login{User: "ada"})
	bob := c.logIn(t, session.Login{User: "bob"})
	c.logOut(t, c.serviceKey)
	for name, key := range map[string]session.Key{"missing": {}, "revoked": c.serviceKey, "not a service": bob} {
		auth := newAuthenticator(t, c.client(t, key), middleware.Config{Optional: true})
		wantResponse(t, name, auth, bearer(ada), response{status: http.StatusInternalServerError})
	}
}

// This test is not parallel, because it redirects the default logger.
func TestAuthenticator_LogsFailuresWithoutKeys(t *testing.T) {
	c := startCluster(t)
	ada := c.logIn(t, session.Login{User: "ada"})
	application := httpApplication(c.authenticator(t, middleware.Config{}))
	var logged bytes.Buffer
	defer log.SetOutput(log.Writer())
	log.SetOutput(&logged)

	serve(application, request())
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	serve(application, bearer(ada).WithContext(canceled))
	if logged.Len() > 0 {
		t.Errorf("a 401 or a disconnected user is logged: %s", &logged)
	}

	c.logOut(t, c.serviceKey)
	serve(application, bearer(ada))
	text := logged.String()
	if !strings.Contains(text, string(session.CodeCallerUnauthenticated)) {
		t.Errorf("the log lacks the cause: %s", text)
	}
	if strings.Contains(text, ada.Reveal()) || strings.Contains(text, c.serviceKey.Reveal()) {
		t.Error("the log contains a key")
	}
}

func TestSession_PresentedKeyIsUsableAndRedacted(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	ada := c.logIn(t, session.Login{User: "ada"})
	auth := c.authenticator(t, middleware.Config{})
	var s middleware.Session
	serve(auth.Handler(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		s, _ = middleware.FromContext(r.Context())
	})), bearer(ada))

	encoded, err := json.Marshal(s)
	if err != nil {
		t.Fatal(err)
	}
	if strings.Contains(fmt.Sprintf("%v %+v %#v %s", s, s, s, encoded), ada.Reveal()) {
		t.Error("a printed or encoded session contains its key")
	}
	if _, err := c.client(t, c.serviceKey).Logout(t.Context(), client.For(s.Presented)); err != nil {
		t.Fatal(err)
	}
	wantResponse(t, "after the logout", auth, bearer(ada), unauthorized())
}

func TestErrorHandler_ReplacesResponse(t *testing.T) {
	t.Parallel()
	summary := func(r *middleware.Rejection) string { return fmt.Sprint(r.Status, " ", session.CodeOf(r.Err)) }
	auth := startCluster(t).authenticator(t, middleware.Config{
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, r *middleware.Rejection) { fmt.Fprint(w, summary(r)) },
	})
	withEcho := echoApplication(auth, echomiddleware.Config{
		ErrorHandler: func(c echo.Context, r *middleware.Rejection) error { return c.String(http.StatusOK, summary(r)) },
	})
	for framework, application := range map[string]http.Handler{"net/http": httpApplication(auth), "Echo": withEcho} {
		if got, want := serve(application, request()).Body.String(), "401 unauthenticated"; got != want {
			t.Errorf("%s: got %q, want %q", framework, got, want)
		}
	}
}

func TestEcho_Skipper(t *testing.T) {
	t.Parallel()
	application := echoApplication(startCluster(t).authenticator(t, middleware.Config{}), echomiddleware.Config{
		Skipper: func(c echo.Context) bool { return c.Request().Header.Get("X-Skip") != "" },
	})
	if got, want := serve(application, request("X-Skip", "yes")).Body.String(), "no session"; got != want {
		t.Errorf("skipped: got %q, want %q", got, want)
	}
	if got := serve(application, request()).Code; got != http.StatusUnauthorized {
		t.Errorf("not skipped: got %d, want 401", got)
	}
}

func TestNew_RejectsInvalidConfig(t *testing.T) {
	t.Parallel()
	service, err := client.New(client.Config{Addresses: []string{"localhost:8700"}})
	if err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		service *client.Client
		config  middleware.Config
		want    string
	}{
		{nil, middleware.Config{}, "give a client"},
		{service, middleware.Config{Cookie: "my session"}, "not a valid cookie name"},
		{service, middleware.Config{Cache: service.NewCache(), Options: []client.Option{client.Peek()}}, "not both"},
	} {
		if _, err := middleware.New(test.service, test.config); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("got %v, want an error with %q", err, test.want)
		}
	}
}
