package e2e_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"
)

// identityProvider is a fake OIDC provider with a discovery document and signing keys.
type identityProvider struct {
	t      *testing.T
	issuer string
	key    *ecdsa.PrivateKey
	tokens int
}

func startIdentityProvider(t *testing.T) *identityProvider {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	p := &identityProvider{t: t, issuer: "http://" + listener.Addr().String(), key: key}
	public, err := key.PublicKey.Bytes()
	if err != nil {
		t.Fatal(err)
	}
	mux := http.NewServeMux()
	show := func(path string, v any) {
		mux.HandleFunc(path, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			_ = json.NewEncoder(w).Encode(v)
		})
	}
	show("/.well-known/openid-configuration", fields{
		"issuer": p.issuer, "jwks_uri": p.issuer + "/keys", "id_token_signing_alg_values_supported": []string{"ES256"},
	})
	show("/keys", fields{"keys": []fields{{
		"kty": "EC", "crv": "P-256", "kid": "1", "use": "sig", "x": encoded(public[1:33]), "y": encoded(public[33:]),
	}}})
	server := &http.Server{Handler: mux}
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(func() { server.Close() })
	return p
}

func encoded(b []byte) string { return base64.RawURLEncoding.EncodeToString(b) }

// token creates a logout token. Nil claims are omitted.
func (p *identityProvider) token(claims fields) string {
	p.t.Helper()
	p.tokens++
	now := time.Now().Unix()
	all := fields{
		"iss": p.issuer, "aud": "web", "iat": now, "exp": now + 120, "jti": fmt.Sprint("token ", p.tokens),
		"events": fields{"http://schemas.openid.net/event/backchannel-logout": fields{}},
	}
	for name, value := range claims {
		all[name] = value
		if value == nil {
			delete(all, name)
		}
	}
	part := func(v any) string {
		text, err := json.Marshal(v)
		if err != nil {
			p.t.Fatal(err)
		}
		return encoded(text)
	}
	signed := part(fields{"alg": "ES256", "kid": "1", "typ": "logout+jwt"}) + "." + part(all)
	sum := sha256.Sum256([]byte(signed))
	r, s, err := ecdsa.Sign(rand.Reader, p.key, sum[:])
	if err != nil {
		p.t.Fatal(err)
	}
	return signed + "." + encoded(append(r.FillBytes(make([]byte, 32)), s.FillBytes(make([]byte, 32))...))
}

// sendLogout posts a token as a provider does.
func sendLogout(t *testing.T, s *server, token string) (status int, text string) {
	t.Helper()
	reply, err := http.PostForm("http://"+s.api+"/backchannel-logout", url.Values{"logout_token": {token}})
	if err != nil {
		t.Fatal(err)
	}
	defer reply.Body.Close()
	body, err := io.ReadAll(reply.Body)
	if err != nil || reply.Header.Get("Cache-Control") != "no-store" {
		t.Fatalf("%v, Cache-Control %q", err, reply.Header.Get("Cache-Control"))
	}
	return reply.StatusCode, string(body)
}

