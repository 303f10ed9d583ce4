package node_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/api"
	"github.com/hydrastore/hydrastore/api/compat/faircom"
	"github.com/hydrastore/hydrastore/api/compat/netx"
	"github.com/hydrastore/hydrastore/api/protocol"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node"
	"github.com/hydrastore/hydrastore/session"
)

// protocolCluster is a cluster that serves the FairCom and NetX protocols and REST, with the users ann and bob.
type protocolCluster struct {
	*testCluster
	apis []*api.Server
}

type object = map[string]any

// startProtocolCluster starts n nodes with frozen clocks. change modifies the protocols' policy presets.
func startProtocolCluster(t *testing.T, n int, change func(p *session.Policy)) *protocolCluster {
	t.Helper()
	c := &protocolCluster{testCluster: startCluster(t, n, func(_ int, config *node.Config) {
		// One user's password checks run one at a time, and a wait above a quarter of this timeout is shed. A burst of
		// 200 logins takes half a minute on a busy machine with the race detector.
		config.RequestTimeout = 10 * waitTimeout
		for _, name := range []string{contract.PresetFairCom, contract.PresetNetX} {
			p, _ := contract.Preset(name)
			if change != nil {
				change(&p)
			}
			config.Policies = append(config.Policies, p)
		}
	})}
	for range c.nodes {
		c.apis = append(c.apis, nil)
	}
	c.serve()
	for _, name := range []string{"ann", "bob"} {
		user := session.NewUser{
			Name:     name,
			Password: name + "-password",
			Policies: []string{session.DefaultPolicyName, contract.PresetFairCom, contract.PresetNetX},
		}
		if _, err := c.nodes[0].CreateUser(t.Context(), contract.Call{Operator: true}, user); err != nil {
			t.Fatal(err)
		}
	}
	c.freeze()
	return c
}

// serve starts an API server for each running node.
func (c *protocolCluster) serve() {
	c.t.Helper()
	for i, n := range c.nodes {
		config := api.DefaultConfig()
		config.Logger = testLogger(c.t, fmt.Sprintf("api %d", i+1))
		config.Protocols = []protocol.Protocol{faircom.New(faircom.DefaultConfig(), n), netx.New(netx.DefaultPath, n)}
		var err error
		if c.apis[i], err = api.New(config, n); err != nil {
			c.t.Fatal(err)
		}
	}
}

// send sends one request to node i, by default from 192.0.2.1.
func (c *protocolCluster) send(i int, method, path string, key session.Key, from string, body any) (int, object) {
	text, err := json.Marshal(body)
	if err != nil {
		c.t.Error(err)
	}
	r := httptest.NewRequest(method, path, bytes.NewReader(text))
	if body == nil {
		r = httptest.NewRequest(method, path, nil)
	}
	r.Header.Set("Content-Type", "application/json")
	if from != "" {
		r.RemoteAddr = from + ":40000"
	}
	if !key.IsZero() {
		r.Header.Set("Authorization", "Bearer "+key.Reveal())
	}
	w := httptest.NewRecorder()
	c.apis[i].Handler(false).ServeHTTP(w, r)
	var response object
	if w.Body.Len() > 0 {
		if err := json.Unmarshal(w.Body.Bytes(), &response); err != nil {
			c.t.Errorf("%s %s: %v: %s", method, path, err, w.Body)
		}
	}
	return w.Code, response
}

// faircom calls a FairCom action on node i and returns its code and response.
func (c *protocolCluster) faircom(i int, action, token string, params object) (int, object) {
	c.t.Helper()
	return c.faircomFrom("", i, action, token, params)
}

func (c *protocolCluster) faircomFrom(from string, i int, action, token string, params object) (int, object) {
	request := object{"api": "admin", "action": action}
	if token != "" {
		request["authToken"] = token
	}
	if params != nil {
		request["params"] = params
	}
	_, response := c.send(i, "POST", faircom.DefaultPath, session.Key{}, from, request)
	code, _ := response["errorCode"].(float64)
	return int(code), response
}

// create creates a FairCom session at node i.
func (c *protocolCluster) create(i int, user string, params object) (token string, result object) {
	c.t.Helper()
	all := object{"username": user, "password": user + "-password"}
	for name, value := range params {
		all[name] = value
	}
	code, response := c.faircom(i, "createSession", "", all)
	if code != 0 {
		c.t.Fatalf("create a session of %s: %v", user, response)
	}
	return response["authToken"].(string), response["result"].(object)
}

