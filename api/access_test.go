package api_test

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/labstack/echo/v4"

	"github.com/hydrastore/hydrastore/api"
	"github.com/hydrastore/hydrastore/api/backchannel"
	"github.com/hydrastore/hydrastore/api/compat/faircom"
	"github.com/hydrastore/hydrastore/api/compat/livejournal"
	"github.com/hydrastore/hydrastore/api/compat/netx"
	"github.com/hydrastore/hydrastore/api/console"
	"github.com/hydrastore/hydrastore/api/idp"
	"github.com/hydrastore/hydrastore/api/pages"
	"github.com/hydrastore/hydrastore/api/protocol"
	"github.com/hydrastore/hydrastore/api/redis"
	"github.com/hydrastore/hydrastore/api/redis/sentinel"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

// keyKinds lists every kind of key. The first six are keys of the REST API with that role. The others belong to an
// admin, unless their name has another role. Requests go to the host of "site" and "handed-off".
func keyKinds() []string {
	return strings.Fields(`user service readonly helpdesk backup admin delegated-backup site handed-off other-site
		console-admin console-helpdesk console-readonly faircom netx livejournal application`)
}

// Sets of key kinds.
const (
	anyAPIKey       = "user service readonly helpdesk backup admin delegated-backup"
	anySiteKey      = "site handed-off"
	readers         = "readonly helpdesk admin"
	revokers        = "helpdesk admin"
	consoleKeys     = "console-admin console-helpdesk console-readonly"
	consoleRevokers = "console-admin console-helpdesk"
)

// accessRule names the kinds of keys that a route admits, by the place of the key in the request. It denies all others.
type accessRule struct {
	bearer, cookie, consoleCookie, inBody string
	// keyless marks a route that authorizes nobody by a key: it is public, or verifies a password or a signature.
	keyless bool

	// target ("" = the route's path) and body make a valid request. KEY is replaced by the key, USER by its user, and
	// OTHER by the id of another user's session.
	target, body string
	// admitted tells a response to an admitted key from a denial; nil = it is neither 401, 403 nor a redirect to a login.
	admitted func(r accessResult) bool
}

type accessResult struct {
	*httptest.ResponseRecorder
	keyEnded bool
}

func bodyHas(text string) func(accessResult) bool {
	return func(r accessResult) bool { return strings.Contains(r.Body.String(), text) }
}

func keyEnded(r accessResult) bool  { return r.keyEnded }
func succeeded(r accessResult) bool { return r.Code/100 == 2 }