// A valid token revokes exactly the sessions that it names, once, on every node. Any other token revokes none.
func TestBackchannelLogout(t *testing.T) {
	t.Parallel()
	p, other := startIdentityProvider(t), startIdentityProvider(t)
	c := (&cluster{t: t, dir: t.TempDir(), redis: true, changes: func(_ int, settings fields) {
		settings["oidc"] = fields{"issuers": []fields{{"issuer": p.issuer, "client_id": "web", "realm": "acme"}}}
	}}).bootstrap(3)
	admin := c.admin()
	service := c.service(admin)
	named := map[string]string{} // session names by key
	begin := func(name, subject, sid string) {
		identity := fields{"issuer": p.issuer, "subject": subject, "sid": sid}
		named[name] = c.must(1, http.StatusCreated,
			trustedLogin(service, "user-"+subject, fields{"identity": identity})).body.Key
	}
	begin("ada's phone", "ada", "1")
	begin("ada's laptop", "ada", "2")
	begin("ada's desktop", "ada", "3")
	begin("bob's phone", "bob", "4")
	named["the script of ada's phone"] = c.must(2, http.StatusCreated, request{
		method: http.MethodPost, path: "/v1/session/delegate", key: named["ada's phone"], body: fields{"label": "script"},
	}).body.Key
	c.must(0, http.StatusCreated, request{
		method: http.MethodPost, path: "/v1/users", key: admin, body: fields{"user": "eve", "password": servicePassword},
	})
	named["eve's phone"] = c.must(0, http.StatusCreated, logIn("eve", servicePassword)).body.Key

	made := c.must(0, http.StatusCreated, request{
		method: http.MethodPost, path: "/v1/applications", key: admin,
		body: fields{"name": "shop", "realm": "acme", "user_field": "user"},
	}).body.Key
	library := goredis.NewClient(&goredis.Options{Addr: c.nodes[1].redis, Username: "shop", Password: made})
	defer library.Close()
	for _, subject := range []string{"ada", "bob"} {
		if err := library.Set(t.Context(), sessionPrefix+subject, `{"user":"`+subject+`"}`, time.Hour).Err(); err != nil {
			t.Fatal(err)
		}
	}
	alive := func() string {
		t.Helper()
		var all []string
		for _, name := range []string{"ada's phone", "the script of ada's phone", "ada's laptop", "ada's desktop",
			"bob's phone", "eve's phone"} {
			status := c.statusOnAllNodes(t, peek(named[name]))
			if status == http.StatusOK {
				all = append(all, name)
			}
		}
		for _, subject := range []string{"ada", "bob"} {
			if n, err := library.Exists(t.Context(), sessionPrefix+subject).Result(); err != nil {
				t.Fatal(err)
			} else if n > 0 {
				all = append(all, subject+" in the shop")
			}
		}
		return strings.Join(all, ", ")
	}
	allUsers := alive()
	if n := strings.Count(allUsers, ","); n != 7 {
		t.Fatalf("at first %s", allUsers)
	}

	past := time.Now().Add(-time.Hour).Unix()
	forged, foreign := p.token(fields{"sub": "ada"}), other.token(nil)
	forged = forged[:strings.LastIndexByte(forged, '.')] + foreign[strings.LastIndexByte(foreign, '.'):]
	for name, token := range map[string]string{
		"expired":         p.token(fields{"sub": "ada", "exp": past}),
		"issued long ago": p.token(fields{"sub": "ada", "iat": past}),
		"without iat":     p.token(fields{"sub": "ada", "iat": nil}),
		"without jti":     p.token(fields{"sub": "ada", "jti": nil}),
		"other issuer":    other.token(fields{"sub": "ada"}),
		"as another one":  other.token(fields{"sub": "ada", "iss": p.issuer}),
		"other audience":  p.token(fields{"sub": "ada", "aud": []string{"mobile"}}),
		"wrong signature": forged,
		"with nonce":      p.token(fields{"sub": "ada", "nonce": "n"}),
		"an ID token":     p.token(fields{"sub": "ada", "events": nil}),
		"no event's value": p.token(fields{
			"sub": "ada", "events": fields{"http://schemas.openid.net/event/backchannel-logout": nil},
		}),
		"no subject": p.token(nil),
		"no token":   "logout",
	} {
		status, text := sendLogout(t, c.nodes[0], token)
		if status != http.StatusBadRequest || !strings.HasPrefix(text, `{"error":"invalid_request"`) ||
			strings.Contains(text, "ada") {
			t.Errorf("%s: %d %s", name, status, text)
		}
	}
	if now := alive(); now != allUsers {
		t.Fatalf("after tokens that match no session: %s; want %s", now, allUsers)
	}

	steps := []struct {
		name   string
		claims fields
		want   string
	}{
		{"sid only", fields{"sid": "2"}, "ada's phone, the script of ada's phone, ada's desktop, bob's phone, " +
			"eve's phone, ada in the shop, bob in the shop"},
		{"sid and sub", fields{"sid": "1", "sub": "ada"}, "ada's desktop, bob's phone, eve's phone, bob in the shop"},
		{"sub only", fields{"sub": "ada"}, "bob's phone, eve's phone, bob in the shop"},
	}
	for i, step := range steps {
		token := p.token(step.claims)
		if status, text := sendLogout(t, c.nodes[i], token); status != http.StatusOK {
			t.Fatalf("%s: %d %s", step.name, status, text)
		}
		if now := alive(); now != step.want {
			t.Fatalf("%s: left are %s; want %s", step.name, now, step.want)
		}
		if i != len(steps)-1 {
			continue
		}
		begin("ada's phone", "ada", "5") // she has logged in again
		for _, n := range c.nodes {
			if status, text := sendLogout(t, n, token); status != http.StatusBadRequest {
				t.Errorf("the same token again: %d %s", status, text)
			}
		}
		if now := alive(); now != "ada's phone, "+step.want {
			t.Errorf("after the same token again: %s", now)
		}
	}
}

// statusOnAllNodes sends r to every node. All must return the same status.
func (c *cluster) statusOnAllNodes(t *testing.T, r request) (status int) {
	t.Helper()
	for i, n := range c.nodes {
		l := newHTTPConn(n.api)
		a, err := l.do(r)
		l.close()
		if err != nil || (i > 0 && a.status != status) {
			t.Fatalf("node %d: %v, status %d; the others returned %d", i, err, a.status, status)
		}
		status = a.status
	}
	return status
}
