package api_test

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/api"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

// issuedResponse is the body of a response that issues a key.
type issuedResponse struct {
	Key, ID, User string
	AuthTime      string `json:"auth_time"`
	Methods       []string
	Attributes    map[string]json.RawMessage
}

func keyOf(t *testing.T, text string) session.Key {
	t.Helper()
	k, err := session.ParseKey(text)
	if err != nil {
		t.Fatal(err)
	}
	return k
}

func TestRotation(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	first := read[issuedResponse](t, h.do(request{method: "POST", target: "/v1/session/rotate", key: h.user}), 200)
	again := read[issuedResponse](t, h.do(request{method: "POST", target: "/v1/session/rotate", key: h.user}), 200)
	if first.Key == h.user.Reveal() || again.Key != first.Key || first.User != "ada" || first.AuthTime == "" ||
		len(first.Methods) != 1 {
		t.Errorf("got %+v, then %+v", first, again)
	}
	for key, want := range map[session.Key]bool{h.user: true, keyOf(t, first.Key): false} {
		checked := read[struct{ Rotate bool }](t, h.do(request{method: "GET", target: "/v1/session", key: key}), 200)
		if checked.Rotate != want {
			t.Errorf("rotate is %v, want %v", checked.Rotate, want)
		}
	}
	r := h.do(request{method: "POST", target: "/v1/session/rotate", key: h.user, body: "{}"})
	if p := wantProblem(t, r, 400, session.CodeInvalid); p.Field != "body" {
		t.Errorf("got field %q", p.Field)
	}
}

func TestReauthentication(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	do := func(key session.Key, body string, headers map[string]string) *http.Response {
		return h.do(request{method: "POST", target: "/v1/session/reauthenticate", key: key, body: body, headers: headers})
	}
	wantProblem(t, do(h.user, `{"password":"wrong"}`, nil), 401, session.CodeUnauthenticated)
	if p := wantProblem(t, do(h.user, `{}`, nil), 400, session.CodeInvalid); p.Field != "password" {
		t.Errorf("got field %q", p.Field)
	}
	if p := wantProblem(t, do(h.user, `{"user":"root"}`, nil), 400, session.CodeInvalid); p.Field != "user" {
		t.Errorf("got field %q", p.Field)
	}
	next := read[issuedResponse](t, do(h.user, `{"password":"`+password+`"}`, nil), 200)
	// A service that presents the user's key needs no password.
	next = read[issuedResponse](t, do(h.trusted, `{}`, map[string]string{"Hydrastore-Session": next.Key}), 200)
	if r := h.do(request{method: "GET", target: "/v1/session", key: keyOf(t, next.Key)}); r.StatusCode != 200 {
		t.Errorf("got %d", r.StatusCode)
	}
	wantProblem(t, h.do(request{method: "GET", target: "/v1/session", key: h.user}), 401, session.CodeUnauthenticated)
}

// A check can require recent authentication. The error differs from that for an invalid key, so that clients prompt for
// the password instead of logging in again.
func TestMaxAuthAge(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	for target, want := range map[string]int{"/v1/session?max_auth_age=1": 200, "/v1/session?max_auth_age=0": 400,
		"/v1/session?max_auth_age=x":   400,
		"/v1/session?max_auth_age=NaN": 400, "/v1/session?max_auth_age=Inf": 400, "/v1/session?max_auth_age=-1": 400,
		"/v1/session?max_auth_age=315360001": 400,
		"/v1/session?max_auth_age=1e300":     400, "/v1/session?max_auth_age=0.0004": 400,
		"/v1/session?max_auth_age=315360000": 200} {
		if r := h.do(request{method: "GET", target: target, key: h.user}); r.StatusCode != want {
			t.Errorf("%s: got %d, want %d", target, r.StatusCode, want)
		}
	}
	h.advance(2 * time.Minute)
	r := h.do(request{method: "GET", target: "/v1/session?max_auth_age=119.999", key: h.user})
	wantProblem(t, r, 401, session.CodeReauthenticate)
	if got := r.Header.Get("WWW-Authenticate"); !strings.Contains(got, `error="insufficient_user_authentication"`) {
		t.Errorf("got WWW-Authenticate %q", got)
	}
	if !h.service.LastUse(h.user).Equal(nodetest.Start()) {
		t.Error("a rejected check touched the session")
	}
	if r := h.do(request{method: "GET", target: "/v1/session?max_auth_age=120", key: h.user}); r.StatusCode != 200 {
		t.Errorf("got %d", r.StatusCode)
	}
}