func accessRules() map[string]accessRule {
	const withoutParent = "user service readonly helpdesk backup admin"
	keyless, read, admin := accessRule{keyless: true}, accessRule{bearer: readers}, accessRule{bearer: "admin"}
	adminWith := func(body string) accessRule { return accessRule{bearer: "admin", body: body} }
	own, viewer := accessRule{bearer: anyAPIKey, cookie: anySiteKey}, accessRule{consoleCookie: consoleKeys}
	consoleAdmin := func(form string) accessRule { return accessRule{consoleCookie: "console-admin", body: form} }
	adminForm, revokerForm := consoleAdmin(""), accessRule{consoleCookie: consoleRevokers}
	journal := accessRule{inBody: "livejournal", body: "mode=login&user=USER&auth_method=cookie", admitted: bodyHas("OK")}
	return map[string]accessRule{
		"GET /livez": keyless, "OPTIONS /livez": keyless, "GET /readyz": keyless, "OPTIONS /readyz": keyless,
		"GET /": keyless, "GET /metrics": keyless, "GET /openapi.yaml": keyless,
		"POST /v1/device/register": keyless, "POST /v1/device/refresh": keyless,

		"GET /v1/forward-auth":      {bearer: anySiteKey, cookie: anySiteKey},
		"GET /v1/session":           own,
		"POST /v1/session/touch":    own,
		"POST /v1/session/rotate":   own,
		"DELETE /v1/session":        {bearer: anyAPIKey, cookie: anySiteKey, admitted: keyEnded},
		"POST /v1/session/delegate": {bearer: withoutParent, cookie: "site", body: `{"label":"script"}`},
		"POST /v1/session/reauthenticate": {
			bearer: withoutParent, cookie: "site", body: `{"password":"` + password + `"}`,
		},
		"PATCH /v1/session/attributes":        {bearer: "service admin", body: `{"a":1}`},
		"PATCH /v1/session/sealed_attributes": {bearer: "service admin", body: `{"a":1}`},

		"POST /v1/sessions":        {bearer: "service admin", body: `{"user":"other"}`},
		"POST /v1/identity/logout": {bearer: "service admin", body: `{"issuer":"https://id.example","subject":"1"}`},
		"GET /v1/events":           {bearer: "service " + readers},
		"GET /v1/sessions":         read,
		"DELETE /v1/sessions":      {bearer: revokers, target: "/v1/sessions?user=other"},
		"GET /v1/sessions/:id":     {bearer: readers, target: "/v1/sessions/OTHER", admitted: succeeded},
		"DELETE /v1/sessions/:id":  {bearer: revokers, target: "/v1/sessions/OTHER", admitted: succeeded},
		"DELETE /v1/throttle":      {bearer: revokers, target: "/v1/throttle?user=other"},

		"GET /v1/users": read, "GET /v1/users/:user": read, "GET /v1/users/:user/history": read,
		"POST /v1/users": adminWith(`{"user":"new"}`), "PATCH /v1/users/:user": adminWith(`{"roles":["user"]}`),
		"DELETE /v1/users/:user":                admin,
		"DELETE /v1/users/:user/second_factors": admin,
		"POST /v1/users/:user/setup_link":       adminWith(`{"password":true}`),
		"GET /v1/users/:user/sessions":          read,
		"DELETE /v1/users/:user/sessions":       {bearer: revokers},

		"GET /v1/policies": read, "GET /v1/policies/:name": read, "DELETE /v1/policies/:name": admin,
		"PUT /v1/policies/:name": adminWith(`{}`), "PATCH /v1/policies/:name": adminWith(`{}`),
		"POST /v1/policies/:name/preview": {bearer: readers, body: `{}`},
		"GET /v1/limits":                  read, "PATCH /v1/limits": adminWith(`{}`), "GET /v1/activity": read,

		"GET /v1/applications": read, "GET /v1/applications/:name": read, "DELETE /v1/applications/:name": admin,
		"GET /v1/applications/:name/survey": read,
		"POST /v1/applications":             adminWith(`{"name":"new"}`),
		"PATCH /v1/applications/:name":      {bearer: "admin", target: "/v1/applications/shop", body: `{}`},
		"POST /v1/applications/:name/keys":  {bearer: "admin", target: "/v1/applications/shop/keys"},
		"POST /v1/applications/:name/lookup": {
			bearer: read.bearer, target: "/v1/applications/shop/lookup", body: `{"cookie":"sess:0123456789abcdef"}`,
		},

		"GET /v1/cluster": read, "GET /v1/cluster/backup": {bearer: "backup admin delegated-backup"},
		"POST /v1/cluster/leader": admin, "POST /v1/cluster/reseal": admin, "DELETE /v1/cluster/members/:id": admin,
		"POST /v1/cluster/members": adminWith(`{"peer_address":"127.0.0.1:1"}`),
		// These are for the operator socket only.
		"GET /v1/cluster/migration": {}, "POST /v1/cluster/migration": {body: `{"step":"close"}`},
		"POST /v1/cluster/restore": {target: "/v1/cluster/restore?sessions=drop"}, "POST /v1/cluster/repair": {},

		"GET /.hydrastore/login":      {cookie: anySiteKey, admitted: bodyHas("You are logged in")},
		"GET /.hydrastore/logout":     {cookie: anySiteKey, admitted: bodyHas("Log out?")},
		"GET /.hydrastore/forbidden":  {cookie: anySiteKey, admitted: bodyHas("You are logged in")},
		"POST /.hydrastore/forbidden": {cookie: anySiteKey, admitted: bodyHas("You are logged in")},
		"POST /.hydrastore/logout":    {cookie: anySiteKey, admitted: keyEnded},
		"GET /.hydrastore/user":       {cookie: anySiteKey},
		"GET /.hydrastore/devices":    {cookie: "site"},
		"POST /.hydrastore/devices":   {cookie: "site", body: "others"},

		"GET /.hydrastore/second-factors":  {cookie: "site"},
		"POST /.hydrastore/second-factors": {cookie: "site", body: "recovery"},
		"GET /.hydrastore/password":        {cookie: anySiteKey},
		"POST /.hydrastore/password": {
			cookie: "site", body: url.Values{"current": {password}, "password": {password}, "repeated": {password}}.Encode(),
		},
		"GET /.hydrastore/handoff": {
			cookie: "site", target: "/.hydrastore/handoff?site=other.example&challenge=" + contract.SiteChallenge("v"),
		},
		"POST /.hydrastore/login": keyless, "GET /.hydrastore/redeem": keyless, "POST /backchannel-logout": keyless,
		"GET /.hydrastore/setup": keyless, "POST /.hydrastore/setup": keyless,
		"POST /.hydrastore/device/register": keyless, "POST /.hydrastore/device/refresh": keyless,

		"GET /console": viewer, "GET /console/user": viewer,
		"GET /console/users": viewer, "GET /console/groups": viewer, "GET /console/audit": viewer,
		"GET /console/group":   {consoleCookie: consoleKeys, target: "/console/group?name=ops", admitted: succeeded},
		"GET /console/session": {consoleCookie: consoleKeys, target: "/console/session?id=OTHER", admitted: succeeded},
		"GET /console/application": {
			consoleCookie: consoleKeys, target: "/console/application?name=shop", admitted: succeeded,
		},
		"GET /console/end": {consoleCookie: consoleRevokers, target: "/console/end?user=other"},
		"GET /console/application/find": {
			consoleCookie: consoleKeys, target: "/console/application/find?name=shop", admitted: succeeded,
		},
		"POST /console/application/find": {
			consoleCookie: consoleKeys, body: "name=shop&cookie=sess:0123456789abcdef", admitted: succeeded,
		},
		"GET /console/applications": viewer, "GET /console/policies": viewer, "GET /console/policy": viewer,
		"GET /console/activity": viewer, "GET /console/cluster": viewer,
		"POST /console/end":    {consoleCookie: consoleRevokers, body: "user=other"},
		"POST /console/policy": {consoleCookie: "console-admin", body: "name=default&version=1&idle_timeout=10m"},
		"POST /console/logout": {consoleCookie: consoleKeys, admitted: keyEnded},
		"GET /console/":        keyless, "GET /console/login": keyless, "POST /console/login": keyless,
		"GET /console/logout": keyless,

		"GET /console/user/unlock":         revokerForm,
		"POST /console/user/unlock":        {consoleCookie: consoleRevokers, body: "name=other"},
		"GET /console/user/add":            adminForm,
		"POST /console/user/add":           consoleAdmin("user=new"),
		"GET /console/user/edit":           adminForm,
		"POST /console/user/edit":          consoleAdmin("name=other&version=1"),
		"GET /console/user/password":       adminForm,
		"POST /console/user/password":      consoleAdmin("name=other&password=seven+tall+lamps&repeated=seven+tall+lamps"),
		"GET /console/user/disable":        adminForm,
		"POST /console/user/disable":       consoleAdmin("name=shop/42"),
		"GET /console/user/enable":         adminForm,
		"POST /console/user/enable":        consoleAdmin("name=other"),
		"GET /console/user/link":           adminForm,
		"POST /console/user/link":          consoleAdmin("name=other&steps=password"),
		"GET /console/user/reset-factors":  adminForm,
		"POST /console/user/reset-factors": consoleAdmin("name=other"),
		"GET /console/user/delete":         adminForm,
		"POST /console/user/delete":        consoleAdmin("name=other"),
		"GET /console/group/add":           adminForm,
		"POST /console/group/add":          consoleAdmin("name=ops&user=user"),
		"GET /console/group/remove":        adminForm,
		"POST /console/group/remove":       consoleAdmin("name=ops&user=user"),
		"GET /console/policy/add":          adminForm,
		"POST /console/policy/add":         consoleAdmin("name=new"),
		"GET /console/application/add":     adminForm,
		"POST /console/application/add":    consoleAdmin("name=new"),
		"GET /console/application/edit":    adminForm,
		"POST /console/application/edit":   consoleAdmin("name=shop"),
		"GET /console/application/key":     adminForm,
		"POST /console/application/key":    consoleAdmin("name=shop"),
		"GET /console/application/delete":  adminForm,
		"POST /console/application/delete": consoleAdmin("name=unknown"),

		"POST /api": {
			inBody: "faircom", body: `{"api":"admin","action":"pingSession","authToken":"KEY"}`,
			admitted: bodyHas(`"errorCode":0`),
		},
		"POST /x7/json": {
			inBody: "netx", body: `{"jsonrpc":"2.0","id":"1","method":"validateSession","params":["KEY"]}`,
			admitted: bodyHas(`"result":true`),
		},
		"POST /interface/flat": journal, "POST /cgi-bin/log.cgi": journal,
		"GET /interface/flat": keyless, "GET /cgi-bin/log.cgi": keyless, // they always report a missing mode
		"POST /interface/xmlrpc": {
			inBody: "livejournal", admitted: bodyHas("<params>"),
			body: "<methodCall><methodName>LJ.XMLRPC.login</methodName><params><param><value><struct>" +
				"<member><name>username</name><value>USER</value></member>" +
				"<member><name>auth_method</name><value>cookie</value></member>" +
				"</struct></value></param></params></methodCall>",
		},
	}
}

