// Package idptest is an in-process OpenID Connect provider for tests. It has one client and one user, enforces PKCE,
// and accepts each code and refresh token once.
package idptest

import (
	"crypto/ed25519"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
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
	Claims         map[string]any // of the user, in ID tokens and at the UserInfo endpoint
	IDTokenClaims  map[string]any // override those of ID tokens
	Disabled       bool           // the user is denied, and refresh tokens are rejected
	FailingPath    string         // returns 503; "/" = all paths
	NoRefreshToken bool
	ForgeSignature bool
	BeforeResponse func(*http.Request) // may block; it runs concurrently
}

// Provider is a running provider. Its methods are safe for concurrent use.
type Provider struct {
	URL string // the issuer

	key ed25519.PrivateKey
	mu  sync.Mutex
	Behaviour
	grants map[string]url.Values // the authorization request of each unused code and refresh token
}

// Start starts a provider whose user has the subject "s-1", the name "ann" and the group "finance".
func Start(t interface{ Cleanup(func()) }) *Provider {
	p := &Provider{key: newKey(), grants: map[string]url.Values{}}
	p.Claims = map[string]any{
		"sub": "s-1", "preferred_username": "ann", "email": "ann@example.org", "email_verified": true,
		"groups": []string{"finance"},
	}
	server := httptest.NewUnstartedServer(http.HandlerFunc(p.serve))
	p.URL = "http://" + server.Listener.Addr().String()
	server.Start()
	t.Cleanup(server.Close)
	return p
}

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
	if !p.Disabled {
		response.Del("error")
		response.Set("code", rand.Text())
		p.grants[response.Get("code")] = request
	}
	return request.Get("redirect_uri") + "?" + response.Encode()
}

// LogoutToken returns a back-channel logout token for the session of every login.
func (p *Provider) LogoutToken() string {
	return p.sign(p.key, map[string]any{
		"sid": "sid-1", "jti": rand.Text(),
		"events": map[string]any{"http://schemas.openid.net/event/backchannel-logout": struct{}{}},
	})
}

func (p *Provider) serve(w http.ResponseWriter, r *http.Request) {
	p.mu.Lock()
	before := p.BeforeResponse
	p.mu.Unlock()
	if before != nil {
		before(r)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	status, body := http.StatusOK, any(p.Claims)
	switch {
	case p.FailingPath == "/" || p.FailingPath == r.URL.Path:
		status = http.StatusServiceUnavailable
	case r.URL.Path == "/.well-known/openid-configuration":
		body = map[string]any{
			"issuer": p.URL, "authorization_endpoint": p.URL + "/authorize", "token_endpoint": p.URL + "/token",
			"userinfo_endpoint": p.URL + "/userinfo", "jwks_uri": p.URL + "/keys",
			"id_token_signing_alg_values_supported": []string{"EdDSA"},
		}
	case r.URL.Path == "/keys":
		public := encode(p.key[ed25519.SeedSize:])
		body = map[string]any{"keys": []any{map[string]string{"kty": "OKP", "crv": "Ed25519", "x": public}}}
	case r.URL.Path == "/token":
		status, body = p.issueTokens(r)
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(body) // the client reports a broken connection
}

func (p *Provider) issueTokens(r *http.Request) (status int, body any) {
	if id, secret, _ := r.BasicAuth(); id != ClientID || secret != ClientSecret {
		return http.StatusUnauthorized, map[string]string{"error": "invalid_client"}
	}
	presented := r.PostFormValue("code") + r.PostFormValue("refresh_token")
	request, valid := p.grants[presented]
	delete(p.grants, presented)
	if r.PostForm.Has("code") {
		valid = valid && request.Get("redirect_uri") == r.PostFormValue("redirect_uri") &&
			request.Get("code_challenge") == oauth2.S256ChallengeFromVerifier(r.PostFormValue("code_verifier"))
	}
	if !valid || p.Disabled {
		return http.StatusBadRequest, map[string]string{"error": "invalid_grant", "error_description": presented}
	}
	claims, key := maps.Clone(p.Claims), p.key
	claims["nonce"], claims["sid"] = request.Get("nonce"), "sid-1"
	if request.Has("max_age") && claims["auth_time"] == nil { // OpenID Connect Core 1.0, section 2
		claims["auth_time"] = time.Now().Unix()
	}
	maps.Copy(claims, p.IDTokenClaims)
	if p.ForgeSignature {
		key = newKey()
	}
	tokens := map[string]string{"token_type": "Bearer", "access_token": rand.Text(), "id_token": p.sign(key, claims)}
	if !p.NoRefreshToken {
		tokens["refresh_token"] = RefreshTokenPrefix + rand.Text()
		p.grants[tokens["refresh_token"]] = request
	}
	return http.StatusOK, tokens
}

func (p *Provider) sign(key ed25519.PrivateKey, claims map[string]any) string {
	now := time.Now()
	all := map[string]any{"iss": p.URL, "aud": ClientID, "iat": now.Unix(), "exp": now.Add(30 * time.Minute).Unix()}
	maps.Copy(all, claims)
	payload, _ := json.Marshal(all) // tests use only JSON values
	signed := encode([]byte(`{"alg":"EdDSA"}`)) + "." + encode(payload)
	return signed + "." + encode(ed25519.Sign(key, []byte(signed)))
}

func encode(b []byte) string { return base64.RawURLEncoding.EncodeToString(b) }
