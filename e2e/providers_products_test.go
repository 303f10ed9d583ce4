//go:build integration

package e2e_test

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/crypto/bcrypt"

	"github.com/hydrastore/hydrastore/api/idp/idptest"
	"github.com/hydrastore/hydrastore/internal/testutil"
)

func products() []product {
	return []product{
		{id: "keycloak", title: "Keycloak 26.7.0", start: startKeycloak, settings: fields{"preset": "keycloak"}},
		{id: "dex", title: "Dex 2.45.1", start: startDex, settings: fields{"preset": "dex"}},
		{id: "gitea", title: "Gitea 1.25.5", start: startGiteaProvider, settings: fields{"auth_time": "callback"}},
		{
			id: "lemonldap", title: "LemonLDAP::NG 2.16.1", start: startLemonLDAP,
			settings: fields{"trust_email": true, "end_session": true},
		},
		{
			id: "glewlwyd", title: "Glewlwyd 2.7.5", start: startGlewlwyd,
			settings: fields{"trust_email": true, "end_session": true, "auth_time": "callback"},
		},
		{
			id: "django", title: "django-oauth-toolkit 3.4.2 (CI)", inCI: true, start: startDjangoProvider,
			settings: fields{"end_session": true},
		},
		{
			id: "oidc-provider", title: "oidc-provider 9.17.0 (CI)", inCI: true, start: startNodeProvider,
			settings: fields{"end_session": true, "revoke_token": true},
		},
		replayedProduct("google", "Google"), replayedProduct("entra", "Entra ID"), replayedProduct("okta", "Okta"),
		replayedProduct("auth0", "Auth0"),
	}
}

func replayedProduct(preset, title string) product {
	start := func(t *testing.T, p *providerRun) adapter {
		t.Helper()
		fake := idptest.Start(t)
		serveAt(t, p.upstream, newRelayProxy(strings.TrimPrefix(fake.URL, "http://")))
		fake.Change(func(b *idptest.Behaviour) {
			fake.URL = p.origin
			idptest.Replays[preset](b)
		})
		return adapter{
			interact: func(b *formBrowser, at webPage) webPage { return b.get(fake.Authorize(at.url.Query())) },
			disable:  func(*testing.T) { fake.Change(func(b *idptest.Behaviour) { b.Disabled = true }) },
		}
	}
	return product{
		id: preset, title: title + " (**replayed**)", replayed: true, start: start, settings: fields{"preset": preset},
	}
}

func serveAt(t *testing.T, address string, handler http.Handler) {
	t.Helper()
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	server := &httptest.Server{Listener: listener, Config: &http.Server{Handler: handler}}
	server.Start()
	t.Cleanup(server.Close)
}

func (p *providerRun) port() string {
	_, port, _ := strings.Cut(p.upstream, ":")
	return port
}

// environment returns the variables for the files in testdata/providers.
func (p *providerRun) environment(dir string) []string {
	return environment("HOME="+dir, "PORT="+p.port(), "ORIGIN="+p.origin, "PASSWORD="+userPassword,
		"CLIENT_ID="+p.clientID, "CLIENT_SECRET="+p.clientSecret, "LOGOUT_URI="+p.logoutURI(),
		"REDIRECT_URIS="+strings.Join(p.redirectURIs(), " "))
}

func providerFile(t *testing.T, name string) string {
	t.Helper()
	path, err := filepath.Abs(filepath.Join("testdata", name))
	if err != nil {
		t.Fatal(err)
	}
	return path
}

func runSetup(t *testing.T, dir string, environ []string, program string, args ...string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), testutil.RequireProgram(t, program), args...)
	cmd.Dir, cmd.Env = dir, environ
	if output, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v: %s", program, err, output)
	}
}

// newSigningKey returns an RSA key pair in PEM.
func newSigningKey(t *testing.T) (private, public string) {
	t.Helper()
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	der, err := x509.MarshalPKIXPublicKey(&key.PublicKey)
	if err != nil {
		t.Fatal(err)
	}
	return string(pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)})),
		string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}))
}

func startNodeProvider(t *testing.T, p *providerRun) adapter {
	t.Helper()
	dir := t.TempDir()
	client := jsonText(t, fields{
		"client_id": p.clientID, "client_secret": p.clientSecret, "redirect_uris": p.redirectURIs(),
		"post_logout_redirect_uris": []string{p.logoutURI()}, "backchannel_logout_uri": p.backchannelURI(),
		"backchannel_logout_session_required": true,
	})
	server := startProcess(t, dir, p.id, p.environment(dir), testutil.RequireProgram(t, "node"),
		providerFile(t, "oidc-provider/provider.mjs"), oidcProviderModule(), p.origin, client)
	p.awaitResponse(t, server, p.discoveryURL())
	return adapter{
		answers: map[string]string{"login": providerUser, "logout": "yes"},
		logOut:  func(b *formBrowser) { b.submitForm(b.get(p.origin + "/session/end")) },
		disable: func(t *testing.T) {
			t.Helper()
			newFormBrowser(t, p).callJSON(http.MethodPut, p.origin+"/users/"+providerUser, (*fields)(nil), nil)
		},
	}
}

