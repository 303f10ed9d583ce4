package backchannel_test

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/api/backchannel"
	"github.com/hydrastore/hydrastore/api/idp"
	"github.com/hydrastore/hydrastore/api/protocol"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// identityProvider is a fake identity provider with rotatable keys.
type identityProvider struct {
	t           *testing.T
	server      *httptest.Server
	key         atomic.Pointer[ecdsa.PrivateKey]
	id          atomic.Value // ID of the current key
	keyRequests atomic.Int64
	broken      atomic.Bool
}

func newProvider(t *testing.T) *identityProvider {
	t.Helper()
	p := &identityProvider{t: t}
	p.rotate("first")
	p.server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var resp any = map[string]any{
			"issuer": p.server.URL, "jwks_uri": p.server.URL + "/keys",
			"id_token_signing_alg_values_supported": []string{"ES256"},
		}
		if r.URL.Path == "/keys" {
			p.keyRequests.Add(1)
			public, _ := p.key.Load().PublicKey.Bytes()
			resp = map[string]any{"keys": []any{map[string]any{
				"kty": "EC", "crv": "P-256", "kid": p.id.Load(), "x": encoded(public[1:33]), "y": encoded(public[33:]),
			}}}
		}
		if p.broken.Load() {
			w.WriteHeader(http.StatusBadGateway)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(resp)
	}))
	t.Cleanup(p.server.Close)
	return p
}

func (p *identityProvider) rotate(id string) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		p.t.Fatal(err)
	}
	p.key.Store(key)
	p.id.Store(id)
}

func encoded(b []byte) string { return base64.RawURLEncoding.EncodeToString(b) }

func (p *identityProvider) token(now time.Time, header, claims map[string]any) string {
	p.t.Helper()
	all := map[string]any{
		"iss": p.server.URL, "aud": "web", "sub": "ada", "iat": now.Unix(), "exp": now.Add(2 * time.Minute).Unix(),
		"jti": "1", "events": map[string]any{"http://schemas.openid.net/event/backchannel-logout": map[string]any{}},
	}
	for name, value := range claims {
		all[name] = value
	}
	head := map[string]any{"alg": "ES256", "kid": p.id.Load()}
	for name, value := range header {
		head[name] = value
	}
	first, _ := json.Marshal(head)
	second, _ := json.Marshal(all)
	signed := encoded(first) + "." + encoded(second)
	sum := sha256.Sum256([]byte(signed))
	r, s, err := ecdsa.Sign(rand.Reader, p.key.Load(), sum[:])
	if err != nil {
		p.t.Fatal(err)
	}
	return signed + "." + encoded(append(r.FillBytes(make([]byte, 32)), s.FillBytes(make([]byte, 32))...))
}

// service records the logouts that it receives.
type service struct {
	contract.Sessions
	ended []contract.ProviderLogout
}

func (s *service) RevokeIdentity(
	_ context.Context, c contract.Call, e contract.ProviderLogout,
) (session.RevokeResult, error) {
	if !c.Operator {
		return session.RevokeResult{}, errors.New("the call has no caller")
	}
	s.ended = append(s.ended, e)
	return session.RevokeResult{}, nil
}