func (c *protocolCluster) wantPing(what string, token string, want int) {
	c.t.Helper()
	for i := range c.nodes {
		if code, response := c.faircom(i, "pingSession", token, nil); code != want {
			c.t.Errorf("%s: ping at node %d: got %v, want %d", what, i+1, response, want)
		}
	}
}

// describe returns a session without touching it, by querying it through another session.
func (c *protocolCluster) describe(i int, requester, token string) object {
	c.t.Helper()
	_, response := c.faircom(i, "describeSessions", requester, object{"authTokens": []string{token}})
	list, _ := response["result"].(object)["sessions"].([]any)
	if len(list) != 1 {
		c.t.Fatalf("described: %v", response)
	}
	return list[0].(object)
}

// Session lifetimes follow FairCom's documentation, with minutes for its seconds. No step comes closer to an expiry
// than the second of guarantee G4 plus a margin. fsm/timelines_test.go tests expiry to the millisecond.
func TestFairCom_Timelines(t *testing.T) {
	t.Parallel()
	c := startProtocolCluster(t, 3, nil)
	short, _ := c.create(0, "ann", object{"idleConnectionTimeoutSeconds": 120})
	kept, _ := c.create(1, "ann", object{"idleConnectionTimeoutSeconds": 120})
	ordinary, made := c.create(2, "ann", nil)
	never, eternal := c.create(0, "ann", object{"idleConnectionTimeoutSeconds": 0})
	if made["idleConnectionTimeoutSeconds"] != 3600.0 || eternal["idleConnectionTimeoutSeconds"] != 0.0 {
		t.Errorf(
			"got timeouts %v and %v, want 3600 and 0",
			made["idleConnectionTimeoutSeconds"],
			eternal["idleConnectionTimeoutSeconds"],
		)
	}
	for range 3 {
		c.advance(time.Minute)
		c.wantPing("once a minute", kept, 0)
	}
	c.wantPing("after 3 minutes of 2", short, 12031)
	c.advance(3 * time.Minute)
	c.wantPing("kept, then left", kept, 12031)

	c.advance(53 * time.Minute) // 59 after its creation
	c.wantPing("within the hour", ordinary, 0)
	c.advance(59 * time.Minute)
	requester, _ := c.create(1, "ann", nil)
	before := c.describe(2, requester, ordinary)["sessionLastAccessedTimestamp"].(string) // this is not a use
	if code, _ := c.faircom(0, "alterSession", ordinary, object{"description": "used"}); code != 0 {
		t.Errorf("within the hour of its last use: got %d", code)
	}
	if after := c.describe(2, requester, ordinary)["sessionLastAccessedTimestamp"].(string); after <= before {
		t.Errorf("last accessed %s, then %s: altering is a use", before, after)
	}
	c.advance(time.Hour + 5*time.Second)
	c.wantPing("an hour and some seconds unused", ordinary, 12031)
	c.advance(365 * 24 * time.Hour)
	c.wantPing("a year unused, of one that does not expire", never, 0)
	if code, response := c.faircom(1, "alterSession", never, object{"idleConnectionTimeoutSeconds": 60}); code != 0 ||
		response["result"].(object)["idleConnectionTimeoutSeconds"] != 60.0 {
		t.Errorf("altered: %v", response)
	}
	c.advance(65 * time.Second)
	c.wantPing("altered to a minute", never, 12031)
	for i := range c.nodes {
		if code, response := c.faircom(i, "deleteSession", never, nil); code != 0 {
			t.Errorf("delete what is gone: %v", response)
		}
	}
}

// Permanent sessions are rejected while disabled. When enabled, they survive a restart of all nodes and end only by
// deletion.
func TestFairCom_PermanentSessions(t *testing.T) {
	t.Parallel()
	c := startProtocolCluster(t, 3, nil)
	request := object{"username": "ann", "password": "ann-password", "permanentSession": true}
	if code, response := c.faircom(0, "createSession", "", request); code != 90403 {
		t.Errorf("while they are off: %v, want 90403", response)
	}
	c.policy(
		1,
		contract.PresetFairCom,
		session.PolicyChange{PermanentAllowed: ptr(true), LongerIdleAllowed: ptr(true), KeyFormat: ptr(session.KeyHex64)},
	)
	token, _ := c.create(2, "ann", object{"permanentSession": "true", "description": "robot"})
	if len(token) != 64 {
		t.Errorf("got a token of %d characters, want 64", len(token))
	}
	c.advance(365 * 24 * time.Hour)
	for i := range c.nodes {
		c.stop(i)
	}
	for i := range c.nodes {
		c.start(i)
	}
	for i := range c.nodes {
		c.awaitReady(i)
	}
	c.serve()
	c.wantPing("after a restart of all nodes", token, 0)
	for i := range c.nodes {
		if s := c.describe(i, token, token); s["permanentSession"] != true || s["idleConnectionTimeoutSeconds"] != -1.0 ||
			s["description"] != "robot" ||
			s["authToken"] != token {
			t.Errorf("node %d describes %v", i+1, s)
		}
	}
	if code, _ := c.faircom(1, "deleteSession", token, nil); code != 0 {
		t.Errorf("delete: %d", code)
	}
	c.wantPing("deleted", token, 12031)
}