func startDjangoProvider(t *testing.T, p *providerRun) adapter {
	t.Helper()
	dir := t.TempDir()
	key, _ := newSigningKey(t)
	python := testutil.RequireProgram(t, testutil.ToolPath("providers", "django", "venv", "bin", "python"))
	server := startProcess(t, dir, p.id, append(p.environment(dir), "PRIVATE_KEY="+key), python,
		providerFile(t, "providers/django/provider.py"))
	p.issuer += "/o"
	p.awaitResponse(t, server, p.discoveryURL())
	return adapter{
		answers: map[string]string{"username": providerUser, "allow": "yes"},
		logOut:  func(b *formBrowser) { b.submitForm(b.get(p.origin + "/account")) },
		disable: func(t *testing.T) {
			t.Helper()
			newFormBrowser(t, p).callJSON(http.MethodPost, p.origin+"/disable", nil, nil)
		},
	}
}

func startGiteaProvider(t *testing.T, p *providerRun) adapter {
	t.Helper()
	dir, gitea := t.TempDir(), testutil.ToolPath("gitea", "bin", "gitea")
	config := strings.Replace(fmt.Sprintf(giteaConfig, "", p.port(), p.origin),
		"[oauth2]\nENABLED = false", "[oauth2]\nJWT_SIGNING_ALGORITHM = ES256", 1)
	testutil.WriteFile(t, []byte(config), dir, "app.ini")
	file := filepath.Join(dir, "app.ini")
	environ := environment("HOME="+dir, "GITEA_WORK_DIR="+dir)
	runSetup(t, dir, environ, gitea, "--config", file, "migrate")
	for _, name := range []string{"root", providerUser} {
		runSetup(t, dir, environ, gitea, "--config", file, "admin", "user", "create", "--username", name,
			"--password", userPassword, "--email", name+"@example.org", "--must-change-password=false",
			fmt.Sprint("--admin=", name == "root"))
	}
	p.awaitResponse(t, startProcess(t, dir, p.id, environ, gitea, "--config", file, "web"), p.discoveryURL())
	asAdmin := func(t *testing.T) *formBrowser {
		t.Helper()
		b := newFormBrowser(t, p)
		b.authorization = "Basic " + base64.StdEncoding.EncodeToString([]byte("root:"+userPassword))
		return b
	}
	var client fields
	asAdmin(t).callJSON(http.MethodPost, p.origin+"/api/v1/user/applications/oauth2",
		fields{"name": "Hydrastore", "confidential_client": true, "redirect_uris": p.redirectURIs()}, &client)
	p.clientID, p.clientSecret = fmt.Sprint(client["client_id"]), fmt.Sprint(client["client_secret"])
	return adapter{
		answers: map[string]string{"user_name": providerUser, "granted": "true"},
		logOut: func(b *formBrowser) {
			token := regexp.MustCompile(`csrfToken: '([^']*)`).FindStringSubmatch(b.get(p.origin).text)[1]
			b.post(p.origin+"/user/logout", url.Values{"_csrf": {token}})
		},
		disable: func(t *testing.T) {
			t.Helper()
			asAdmin(t).callJSON(http.MethodPatch, p.origin+"/api/v1/admin/users/"+providerUser,
				fields{"login_name": providerUser, "prohibit_login": true}, nil)
		},
	}
}

