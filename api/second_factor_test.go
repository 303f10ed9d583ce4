package api_test

import (
	"crypto/md5"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

// loginPath is a request that authenticates the user ada by her password.
type loginPath struct {
	// In body, PASSWORD and MD5 stand for the password, CHALLENGE and RESPONSE for a challenge login, and CODE for a code.
	target, body string
	header       string // KEY stands for ada's key at the site, and SERVICE for a service's
	admitted     func(accessResult) bool
}

func loginPaths() map[string]loginPath {
	setsCookie := func(r accessResult) bool { return r.Header().Get("Set-Cookie") != "" }
	rest := func(more string) loginPath {
		body := `{"user":"ada","password":"PASSWORD","code":"CODE"` + more + "}"
		return loginPath{target: "/v1/sessions", body: body, admitted: succeeded}
	}
	forwarded := rest(`,"client_ip":"192.0.2.9"`)
	forwarded.header = "Authorization: Bearer SERVICE"
	paths := map[string]loginPath{
		"REST": rest(""), "REST for a site": rest(`,"site":"example.com"`), "REST through a service": forwarded,
		"REST under another policy": rest(`,"policy":"` + contract.PresetLiveJournalShort + `"`),
		"REST reauthentication": {
			"/v1/session/reauthenticate", `{"password":"PASSWORD","code":"CODE"}`, "Cookie: __Host-sid=KEY", succeeded,
		},
		"pages": {"/.hydrastore/login", "user=ada&password=PASSWORD&code=CODE", "", setsCookie},
		"pages reauthentication": {
			"/.hydrastore/login", "max_auth_age&password=PASSWORD&code=CODE", "Cookie: __Host-sid=KEY", setsCookie,
		},
		"console": {"/console/login", "user=ada&password=PASSWORD&code=CODE", "", setsCookie},
		"FairCom": {
			"/api", `{"action":"createSession","params":{"username":"ada","password":"PASSWORD"}}`, "",
			bodyHas(`"errorCode":0`),
		},
		"NetX": {
			"/x7/json", `{"jsonrpc":"2.0","id":"1","method":"authenticate","params":["ada","PASSWORD"]}`, "",
			func(r accessResult) bool { return bodyHas(`"result":"`)(r) && !bodyHas(`"result":"-1"`)(r) },
		},
		"LiveJournal XML-RPC": {
			"/interface/xmlrpc", "<methodCall><methodName>LJ.XMLRPC.login</methodName><params><param><value><struct>" +
				"<member><name>username</name><value>ada</value></member>" +
				"<member><name>password</name><value>PASSWORD</value></member>" +
				"</struct></value></param></params></methodCall>", "", bodyHas("<params>"),
		},
	}
	for _, mode := range []string{"login", "sessiongenerate", "sessionexpire&expireall=1"} {
		for method, credentials := range map[string]string{
			"password": "password=PASSWORD", "MD5": "hpassword=MD5",
			"challenge": "auth_method=challenge&auth_challenge=CHALLENGE&auth_response=RESPONSE",
		} {
			paths["LiveJournal "+mode+" by "+method] = loginPath{
				"/interface/flat", "user=ada&mode=" + mode + "&" + credentials, "", bodyHas("success\nOK"),
			}
		}
	}
	return paths
}

func (f *accessFixture) logInBy(path loginPath, key session.Key, code string) (bool, accessResult) {
	hexMD5 := func(text string) string { return fmt.Sprintf("%x", md5.Sum([]byte(text))) }
	challenge := must(f.service.IssueChallenge(f.t.Context(), contract.Call{}))(f.t).Text
	service, _ := f.newKey("service")
	fill := strings.NewReplacer("PASSWORD", password, "MD5", hexMD5(password), "CHALLENGE", challenge, "CODE", code,
		"RESPONSE", hexMD5(challenge+hexMD5(password)), "KEY", key.Reveal(), "SERVICE", service.Reveal()).Replace
	r := httptest.NewRequest(http.MethodPost, path.target, strings.NewReader(fill(path.body)))
	r.Header.Set("Sec-Fetch-Site", "same-origin")
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	if strings.HasPrefix(path.body, "{") {
		r.Header.Set("Content-Type", "application/json")
	}
	if name, value, found := strings.Cut(path.header, ": "); found {
		r.Header.Set(name, fill(value))
	}
	result := accessResult{ResponseRecorder: httptest.NewRecorder()}
	f.server.Handler(false).ServeHTTP(result, r)
	return path.admitted(result), result
}

func TestSecondFactor_NoLoginPathAvoidsIt(t *testing.T) {
	t.Parallel()
	const staff = "staff"
	for name, path := range loginPaths() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f, ctx, operator := newAccessFixture(t, false), t.Context(), contract.Call{Operator: true}
			must(f.service.PutPolicy(ctx, operator, staff, session.PolicyChange{}))(t)
			f.service.AddUser(t, "ada", password, session.RoleHelpDesk)
			must(f.service.UpdateUser(ctx, operator, "ada", session.UserChange{MD5Login: new(true)}))(t)
			atSite := func() session.Key {
				login := session.Login{User: "ada", Password: password, Site: "example.com"}
				return must(f.service.Login(ctx, contract.Call{}, login))(t).Key
			}
			requireFactor := func(required bool) {
				must(f.service.PatchPolicy(ctx, operator, staff, session.PolicyChange{SecondFactorRequired: &required}))(t)
			}
			want := func(when string, key session.Key, code string, want bool) {
				t.Helper()
				if got, result := f.logInBy(path, key, code); got != want {
					t.Errorf("%s: admitted %v, want %v: %d %.200s", when, got, want, result.Code, result.Body)
				}
			}
			want("no factor needed", atSite(), "", true)

			key := atSite()
			requireFactor(true) // by a policy that ada may use, and that no path chooses
			want("required by a policy", key, "", false)
			want("required by a policy, with any code", key, "123456", false)
			requireFactor(false)

			e := nodetest.EnrollTOTP(t, f.service, "ada", password)
			want("enrolled", e.Call.Key, "", false)
			want("enrolled, with a wrong code", e.Call.Key, "not-a-code", false)
			want("enrolled, with the code", e.Call.Key, nodetest.TOTPCode(e.Secret, f.service.Now()),
				strings.Contains(path.body, "CODE"))

			admin, _ := f.newKey("admin")
			reset := httptest.NewRequest(http.MethodDelete, "/v1/users/ada/second_factors", nil)
			reset.Header.Set("Authorization", "Bearer "+admin.Reveal())
			f.server.Handler(false).ServeHTTP(httptest.NewRecorder(), reset)
			want("after a reset", atSite(), "", true)
		})
	}
}