// Of 200 concurrent logins on all nodes, exactly the limit succeeds, and each deletion frees one slot.
func TestFairCom_Limits(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		change     func(p *session.Policy)
		user, from func(n int) string
		want       int
	}{
		"of one user": {nil, func(int) string { return "ann" }, func(n int) string {
			return fmt.Sprintf("198.51.100.%d",
				n)
		}, 50},
		"of one address": {nil, func(n int) string { return []string{"ann", "bob", "cid", "dora", "eve"}[n%5] },
			func(int) string { return "198.51.100.7" }, 50},
		"in all": {func(p *session.Policy) { p.MaxSessions = min(p.MaxSessions, 30) },
			func(n int) string { return []string{"ann", "bob", "cid", "dora", "eve"}[n%5] },
			func(n int) string { return fmt.Sprintf("198.51.100.%d", n) }, 30},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := startProtocolCluster(t, 3, test.change)
			for _, user := range []string{"cid", "dora", "eve"} {
				u := session.NewUser{Name: user, Password: user + "-password", Policies: []string{contract.PresetFairCom}}
				if _, err := c.nodes[0].CreateUser(t.Context(), contract.Call{Operator: true}, u); err != nil {
					t.Fatal(err)
				}
			}
			const attempts = 200
			var mu sync.Mutex
			var tokens []string
			codes := map[int]int{}
			var wait sync.WaitGroup
			create := func(n int) {
				user := test.user(n)
				code, response := c.faircomFrom(
					test.from(n),
					n%3,
					"createSession",
					"",
					object{"username": user, "password": user + "-password"},
				)
				mu.Lock()
				defer mu.Unlock()
				codes[code]++
				if code == 0 {
					tokens = append(tokens, response["authToken"].(string))
				}
			}
			for n := range attempts {
				wait.Go(func() { create(n) })
			}
			wait.Wait()
			if len(tokens) != test.want || codes[90409] != attempts-test.want {
				t.Fatalf("got %d sessions and codes %v, want %d and the rest 90409", len(tokens), codes, test.want)
			}
			if code, _ := c.faircom(1, "deleteSession", tokens[0], nil); code != 0 {
				t.Fatalf("delete: %d", code)
			}
			create(attempts)
			create(attempts)
			if len(tokens) != test.want+1 || codes[90409] != attempts-test.want+1 {
				t.Errorf("after one deletion %d got in, codes %v; want one", len(tokens)-test.want, codes)
			}
		})
	}
}

// rpc calls one of NetX's methods at node i and returns its result, or the error's code.
func (c *protocolCluster) rpc(i int, method string, params ...any) any {
	c.t.Helper()
	status, response := c.send(
		i,
		"POST",
		netx.DefaultPath,
		session.Key{},
		"",
		object{"jsonrpc": "2.0", "id": "1", "method": method, "params": params, "dataContext": "json"},
	)
	if failed, is := response["error"].(object); is {
		return failed["code"]
	}
	if status != http.StatusOK {
		c.t.Errorf("%s: got %d %v", method, status, response)
	}
	return response["result"]
}

func (c *protocolCluster) authenticate(i int) string {
	c.t.Helper()
	key, _ := c.rpc(i, "authenticate", "ann", "ann-password").(string)
	if len(key) != 25 {
		c.t.Fatalf("got the key %q, want one of 25 characters", key)
	}
	return key
}

func (c *protocolCluster) wantRPC(what string, want any, method string, params ...any) {
	c.t.Helper()
	for i := range c.nodes {
		if got := c.rpc(i, method, params...); got != want {
			c.t.Errorf("%s: %s at node %d: got %v, want %v", what, method, i+1, got, want)
		}
	}
}

func tickle(value string) object { return object{"label": "TickleTime", "value": value} }