// Rotating with a cookie sets a new cookie; rotating with a bearer key does not.
func TestRotation_RenewsCookie(t *testing.T) {
	t.Parallel()
	h := newFixture(t, func(c *api.Config) { c.CookieName = "sid" })
	headers := map[string]string{"Cookie": "__Host-sid=" + h.siteKey("ada").Reveal(), "Sec-Fetch-Site": "same-origin"}
	r := h.do(request{method: "POST", target: "/v1/session/rotate", headers: headers})
	next := read[issuedResponse](t, r, 200)
	if got := r.Header.Get("Set-Cookie"); !strings.HasPrefix(got, "__Host-sid="+next.Key+";") {
		t.Errorf("got Set-Cookie %q", got)
	}
	r = h.do(
		request{
			method:  "POST",
			target:  "/v1/session/rotate",
			key:     h.user,
			headers: map[string]string{"Sec-Fetch-Site": "same-origin"},
		},
	)
	if got := r.Header.Get("Set-Cookie"); r.StatusCode != 200 || got != "" {
		t.Errorf("got %d, Set-Cookie %q", r.StatusCode, got)
	}
	headers["Sec-Fetch-Site"] = "cross-site"
	wantProblem(
		t,
		h.do(request{method: "POST", target: "/v1/session/rotate", headers: headers}),
		403,
		session.CodeForbidden,
	)
}

func TestLogin_ReplacesSession(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	logIn := func(key session.Key, body string, headers map[string]string) *http.Response {
		return h.do(request{method: "POST", target: "/v1/sessions", key: key, body: body, headers: headers})
	}
	byPassword := `{"user":"ada","password":"` + password + `"}`
	h.do(
		request{
			method:  "PATCH",
			target:  "/v1/session/attributes",
			key:     h.trusted,
			body:    `{"cart":[1]}`,
			headers: map[string]string{"Hydrastore-Session": h.user.Reveal()},
		},
	)
	next := read[issuedResponse](t, logIn(h.user, byPassword, nil), 201)
	if h.service.HasSession(h.user) || string(next.Attributes["cart"]) != "[1]" {
		t.Errorf("the session before is there: %v, attributes %s", h.service.HasSession(h.user), next.Attributes)
	}
	// A service replaces its user's session and keeps its own, as does an admin who logs another user in.
	next = read[issuedResponse](t, logIn(h.trusted, `{"user":"ada"}`, map[string]string{"Hydrastore-Session": next.Key}), 201)
	next = read[issuedResponse](t, logIn(h.trusted, byPassword, map[string]string{"Hydrastore-Session": next.Key}), 201)
	if string(next.Attributes["cart"]) != "[1]" {
		t.Errorf("attributes %s", next.Attributes)
	}
	read[issuedResponse](t, logIn(h.admin, byPassword, nil), 201)
	if !h.service.HasSession(h.trusted) || !h.service.HasSession(h.admin) || !h.service.HasSession(keyOf(t, next.Key)) {
		t.Error("a session that was not replaced is gone")
	}
	// An invalid key replaces nothing. A caller without the service role can replace only its own session.
	for _, key := range []string{"garbage", h.user.Reveal()} {
		read[issuedResponse](t, logIn(h.trusted, `{"user":"ada"}`, map[string]string{"Hydrastore-Session": key}), 201)
	}
	wantProblem(
		t,
		logIn(keyOf(t, next.Key), byPassword, map[string]string{"Hydrastore-Session": h.trusted.Reveal()}),
		400,
		session.CodeInvalid,
	)
	wantProblem(
		t,
		logIn(session.Key{}, byPassword, map[string]string{"Hydrastore-Session": h.trusted.Reveal()}),
		400,
		session.CodeInvalid,
	)
	wantProblem(
		t,
		logIn(h.trusted, byPassword, map[string]string{"Hydrastore-Client-IP": "192.0.2.1"}),
		400,
		session.CodeInvalid,
	)
	r := logIn(
		session.Key{},
		byPassword,
		map[string]string{"Authorization": "Bearer garbage", "Hydrastore-Session": h.trusted.Reveal()},
	)
	wantProblem(t, r, 401, session.CodeCallerUnauthenticated)
}