func startKeycloak(t *testing.T, p *providerRun) adapter {
	t.Helper()
	dir := t.TempDir()
	environ := environment("HOME="+dir, "KC_BOOTSTRAP_ADMIN_USERNAME=root", "KC_BOOTSTRAP_ADMIN_PASSWORD="+adminPassword,
		"JAVA_OPTS_APPEND=-XX:TieredStopAtLevel=1")
	program := testutil.RequireProgram(t, testutil.ToolPath("providers", "keycloak", "server", "bin", "kc.sh"))
	server := startProcess(t, dir, p.id, environ, program, "start", "--optimized", "--cache=local",
		"--http-enabled=true", "--http-host=127.0.0.1", "--http-port="+p.port(), "--hostname="+p.origin)
	t.Cleanup(func() { // the script passes this signal on to Java, which would outlive a SIGKILL
		server.signal(syscall.SIGTERM)
		server.awaitExit()
	})
	p.awaitResponse(t, server, p.origin+"/realms/master")
	asAdmin := func(t *testing.T) *formBrowser {
		t.Helper()
		b := newFormBrowser(t, p)
		response := b.post(p.origin+"/realms/master/protocol/openid-connect/token", url.Values{
			"grant_type": {"password"}, "client_id": {"admin-cli"}, "username": {"root"}, "password": {adminPassword},
		})
		var tokens fields
		if err := json.Unmarshal([]byte(response.text), &tokens); err != nil {
			t.Fatalf("%v: %s", err, response)
		}
		b.authorization = fmt.Sprint("Bearer ", tokens["access_token"])
		return b
	}
	const userID = "00000000-0000-0000-0000-000000000001"
	asAdmin(t).callJSON(http.MethodPost, p.origin+"/admin/realms", fields{
		"realm": "main", "enabled": true,
		"users": []fields{{
			"id": userID, "username": providerUser, "enabled": true, "firstName": "Ann", "lastName": "Lee",
			"email": providerEmail, "emailVerified": true,
			"credentials": []fields{{"type": "password", "value": userPassword}},
		}},
		"clients": []fields{{
			"clientId": p.clientID, "secret": p.clientSecret, "redirectUris": p.redirectURIs(),
			"attributes": fields{
				"post.logout.redirect.uris": p.logoutURI(), "backchannel.logout.url": p.backchannelURI(),
				"backchannel.logout.session.required": "true",
			},
		}},
	}, nil)
	p.issuer += "/realms/main"
	return adapter{
		answers: map[string]string{"username": providerUser, "confirmLogout": "yes"},
		logOut:  func(b *formBrowser) { b.submitForm(b.get(p.issuer + "/protocol/openid-connect/logout")) },
		disable: func(t *testing.T) {
			t.Helper()
			asAdmin(t).callJSON(http.MethodPut, p.origin+"/admin/realms/main/users/"+userID, fields{"enabled": false}, nil)
		},
	}
}

func startDex(t *testing.T, p *providerRun) adapter {
	t.Helper()
	dir := t.TempDir()
	program := testutil.RequireProgram(t, testutil.ToolPath("providers", "dex-20260303133905-11d2eeb52b42", "dex"))
	hash, err := bcrypt.GenerateFromPassword([]byte(userPassword), bcrypt.DefaultCost)
	if err != nil {
		t.Fatal(err)
	}
	startWith := func(t *testing.T, userID string) *process {
		t.Helper()
		users := []fields{{"email": providerEmail, "username": providerUser, "userID": userID, "hash": string(hash)}}
		testutil.WriteFile(t, []byte(jsonText(t, fields{
			"issuer": p.origin, "web": fields{"http": p.upstream}, "enablePasswordDB": true, "staticPasswords": users,
			"storage": fields{"type": "sqlite3", "config": fields{"file": "dex.db"}},
			"staticClients": []fields{
				{"id": p.clientID, "name": "Hydrastore", "secret": p.clientSecret, "redirectURIs": p.redirectURIs()},
			},
		})), dir, "dex.json")
		server := startProcess(t, dir, p.id, environment(), program, "serve", "dex.json")
		p.awaitResponse(t, server, p.discoveryURL())
		return server
	}
	server := startWith(t, "1")
	return adapter{
		answers: map[string]string{"login": providerEmail},
		disable: func(t *testing.T) {
			t.Helper()
			p.relay.withoutRefreshes(func() {
				server.kill()
				startWith(t, "2") // the address now belongs to another user, and the first is unknown
			})
		},
	}
}

func startLemonLDAP(t *testing.T, p *providerRun) adapter {
	t.Helper()
	dir := t.TempDir()
	private, public := newSigningKey(t)
	environ := append(p.environment(dir), "PRIVATE_KEY="+private, "PUBLIC_KEY="+public)
	server := startProcess(t, dir, p.id, environ, testutil.RequireProgram(t, "plackup"), "--env", "deployment",
		"--server", "Standalone", "--listen", p.upstream, providerFile(t, "providers/lemonldap.psgi"))
	p.awaitResponse(t, server, p.discoveryURL())
	return adapter{
		answers: map[string]string{"user": providerUser},
		logOut:  func(b *formBrowser) { b.get(p.origin + "/?logout=1") },
		disable: func(t *testing.T) { t.Helper(); runSetup(t, dir, environ, "sqlite3", "users.db", "DELETE FROM users") },
	}
}