// accessFixture is a server with every protocol, and one user for each role. example.com is its login host.
type accessFixture struct {
	t       *testing.T
	service *nodetest.Server
	server  *api.Server
	appKey  session.Key
}

func newAccessFixture(t *testing.T, adminListener bool) *accessFixture {
	t.Helper()
	o := nodetest.Options{Passphrase: "a test passphrase"}
	for _, name := range []string{contract.PresetFairCom, contract.PresetNetX, contract.PresetLiveJournalShort} {
		p, _ := contract.Preset(name)
		o.Policies = append(o.Policies, p)
	}
	f := &accessFixture{t: t, service: nodetest.New(t, o)}
	for _, role := range contract.Roles() {
		f.service.AddUser(t, string(role), password, role)
	}
	f.appKey = must(f.service.CreateApplication(t.Context(), contract.Call{Operator: true},
		session.Application{Name: "shop"}))(t).Key
	c := api.DefaultConfig()
	c.Logger, c.CookieName, c.DrainDelay, c.AdminListener = slog.New(slog.DiscardHandler), "sid", 0, adminListener
	c.Protocols = []protocol.Protocol{
		must(pages.New(pages.Config{
			Prefix: pages.DefaultPrefix, LoginHost: "https://example.com", Sites: []string{"https://other.example"},
		}, f.service))(t),
		must(console.New(f.service))(t), backchannel.New(must(idp.New(t.Context(), idp.Config{}))(t), f.service),
		faircom.New(faircom.DefaultConfig(), f.service), netx.New(netx.DefaultPath, f.service),
		livejournal.New(livejournal.DefaultConfig(), f.service),
	}
	f.server = must(api.New(c, f.service))(t)
	return f
}

