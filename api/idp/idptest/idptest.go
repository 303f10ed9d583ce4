// Package idptest is an in-process OpenID Connect provider for tests. It has one client and one user, enforces PKCE,
// and accepts each code and refresh token once.
package idptest

import (
	"cmp"
	"crypto/ed25519"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"sync"
	"time"

	"golang.org/x/oauth2"
)

// The credentials of the client, and the prefix of every refresh token.
const (
	ClientID           = "hydrastore"
	ClientSecret       = "the-client-secret-of-the-tests"
	RefreshTokenPrefix = "planted-refresh-token-"
)

// Behaviour is what a test can change about a Provider.
type Behaviour struct {
	Claims map[string]any // of the user, in ID tokens and at the UserInfo endpoint
	// These override Claims, and the fields of the discovery document. A nil value removes one.
	IDTokenClaims, UserInfoClaims, Discovery map[string]any

	Secret         string // of the client; initially ClientSecret
	Disabled       bool   // the user is denied, and refresh tokens are rejected
	FailingPath    string // returns 503; "/" = all paths
	ForgeSignature bool
	UserInfoPage   string // HTML with status 200 in place of the claims; "" = none

	NoRefreshToken   bool
	KeepRefreshToken bool // a refresh does not replace it
	OneRefreshToken  bool // a new refresh token invalidates all others, which then get invalid_request
	NoIDTokenRefresh bool // a refresh returns no ID token
	BareRefreshError bool // a refresh that fails for any reason gets status 400 without a body

	// Authorization returns the error for an authorization request, or else whether it gets a refresh token; nil = all
	// do.
	Authorization func(request url.Values) (code string, offline bool)
	// The following hooks may block, and run concurrently.
	BeforeResponse func(*http.Request)
	AfterRefresh   func()              // runs after the provider has processed a refresh, and before it responds
	Responses      map[string]Response // by path, in place of the normal response
}

// Response is a fixed response.
type Response struct {
	Status      int
	ContentType string // "" = JSON
	Body        string
}

// Provider is a running provider. Its methods are safe for concurrent use.
type Provider struct {
	URL string // the issuer

	server *httptest.Server
	key    ed25519.PrivateKey
	mu     sync.Mutex
	Behaviour
	grants    map[string]url.Values // the authorization request of each unused code and refresh token
	refreshes int
}

// Start starts a provider whose user has the subject "s-1", the name "ann" and the group "finance".
func Start(t interface{ Cleanup(func()) }) *Provider {
	p := &Provider{key: newKey(), grants: map[string]url.Values{}}
	p.Claims = map[string]any{
		"sub": "s-1", "preferred_username": "ann", "email": "ann@example.org", "email_verified": true,
		"groups": []string{"finance"},
	}
	p.Secret = ClientSecret
	p.server = httptest.NewUnstartedServer(http.HandlerFunc(p.serve))
	p.URL = "http://" + p.server.Listener.Addr().String()
	p.server.Start()
	t.Cleanup(p.Stop)
	return p
}

// Stop closes the provider's port and connections. It may be called repeatedly.
func (p *Provider) Stop() { p.server.Close() }

func newKey() ed25519.PrivateKey {
	_, key, _ := ed25519.GenerateKey(nil) // the system's random source does not fail
	return key
}

// Change changes the provider's behaviour.
func (p *Provider) Change(change func(*Behaviour)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	change(&p.Behaviour)
}

// Authorize logs the user in, and returns the callback URL for an authorization request.
func (p *Provider) Authorize(request url.Values) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	response := url.Values{"state": {request.Get("state")}, "iss": {p.URL}, "error": {"access_denied"}}
	if code, _ := p.authorization(request); code != "" {
		response.Set("error", code)
	} else if !p.Disabled {
		response.Del("error")
		response.Set("code", rand.Text())
		p.grants[response.Get("code")] = request
	}
	return request.Get("redirect_uri") + "?" + response.Encode()
}

func (p *Provider) authorization(request url.Values) (code string, offline bool) {
	if p.Authorization == nil {
		return "", true
	}
	return p.Authorization(request)
}

// Refreshes returns how many requests with a refresh token the provider has processed.
func (p *Provider) Refreshes() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.refreshes
}

// Grants returns the number of valid codes and refresh tokens.
func (p *Provider) Grants() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.grants)
}

// LogoutToken returns a back-channel logout token for the session of every login. overrides may be nil.
func (p *Provider) LogoutToken(overrides map[string]any) string {
	return p.sign(p.key, overrides, map[string]any{
		"sid": "sid-1", "jti": rand.Text(),
		"events": map[string]any{"http://schemas.openid.net/event/backchannel-logout": struct{}{}},
	})
}

func (p *Provider) serve(w http.ResponseWriter, r *http.Request) {
	p.mu.Lock()
	before, after := p.BeforeResponse, p.AfterRefresh
	p.mu.Unlock()
	if before != nil {
		before(r)
	}
	response := p.respond(r)
	if after != nil && r.PostFormValue("refresh_token") != "" {
		after()
	}
	w.Header().Set("Content-Type", cmp.Or(response.ContentType, "application/json"))
	w.WriteHeader(response.Status)
	_, _ = io.WriteString(w, response.Body) // the client reports a broken connection
}