func newProtocol(t *testing.T, c idp.Config, s *service) protocol.Protocol {
	t.Helper()
	providers, err := idp.New(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	return backchannel.New(providers, s)
}

// A client that hangs up during discovery must not make the logouts of others fail.
func TestProvider_CancellationIsNotCached(t *testing.T) {
	t.Parallel()
	p, now := newProvider(t), time.Now()
	on := newProtocol(t, idp.Config{
		Issuers: []idp.Issuer{{URL: p.server.URL, ClientID: "web"}}, Timeout: time.Minute,
		Now: func() time.Time { return now },
	}, &service{})
	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	_, _ = on.Routes[0].Serve(cancelled, &protocol.Request{
		Body:   []byte("logout_token=" + p.token(now, nil, nil)),
		Header: http.Header{"Content-Type": {"application/x-www-form-urlencoded"}},
	})
	if status, body := postToken(t, on, p.token(now, nil, nil)); status != http.StatusOK {
		t.Errorf("got %d %s", status, body)
	}
}

// postToken passes a token to the protocol as the API server would.
func postToken(t *testing.T, p protocol.Protocol, token string) (status int, body string) {
	t.Helper()
	route := p.Routes[0]
	resp, err := route.Serve(t.Context(), &protocol.Request{
		Method: http.MethodPost, Body: []byte(url.Values{"logout_token": {token}}.Encode()),
		Header: http.Header{"Content-Type": {"application/x-www-form-urlencoded; charset=utf-8"}},
	})
	if err != nil {
		var shown *session.Error
		if !errors.As(err, &shown) {
			t.Fatal(err)
		}
		status := http.StatusBadRequest
		if shown.Code == session.CodeUnavailable {
			status = http.StatusServiceUnavailable
		}
		resp = route.Fail(protocol.Failure{Err: err, Public: shown, Status: status})
	}
	return resp.Status, string(resp.Body)
}

// A provider rotates its keys, fails and recovers. Requests to it are rate-limited, whatever tokens arrive.
func TestProvider_KeyRotationAndOutage(t *testing.T) {
	t.Parallel()
	p, s, now := newProvider(t), &service{}, time.Now()
	on := newProtocol(t, idp.Config{
		Issuers: []idp.Issuer{
			{URL: p.server.URL, ClientID: "web", Realm: "customers"},
			{URL: p.server.URL, ClientID: "mobile", Realm: "drivers"},
		},
		Now: func() time.Time { return now },
	}, s)
	want := func(what, token string, status int, text string) {
		t.Helper()
		if got, body := postToken(t, on, token); got != status || !strings.Contains(body, text) {
			t.Errorf("%s: %d %s; want %d and %q", what, got, body, status, text)
		}
	}
	p.broken.Store(true)
	want("the provider is away", p.token(now, nil, nil), http.StatusBadRequest, `"temporarily_unavailable"`)
	p.broken.Store(false)
	now = now.Add(time.Minute)
	want("it is back", p.token(now, nil, nil), http.StatusOK, "{}")
	for range 20 {
		want("an unknown key", p.token(now, map[string]any{"kid": "?"}, nil), http.StatusBadRequest, `"invalid_request"`)
	}
	if n := p.keyRequests.Load(); n != 1 {
		t.Errorf("its keys were fetched %d times, want once", n)
	}
	p.rotate("second")
	now = now.Add(time.Minute)
	both := map[string]any{"aud": []string{"web", "mobile"}, "sid": "7"}
	want("another key", p.token(now, nil, both), http.StatusOK, "{}")
	want("another kind", p.token(now, map[string]any{"typ": "at+jwt"}, nil), http.StatusBadRequest, "typ")
	want("a large header", p.token(now, map[string]any{"a": make([]int, 64)}, nil), http.StatusBadRequest, "too many")
	want("no algorithm", p.token(now, map[string]any{"alg": "none"}, nil), http.StatusBadRequest, "invalid_request")

	if len(s.ended) != 2 {
		t.Fatalf("ended %+v", s.ended)
	}
	last := s.ended[1]
	if last.SID != "7" || last.Subject != "ada" || strings.Join(last.Realms, " ") != "customers drivers" ||
		last.Token != s.ended[0].Token || !last.TokenExpiry.Equal(now.Add(2*time.Minute).Truncate(time.Second)) {
		t.Errorf("ended %+v", last)
	}
}

func TestProvider_ForgedTokensHideNoNewKey(t *testing.T) {
	t.Parallel()
	p := newProvider(t)
	on := newProtocol(t, idp.Config{Issuers: []idp.Issuer{{URL: p.server.URL, ClientID: "web"}}}, &service{})
	postToken(t, on, p.token(time.Now(), map[string]any{"kid": "?"}, nil))
	p.rotate("second")
	if status, body := postToken(t, on, p.token(time.Now(), nil, nil)); status != http.StatusOK {
		t.Errorf("got %d %s, want the new key to be accepted", status, body)
	}
}

// A discovery document is trusted only if it cannot have been altered in transit.
func TestProvider_RequiresTLS(t *testing.T) {
	t.Parallel()
	for at, safe := range map[string]bool{
		"https://id.example.org": true, "https://id.example.org/realms/a": true, "http://127.0.0.1:80": true,
		"http://localhost:8080": true, "http://[::1]": true, "http://id.example.org": false, "http://10.0.0.1": false,
		"ftp://localhost": false, "https://": false, "id.example.org": false, "": false, "https://a@id.example.org": false,
	} {
		if err := (idp.Issuer{URL: at, ClientID: "web"}).Validate(); (err == nil) != safe {
			t.Errorf("%q: %v", at, err)
		}
	}
	for realm, good := range map[string]bool{
		"": true, "customers": true, "cluster": false, "Customers": false, "a/b": false,
	} {
		i := idp.Issuer{URL: "https://id.example.org", ClientID: "web", Realm: realm}
		if err := i.Validate(); (err == nil) != good {
			t.Errorf("realm %q: %v", realm, err)
		}
	}
}