// must returns a function that yields value, or fails the test if err is not nil.
func must[T any](value T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return value
	}
}

// newKey returns a new key of a kind, and its user.
func (f *accessFixture) newKey(kind string) (key session.Key, user string) {
	t, ctx := f.t, f.t.Context()
	var call contract.Call
	login := session.Login{User: "admin", Password: password}
	switch role, atConsole := strings.CutPrefix(kind, "console-"); {
	case atConsole:
		call.Audience, login.User = session.AudienceConsole, role
	case slices.Contains(contract.Roles(), session.Role(kind)):
		login.User = kind
	case kind == "application":
		return f.appKey, "shop"
	case kind == "site" || kind == "handed-off":
		login.Site = "example.com"
	case kind == "other-site":
		login.Site = "other.example"
	case kind == "livejournal":
		login.Policy = contract.PresetLiveJournalShort
	case kind == "faircom" || kind == "netx":
		login.Policy = kind
	}
	issued := must(f.service.Login(ctx, call, login))(t)
	call = contract.Call{Key: issued.Key, Audience: issued.Audience}
	switch kind {
	case "delegated-backup":
		issued = must(f.service.Delegate(ctx, call,
			session.DelegationRequest{Label: "script", Roles: []session.Role{session.RoleBackup}}))(t)
	case "handed-off":
		handoff := contract.SiteHandoff{Site: "example.com", Challenge: contract.SiteChallenge("v")}
		issued = must(f.service.RedeemSiteCode(ctx, call, must(f.service.IssueSiteCode(ctx, call, handoff))(t), "v"))(t)
	}
	return issued.Key, login.User
}