func (p *Provider) respond(r *http.Request) Response {
	p.mu.Lock()
	defer p.mu.Unlock()
	if fixed, found := p.Responses[r.URL.Path]; found {
		return fixed
	}
	id, secret, _ := r.BasicAuth()
	status, body := http.StatusOK, any(overridden(p.Claims, p.UserInfoClaims))
	switch {
	case p.FailingPath == "/" || p.FailingPath == r.URL.Path:
		status = http.StatusServiceUnavailable
	case r.URL.Path == "/.well-known/openid-configuration":
		body = overridden(map[string]any{
			"issuer": p.URL, "authorization_endpoint": p.URL + "/authorize", "token_endpoint": p.URL + "/token",
			"userinfo_endpoint": p.URL + "/userinfo", "jwks_uri": p.URL + "/keys",
			"revocation_endpoint": p.URL + "/revoke", "end_session_endpoint": p.URL + "/logout",
			"id_token_signing_alg_values_supported": []string{"EdDSA"}, "backchannel_logout_supported": true,
		}, p.Discovery)
	case r.URL.Path == "/keys":
		public := encode(p.key[ed25519.SeedSize:])
		body = map[string]any{"keys": []any{map[string]string{"kty": "OKP", "crv": "Ed25519", "x": public}}}
	case r.Method == http.MethodPost && (id != ClientID || secret != p.Secret):
		status, body = http.StatusUnauthorized, map[string]string{"error": "invalid_client"}
	case r.URL.Path == "/userinfo" && r.Header.Get("Authorization") == "":
		status, body = http.StatusUnauthorized, nil
	case r.URL.Path == "/userinfo" && p.UserInfoPage != "":
		return Response{Status: http.StatusOK, ContentType: "text/html", Body: p.UserInfoPage}
	case r.URL.Path == "/revoke":
		delete(p.grants, r.PostFormValue("token"))
	case r.URL.Path == "/token":
		status, body = p.issueTokens(r)
	}
	if p.BareRefreshError && status != http.StatusOK && r.PostFormValue("refresh_token") != "" {
		return Response{Status: http.StatusBadRequest}
	}
	text, _ := json.Marshal(body) // tests use only JSON values
	return Response{Status: status, Body: string(text)}
}

func (p *Provider) issueTokens(r *http.Request) (status int, body any) {
	presented := r.PostFormValue("code") + r.PostFormValue("refresh_token")
	request, valid := p.grants[presented]
	isRefresh := !r.PostForm.Has("code")
	keepsToken := isRefresh && p.KeepRefreshToken
	if !keepsToken {
		delete(p.grants, presented)
	}
	if isRefresh {
		p.refreshes++
	} else {
		valid = valid && request.Get("redirect_uri") == r.PostFormValue("redirect_uri") &&
			request.Get("code_challenge") == oauth2.S256ChallengeFromVerifier(r.PostFormValue("code_verifier"))
	}
	switch {
	case !valid && isRefresh && p.OneRefreshToken:
		return http.StatusBadRequest, map[string]string{"error": "invalid_request"}
	case !valid || p.Disabled:
		return http.StatusBadRequest, map[string]string{"error": "invalid_grant", "error_description": presented}
	}
	tokens := map[string]string{"token_type": "Bearer", "access_token": rand.Text()}
	if !isRefresh || !p.NoIDTokenRefresh {
		tokens["id_token"] = p.idToken(request)
	}
	if _, offline := p.authorization(request); offline && !p.NoRefreshToken && !keepsToken {
		if p.OneRefreshToken {
			clear(p.grants)
		}
		tokens["refresh_token"] = RefreshTokenPrefix + rand.Text()
		p.grants[tokens["refresh_token"]] = request
	}
	return http.StatusOK, tokens
}

func (p *Provider) idToken(request url.Values) string {
	claims, key := maps.Clone(p.Claims), p.key
	claims["nonce"], claims["sid"] = request.Get("nonce"), "sid-1"
	if request.Has("max_age") && claims["auth_time"] == nil { // OpenID Connect Core 1.0, section 2
		claims["auth_time"] = time.Now().Unix()
	}
	if p.ForgeSignature {
		key = newKey()
	}
	return p.sign(key, p.IDTokenClaims, claims)
}

func (p *Provider) sign(key ed25519.PrivateKey, overrides, claims map[string]any) string {
	now := time.Now()
	all := map[string]any{"iss": p.URL, "aud": ClientID, "iat": now.Unix(), "exp": now.Add(30 * time.Minute).Unix()}
	payload, _ := json.Marshal(overridden(overridden(all, claims), overrides)) // tests use only JSON values
	signed := encode([]byte(`{"alg":"EdDSA"}`)) + "." + encode(payload)
	return signed + "." + encode(ed25519.Sign(key, []byte(signed)))
}

func overridden(fields, overrides map[string]any) map[string]any {
	all := maps.Clone(fields)
	maps.Copy(all, overrides)
	maps.DeleteFunc(all, func(_ string, value any) bool { return value == nil })
	return all
}

func encode(b []byte) string { return base64.RawURLEncoding.EncodeToString(b) }