// prompts reports whether the user should be prompted to stay. It is not a use of the session.
func (c *protocolCluster) prompts(i int, key string) any {
	state, _ := c.rpc(i, "getSessionState", key).(object)
	return state["prompt"]
}

// Session lifetimes follow NetX's documentation, in minutes of the replicated clock.
func TestNetX_Timelines(t *testing.T) {
	t.Parallel()
	c := startProtocolCluster(t, 3, nil)
	unused, used, tickled := c.authenticate(0), c.authenticate(1), c.authenticate(2)
	for minute := 1; minute <= 87; minute++ {
		c.advance(time.Minute)
		switch minute {
		case 29, 58, 87:
			c.wantRPC(fmt.Sprintf("used at %d", minute), true, "validateSession", used)
		case 10, 20, 30, 40, 50, 60:
			c.wantRPC(
				fmt.Sprintf("tickled at %d", minute),
				true,
				"setUserPreference",
				tickled,
				tickle("Mon Nov 23 02:07:00 UTC 2026"),
			)
		}
		switch minute {
		case 29:
			if got := c.prompts(1, unused); got == nil {
				t.Error("without calls: dead at 29 minutes, want it alive")
			}
		case 30:
			c.advance(5 * time.Second) // the touch window, the second of guarantee G4, and a margin
			c.wantRPC("without calls, after 30 minutes", false, "validateSession", unused)
		case 59:
			if got := c.prompts(0, tickled); got != false {
				t.Errorf("tickled for 59 minutes: prompt %v, want false", got)
			}
		case 60:
			c.advance(5 * time.Second)
			for i := range c.nodes {
				if got := c.prompts(i, tickled); got != true {
					t.Errorf("tickled for an hour: node %d prompts %v, want true", i+1, got)
				}
			}
		case 61:
			c.advance(5 * time.Second)
			c.wantRPC("prompt ignored", false, "setUserPreference", tickled, tickle("later"))
			c.wantRPC("prompt ignored", false, "validateSession", tickled)
		}
	}
	c.advance(31 * time.Minute)
	c.wantRPC("used until 87 minutes", false, "validateSession", used)
	c.wantRPC("used until 87 minutes", -32001.0, "getUserPreference", used, "colour")
}

// During the prompt's minute, any call except setUserPreference keeps the session.
func TestNetX_InactivityPrompt(t *testing.T) {
	t.Parallel()
	c := startProtocolCluster(t, 3, nil)
	responded, preferring := c.authenticate(0), c.authenticate(1)
	for range 6 {
		c.advance(10 * time.Minute)
		c.wantRPC("tickled", true, "setUserPreference", responded, tickle("x"))
		c.wantRPC("tickled", true, "setUserPreference", preferring, tickle("x"))
	}
	c.advance(30 * time.Second)
	if got := c.rpc(2, "setUserPreference", preferring, object{"label": "colour", "value": "green"}); got != true {
		t.Errorf("a preference in the grace: got %v", got)
	}
	if got, _ := c.rpc(0, "getUserPreference", responded, "colour").(object); got["value"] != "green" {
		t.Errorf("a call in the grace: got %v, want the user's preference", got)
	}
	c.advance(36 * time.Second)
	c.wantRPC("a preference is not activity", false, "validateSession", preferring)
	c.wantRPC("after activity", true, "validateSession", responded)
}

// With sessionInactivityTimeout 0, a tickle every ten minutes keeps a session indefinitely. With sessionNoTickle,
// tickles have no effect.
func TestNetX_WithoutInactivityTimeout(t *testing.T) {
	t.Parallel()
	c := startProtocolCluster(t, 3, nil)
	c.policy(
		0,
		contract.PresetNetX,
		session.PolicyChange{
			IdleTimeout:      ptr(30 * time.Minute),
			AbsoluteLifetime: ptr(time.Duration(0)),
			TouchWindow:      ptr(time.Second),
			KeyFormat:        ptr(session.KeyAlnum25),
		},
	)
	key := c.authenticate(0)
	for n := range testutil.Count(30, 300) {
		c.advance(10 * time.Minute)
		if got := c.rpc(n%3, "setUserPreference", key, tickle("x")); got != true {
			t.Fatalf("after %d minutes: got %v", 10*(n+1), got)
		}
	}
	c.policy(
		1,
		contract.PresetNetX,
		session.PolicyChange{
			IdleTimeout:      ptr(30 * time.Minute),
			AbsoluteLifetime: ptr(time.Duration(0)),
			TouchWindow:      ptr(time.Second),
			NoTickle:         ptr(true),
			KeyFormat:        ptr(session.KeyAlnum25),
		},
	)
	for range 2 {
		c.advance(14 * time.Minute)
		c.wantRPC("accepted", true, "setUserPreference", key, tickle("x"))
	}
	c.advance(3 * time.Minute)
	c.wantRPC("only tickled, and tickles move nothing", false, "validateSession", key)
}