// streamEnder ends an event stream as soon as it has begun.
type streamEnder struct {
	*httptest.ResponseRecorder
	end context.CancelFunc
}

func (w streamEnder) Flush() { w.end() }

// admits sends a new key of a kind to a route, in a header or, if header is "", as the route's protocol expects it.
func (f *accessFixture) admits(route string, rule accessRule, kind, header string) (bool, accessResult) {
	key, user := f.newKey(kind)
	other := must(f.service.Login(f.t.Context(), contract.Call{Operator: true},
		session.Login{User: "other", Trusted: true}))(f.t)
	fill := strings.NewReplacer("KEY", key.Reveal(), "USER", user, "OTHER", other.ID.String(),
		":user", "other", ":name", "unknown", ":id", "unknown").Replace
	method, path, _ := strings.Cut(route, " ")
	ctx, end := context.WithCancel(f.t.Context())
	defer end()
	r := httptest.NewRequestWithContext(ctx, method, fill(cmp.Or(rule.target, path)), strings.NewReader(fill(rule.body)))
	r.Header.Set("Sec-Fetch-Site", "same-origin")
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	if strings.HasPrefix(rule.body, "{") {
		r.Header.Set("Content-Type", "application/json")
	}
	r.Header.Set("X-LJ-Auth", "cookie")
	name, value, _ := strings.Cut(cmp.Or(header, "Cookie: ljsession=KEY"), ": ")
	r.Header.Set(name, fill(value))
	result := accessResult{ResponseRecorder: httptest.NewRecorder()}
	f.server.Handler(false).ServeHTTP(streamEnder{result.ResponseRecorder, end}, r)
	result.keyEnded = !f.service.HasSession(key)
	if rule.admitted != nil {
		return rule.admitted(result), result
	}
	return result.Code != http.StatusUnauthorized && result.Code != http.StatusForbidden &&
		!strings.Contains(result.Header().Get("Location"), "/login"), result
}

// wantAccess checks a route with every kind of key in every place.
func (f *accessFixture) wantAccess(route string, rule accessRule) {
	places := map[string]string{
		"Authorization: Bearer KEY": rule.bearer, "Cookie: __Host-sid=KEY": rule.cookie,
		"Cookie: " + protocol.ConsoleCookie + "=KEY": rule.consoleCookie,
	}
	if rule.inBody != "" {
		places = map[string]string{"": rule.inBody}
	}
	for header, allowed := range places {
		for _, kind := range keyKinds() {
			got, result := f.admits(route, rule, kind, header)
			if want := slices.Contains(strings.Fields(allowed), kind); got != want {
				f.t.Errorf("%s in %q: admitted %v, want %v: %d %.150s", kind, header, got, want, result.Code, result.Body)
			}
		}
	}
}

// The routes come from the router, so a new route fails this test until it has a rule.
func TestAccess_EveryKeyAtEveryRoute(t *testing.T) {
	t.Parallel()
	rules := accessRules()
	for _, r := range newAccessFixture(t, false).server.Handler(false).(*echo.Echo).Routes() {
		// HEAD shares the handler of GET, "/*" that of its parent, and other methods are rejected or are forward auth.
		if r.Method == http.MethodHead || r.Method == echo.RouteNotFound || strings.HasSuffix(r.Path, "/*") {
			continue
		}
		route := r.Method + " " + r.Path
		rule, found := rules[route]
		delete(rules, route)
		if !found {
			t.Errorf("%s has no rule in accessRules", route)
		}
		if found && !rule.keyless {
			t.Run(route, func(t *testing.T) {
				t.Parallel()
				newAccessFixture(t, false).wantAccess(route, rule)
			})
		}
	}
	for route := range rules {
		t.Errorf("accessRules has %s, which is no route", route)
	}
}

// singleNode is a cluster without peers that always has a quorum.
type singleNode struct{ *nodetest.Server }

func (singleNode) Staleness() (time.Duration, bool) { return 0, true }
func (singleNode) PeerSentinelAddresses() []string  { return nil }
func (singleNode) CheckServing() error              { return nil }