// startGlewlwyd uses the API that Glewlwyd's pages call from their scripts.
func startGlewlwyd(t *testing.T, p *providerRun) adapter {
	t.Helper()
	dir, api := t.TempDir(), p.origin+"/api"
	// The supplied schema lacks the client property that the logout reads.
	schema := mustReplace(t, mustReadText(t, "/usr/share/dbconfig-common/data/glewlwyd/install/sqlite3"),
		`"post_logout_redirect_uri":{"multiple":false`, `"post_logout_redirect_uris":{"multiple":true`)
	testutil.WriteFile(t, []byte(schema), dir, "schema.sql")
	runSetup(t, dir, environment(), "sqlite3", "glewlwyd.db", ".read schema.sql")
	config := fmt.Sprintf("port = %s\nexternal_url = %q\n", p.port(), p.origin) +
		mustReadText(t, "testdata/providers/glewlwyd.conf")
	testutil.WriteFile(t, []byte(config), dir, "glewlwyd.conf")
	server := startProcess(t, dir, p.id, environment(), testutil.RequireProgram(t, "glewlwyd"), "-c", "glewlwyd.conf")
	p.awaitResponse(t, server, p.origin+"/config")
	asAdmin := func(t *testing.T) *formBrowser {
		t.Helper()
		b := newFormBrowser(t, p)
		b.callJSON(http.MethodPost, api+"/auth/", fields{"username": "admin", "password": "password"}, nil)
		return b
	}
	private, public := newSigningKey(t)
	p.issuer = api + "/oidc"
	admin := asAdmin(t)
	admin.callJSON(http.MethodPost, api+"/mod/plugin/", fields{"module": "oidc", "name": "oidc", "parameters": fields{
		"iss": p.issuer, "jwt-type": "rsa", "jwt-key-size": "256", "key": private, "cert": public,
		"access-token-duration": 3600, "refresh-token-duration": 86400, "code-duration": 600,
		"auth-type-code-enabled": true, "auth-type-refresh-enabled": true, "pkce-allowed": true,
		"allowed-scope": []string{"openid"}, "email-claim": "mandatory", "subject-type": "public",
		"claims": []fields{{"name": "preferred_username", "user-property": "username", "mandatory": true}},

		"session-management-allowed": true, "session-cookie-name": "sid", "session-cookie-expiration": 86400,
		"back-channel-logout-allowed": true,
	}}, nil)
	admin.callJSON(http.MethodPut, api+"/scope/openid", fields{"password_required": true, "scheme": fields{}}, nil)
	user := fields{
		"username": providerUser, "password": userPassword, "email": providerEmail, "enabled": true,
		"scope": []string{"openid", "g_profile"},
	}
	admin.callJSON(http.MethodPost, api+"/user/", user, nil)
	admin.callJSON(http.MethodPost, api+"/client/", fields{
		"client_id": p.clientID, "password": p.clientSecret, "confidential": true, "enabled": true,
		"redirect_uri": p.redirectURIs(), "authorization_type": []string{"code", "refresh_token"},
		"token_endpoint_auth_method": []string{"client_secret_basic"}, "scope": []string{},
		"post_logout_redirect_uris": []string{p.logoutURI()}, "backchannel_logout_uri": p.backchannelURI(),
		"backchannel_logout_session_required": "1",
	}, nil)
	endSession := func(b *formBrowser, sid string) {
		b.callJSON(http.MethodDelete, p.issuer+"/session/"+sid, nil, nil)
		b.callJSON(http.MethodDelete, api+"/auth/", nil, nil)
	}
	interact := func(b *formBrowser, at webPage) webPage {
		query := at.url.Query()
		if !query.Has("callback_url") {
			b.Fatalf("got %s", at)
		}
		if query.Get("prompt") == "end_session" {
			endSession(b, query.Get("sid"))
			return b.get(query.Get("callback_url"))
		}
		if b.get(api+"/profile_list").status != http.StatusOK || query.Get("prompt") == "login" {
			b.passwords++
			b.callJSON(http.MethodPost, api+"/auth/", fields{"username": providerUser, "password": userPassword}, nil)
		}
		b.callJSON(http.MethodPut, api+"/auth/grant/"+p.clientID, fields{"scope": "openid"}, nil)
		return b.get(query.Get("callback_url") + "&g_continue")
	}
	return adapter{
		interact: interact, hidesBackchannel: true,
		logOut: func(b *formBrowser) {
			for _, cookie := range b.Jar.Cookies(b.get(api + "/profile_list").url) {
				if cookie.Name == "sid" {
					endSession(b, cookie.Value)
				}
			}
		},
		disable: func(t *testing.T) {
			t.Helper()
			user["enabled"] = false
			asAdmin(t).callJSON(http.MethodPut, api+"/user/"+providerUser, user, nil)
		},
	}
}