// REST lists and revokes the sessions that any protocol creates.
func TestProtocols_ShareSessions(t *testing.T) {
	t.Parallel()
	c := startProtocolCluster(t, 3, nil)
	admin, err := c.nodes[0].Login(t.Context(), from("192.0.2.1"), session.Login{User: "admin", Password: adminPassword})
	if err != nil {
		t.Fatal(err)
	}
	token, made := c.create(1, "ann", object{"description": "seen?"})
	key := c.authenticate(2)
	_, list := c.send(0, "GET", "/v1/sessions?user=ann", admin.Key, "", nil)
	ids := map[string]string{}
	for _, item := range list["items"].([]any) {
		s := item.(object)
		ids[s["policy"].(string)] = s["id"].(string)
	}
	if len(ids) != 2 || ids["faircom"] != made["sessionId"] || ids["netx"] == "" {
		t.Fatalf("listed: %v, want one of each protocol, and FairCom's as %v", ids, made["sessionId"])
	}
	// REST accepts the same keys only if a service or admin presents them, and hides the protocol's reserved attributes.
	own, err := session.ParseKey(token)
	if err != nil {
		t.Fatal(err)
	}
	if status, s := c.send(2, "GET", "/v1/session", own, "", nil); status != 401 {
		t.Errorf("GET /v1/session with FairCom's token: %d %v, want 401", status, s)
	}
	r, w := httptest.NewRequest("GET", "/v1/session", nil), httptest.NewRecorder()
	r.Header.Set("Authorization", "Bearer "+admin.Key.Reveal())
	r.Header.Set("Hydrastore-Session", token)
	c.apis[2].Handler(false).ServeHTTP(w, r)
	var s object
	if err := json.Unmarshal(w.Body.Bytes(), &s); err != nil || w.Code != 200 || s["user"] != "ann" ||
		len(s["attributes"].(object)) != 0 || strings.Contains(w.Body.String(), "seen?") {
		t.Errorf("GET /v1/session that presents FairCom's token: %d %s", w.Code, w.Body)
	}
	for _, id := range ids {
		if status, response := c.send(1, "DELETE", "/v1/sessions/"+id, admin.Key, "", nil); status != 204 {
			t.Errorf("revoke: %d %v", status, response)
		}
	}
	c.wantPing("revoked by REST", token, 12031)
	c.wantRPC("revoked by REST", false, "validateSession", key)
	for _, params := range [][]any{{"ann", "wrong"}, {"eve", "wrong"}, {"ann", ""}} {
		c.wantRPC("a wrong login", "-1", "authenticate", params...)
	}
	if got := c.rpc(0, "authenticate", "ann", "ann-password"); got == "-1" {
		t.Error("the right password after wrong ones: -1")
	}
}

// A bound key is rejected at another address, but a logout from there still revokes the session.
func TestProtocols_LogoutFromOtherAddress(t *testing.T) {
	t.Parallel()
	c := startProtocolCluster(t, 1, func(p *session.Policy) { p.BindAddress = session.BindStrict })
	const elsewhere = "192.0.2.9"
	token, _ := c.create(0, "ann", nil)
	if code, response := c.faircomFrom(elsewhere, 0, "pingSession", token, nil); code != 12031 {
		t.Fatalf("a ping from elsewhere: got %v", response)
	}
	c.wantPing("after that", token, 0)
	if code, response := c.faircomFrom(elsewhere, 0, "deleteSession", token, nil); code != 0 {
		t.Errorf("deleteSession from elsewhere: got %v", response)
	}
	c.wantPing("deleted from elsewhere", token, 12031)

	key := c.authenticate(0)
	request := object{"jsonrpc": "2.0", "id": "1", "method": "closeSession", "params": []any{key}}
	if _, response := c.send(0, "POST", netx.DefaultPath, session.Key{}, elsewhere, request); response["result"] != true {
		t.Errorf("closeSession from elsewhere: got %v", response)
	}
	c.wantRPC("closed from elsewhere", false, "validateSession", key)
}