func TestAccess_OnlyApplicationKeysAtRedisAndSentinelPorts(t *testing.T) {
	t.Parallel()
	f := newAccessFixture(t, false)
	redisPort, sentinelPort := must(net.Listen("tcp", "127.0.0.1:0"))(t), must(net.Listen("tcp", "127.0.0.1:0"))(t)
	c, sc := redis.DefaultConfig(), sentinel.DefaultConfig()
	c.Logger, c.DrainDelay = slog.New(slog.DiscardHandler), 0
	server := must(redis.New(c, f.service))(t)
	sc.RedisAddress, sc.CloseRedisConnections = redisPort.Addr().String(), server.CloseConnections
	discovery := must(sentinel.New(sc, singleNode{f.service}))(t)
	go func() { _ = server.Serve(redisPort) }()
	go func() { _ = discovery.Serve(sentinelPort) }()
	defer func() { _ = server.Shutdown(t.Context()) }()
	defer discovery.Close()
	for port, l := range map[string]net.Listener{"Redis": redisPort, "Sentinel": sentinelPort} {
		for _, kind := range keyKinds() {
			key, _ := f.newKey(kind)
			conn := must(net.Dial("tcp", l.Addr().String()))(t)
			fmt.Fprintf(conn, "AUTH %s\r\nEXISTS k\r\n", key.Reveal())
			replies := bufio.NewReader(conn)
			login, read := must(replies.ReadString('\n'))(t), must(replies.ReadString('\n'))(t)
			if (login == "+OK\r\n") != (kind == "application") ||
				(read == ":0\r\n") != (kind == "application" && port == "Redis") {
				t.Errorf("%s at the %s port: got %q and %q", kind, port, login, read)
			}
			conn.Close()
		}
	}
}

// The public listener then admits no key to what only administrative roles may do.
func TestAccess_AdminListener(t *testing.T) {
	t.Parallel()
	f := newAccessFixture(t, true)
	for route, rule := range accessRules() {
		kinds := strings.Fields(rule.bearer)
		if !slices.Contains(kinds, "admin") {
			continue
		}
		if got, result := f.admits(route, rule, "admin", "Authorization: Bearer KEY"); got != slices.Contains(kinds,
			"service") {
			t.Errorf("%s at the public listener: got %d %.150s", route, result.Code, result.Body)
		}
	}
	if _, result := f.admits("GET /console/login", accessRule{}, "admin", ""); result.Code != http.StatusNotFound {
		t.Errorf("the console at the public listener: got %d, want 404", result.Code)
	}
	l := must(net.Listen("tcp", "127.0.0.1:0"))(t)
	go func() { _ = f.server.ServeAdmin(l) }()
	defer func() { _ = f.server.Shutdown(t.Context()) }()
	key, _ := f.newKey("admin")
	for path, want := range map[string]int{
		"/": 200, "/v1/users": 200, "/metrics": 200, "/console/login": 200, "/.hydrastore/login": 404,
	} {
		r := must(http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+l.Addr().String()+path, nil))(t)
		r.Header.Set("Authorization", "Bearer "+key.Reveal())
		r.Close = true
		response := must(http.DefaultClient.Do(r))(t)
		response.Body.Close()
		if response.StatusCode != want {
			t.Errorf("%s at the admin listener: got %d, want %d", path, response.StatusCode, want)
		}
	}
}

func TestIndex_LeadsToConsoleOrNamesSetting(t *testing.T) {
	t.Parallel()
	get := func(s *api.Server, path string) *httptest.ResponseRecorder {
		w := httptest.NewRecorder()
		s.Handler(false).ServeHTTP(w, httptest.NewRequest(http.MethodGet, path, nil))
		return w
	}
	if w := get(newAccessFixture(t, false).server, "/"); w.Code != http.StatusFound ||
		w.Header().Get("Location") != console.Path {
		t.Errorf("with the console: got %d to %q", w.Code, w.Header().Get("Location"))
	}
	for setting, s := range map[string]*api.Server{
		"api.console": newFixture(t).server, "api.admin_listen": newAccessFixture(t, true).server,
	} {
		for path, status := range map[string]int{"/": http.StatusOK, console.Path: http.StatusNotFound} {
			if w := get(s, path); w.Code != status || !strings.Contains(w.Body.String(), setting) {
				t.Errorf("%s: got %d %s, want %d with %s", path, w.Code, w.Body, status, setting)
			}
		}
		if body := get(s, "/").Body.String(); strings.Contains(body, `"netx"`) != (setting == "api.admin_listen") {
			t.Errorf("%s: got the wrong protocols in %s", setting, body)
		}
	}
}