func TestSecondFactor_ChecksCanDemandIt(t *testing.T) {
	t.Parallel()
	f := newAccessFixture(t, false)
	f.service.AddUser(t, "ada", password)
	f.service.AddUser(t, "bob", password)
	e := nodetest.EnrollTOTP(t, f.service, "ada", password)
	logIn := func(l session.Login) session.Key {
		l.Site = "example.com"
		return must(f.service.Login(t.Context(), contract.Call{Operator: l.Trusted}, l))(t).Key
	}
	proof := session.SecondFactorProof{Code: e.RecoveryCodes[0]}
	for name, c := range map[string]struct {
		key      session.Key
		status   int
		location string
	}{
		"with a code":   {logIn(session.Login{User: "ada", Password: password, SecondFactor: proof}), http.StatusOK, ""},
		"trusted login": {logIn(session.Login{User: "ada", Trusted: true}), http.StatusUnauthorized, "login?max_auth_age="},
		"not enrolled":  {logIn(session.Login{User: "bob", Password: password}), http.StatusForbidden, ""},
	} {
		get := func(target string) *httptest.ResponseRecorder {
			r, w := httptest.NewRequest(http.MethodGet, target, nil), httptest.NewRecorder()
			r.Header.Set("Cookie", "__Host-sid="+c.key.Reveal())
			r.Header.Set("Sec-Fetch-Mode", "navigate")
			r.Header.Set("Accept", "text/html")
			f.server.Handler(false).ServeHTTP(w, r)
			return w
		}
		checked := get("/v1/session?second_factor=true")
		hasFact := strings.Contains(checked.Body.String(), `"second_factor":true`)
		if checked.Code != c.status || hasFact != (c.status == http.StatusOK) {
			t.Errorf("%s: the check returned %d %s, want %d", name, checked.Code, checked.Body, c.status)
		}
		forwarded := get("/v1/forward-auth?second_factor=true&status=200&login=/login")
		if got := forwarded.Header().Get("Location"); forwarded.Code != c.status || !strings.Contains(got, c.location) {
			t.Errorf("%s: forward auth returned %d %q, want %d %q", name, forwarded.Code, got, c.status, c.location)
		}
	}
}
