package api_test

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/api"
	"github.com/hydrastore/hydrastore/api/device"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/session"
)

var registerPath = device.EndpointPathsWithPrefix(device.DefaultPrefix).Register

// browserHeaders returns the headers of a same-origin request.
func browserHeaders(more ...string) map[string]string {
	headers := map[string]string{"Sec-Fetch-Site": "same-origin", "Origin": "https://example.com"}
	for i := 0; i < len(more); i += 2 {
		headers[more[i]] = more[i+1]
	}
	return headers
}

// quoted returns a parameter of a structured header.
func quoted(header, name string) string {
	_, rest, _ := strings.Cut(header, name+`="`)
	value, _, _ := strings.Cut(rest, `"`)
	return value
}

// deviceFixture enables cookies and sets device_bound: offer on the policy "default".
func deviceFixture(t *testing.T) *fixture {
	t.Helper()
	h := newFixture(t, func(c *api.Config) { c.CookieName = "sid" })
	r := h.do(request{method: "PATCH", target: "/v1/policies/default", key: h.admin, body: `{"device_bound":"offer"}`})
	if r.StatusCode != http.StatusOK {
		t.Fatalf("change the policy: got %d", r.StatusCode)
	}
	return h
}

// This test acts as a browser.
func TestDevice_BrowserRefreshesCookie(t *testing.T) {
	t.Parallel()
	h := deviceFixture(t)
	login := h.do(request{method: "POST", target: "/v1/sessions", headers: browserHeaders(),
		body: `{"user":"ada","password":"` + password + `"}`})
	wanted := login.Header.Get("Secure-Session-Registration")
	if !strings.HasPrefix(wanted, "(ES256 RS256);") || quoted(wanted, "path") != registerPath {
		t.Fatalf("the registration header is %q", wanted)
	}
	ada := testutil.NewDevice()
	bound := h.do(request{method: "POST", target: registerPath, // no cookie: the login may come from another site
		headers: browserHeaders("Secure-Session-Response", ada.Register(quoted(wanted, "challenge")))})
	name, refresh, cookie := readInstructions(t, bound)
	if cookie.MaxAge != int(contract.DefaultDeviceCookie.Seconds()) {
		t.Errorf("the cookie's Max-Age is %d s", cookie.MaxAge)
	}
	requested := h.do(request{method: "POST", target: refresh, headers: browserHeaders("Sec-Secure-Session-Id", name)})
	challenge := requested.Header.Get("Secure-Session-Challenge")
	if requested.StatusCode != http.StatusForbidden || quoted(challenge, "id") != name {
		t.Fatalf("without proof: got %d %q", requested.StatusCode, challenge)
	}
	text, _, _ := strings.Cut(strings.TrimPrefix(challenge, `"`), `"`)
	proof := request{
		method: "POST", target: refresh, headers: browserHeaders("Secure-Session-Response", ada.Refresh(text)),
	}
	next := h.do(proof)
	if again, _, other := readInstructions(t, next); again != name || other.Value == cookie.Value {
		t.Errorf("the binding is called %q, then %q", name, again)
	}
	if lost := h.do(proof); lost.StatusCode != http.StatusForbidden || lost.Header.Get("Secure-Session-Challenge") == "" {
		t.Errorf("the same proof again: got %d", lost.StatusCode) // 401 would end the browser's session
	}
	for status, err := range map[int]error{
		http.StatusUnauthorized:       session.ErrUnauthenticated(),
		http.StatusServiceUnavailable: &session.Error{Code: session.CodeThrottled},
	} {
		h.service.SetHook(func(context.Context, string, contract.Call) error { return err })
		if r := h.do(proof); r.StatusCode != status {
			t.Errorf("%v: got %d, want %d", err, r.StatusCode, status)
		}
	}
}

// readInstructions returns the binding instructions and the cookie from a response.
func readInstructions(t *testing.T, r *http.Response) (name, refresh string, cookie *http.Cookie) {
	t.Helper()
	var got struct {
		Name        string `json:"session_identifier"`
		Refresh     string `json:"refresh_url"`
		Credentials []struct{ Name, Attributes string }
	}
	body, err := io.ReadAll(r.Body)
	if err != nil || r.StatusCode != http.StatusOK || json.Unmarshal(body, &got) != nil || len(r.Cookies()) != 1 ||
		len(got.Credentials) != 1 || got.Credentials[0].Name != r.Cookies()[0].Name ||
		got.Credentials[0].Attributes != "Path=/; HttpOnly; Secure; SameSite=Lax" {
		t.Fatalf("got %d %s, %v", r.StatusCode, body, r.Header)
	}
	return got.Name, got.Refresh, r.Cookies()[0]
}

// An application that manages its own cookie receives keys instead of cookies.
func TestDevice_ApplicationForwardsProofs(t *testing.T) {
	t.Parallel()
	h := deviceFixture(t)
	r := h.do(request{method: "POST", target: "/v1/sessions", key: h.trusted, body: `{"user":"eve"}`})
	var login struct {
		ID, Key      string
		Registration string `json:"device_registration"`
		MaxAge       int    `json:"cookie_max_age_s"`
		Bound        bool   `json:"device_bound"`
	}
	decode := func(r *http.Response) {
		t.Helper()
		if err := json.NewDecoder(r.Body).Decode(&login); err != nil {
			t.Fatal(err)
		}
	}
	decode(r)
	eve := testutil.NewDevice()
	send := func(target, proof string) (int, http.Header) {
		t.Helper()
		r := h.do(request{method: "POST", target: target, headers: map[string]string{"Secure-Session-Response": proof}})
		if r.StatusCode == http.StatusOK {
			decode(r)
		}
		return r.StatusCode, r.Header
	}
	first := login.Key
	status, _ := send("/v1/device/register", eve.Register(login.Registration))
	if status != http.StatusOK || !login.Bound || login.MaxAge != 300 || login.Key == first {
		t.Fatalf("register: got %d, %+v", status, login)
	}
	refresh := "/v1/device/refresh?session=" + login.ID
	status, header := send(refresh, "")
	if status != http.StatusForbidden {
		t.Fatalf("without proof: got %d", status)
	}
	second := login.Key
	challenge := strings.Trim(header.Get("Secure-Session-Challenge"), `"`)
	if status, _ := send(refresh, eve.Refresh(challenge)); status != http.StatusOK || login.Key == second {
		t.Errorf("refresh: got %d", status)
	}
	if status, _ := send("/v1/device/refresh", ""); status != http.StatusBadRequest {
		t.Errorf("no session: got %d", status)
	}
	if status, _ := send(refresh, "garbage"); status != http.StatusUnauthorized {
		t.Errorf("garbage: got %d", status)
	}
}
