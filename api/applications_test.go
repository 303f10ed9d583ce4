package api_test

import (
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/api"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

type applicationResponse struct {
	Name      string   `json:"name"`
	Patterns  []string `json:"session_patterns"`
	Policy    string   `json:"policy"`
	UserField string   `json:"user_field"`
	Realm     string   `json:"realm"`
	Sessions  int      `json:"sessions"`
	Key       string   `json:"key"`
	Address   *string  `json:"address"`
}

func (a applicationResponse) settings() string {
	return fmt.Sprint(a.Name, a.Patterns, a.Policy, a.UserField, a.Realm)
}

func TestApplications(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	send := func(method, target, body string) request {
		return request{method: method, target: "/v1/applications" + target, body: body, key: h.admin}
	}
	r := h.do(send("POST", "", `{"name":"Store","session_patterns":["s:{id}"],"user_field":"user.id"}`))
	made := read[applicationResponse](t, r, 201)
	if r.Header.Get("Location") != "/v1/applications/store" || made.settings() != "store[s:{id}]applicationuser.id" ||
		keyOf(t, made.Key).IsZero() || made.Address != nil {
		t.Errorf("made %s at %s", made.settings(), r.Header.Get("Location"))
	}
	wantProblem(t, h.do(send("POST", "", `{"name":"store"}`)), 409, session.CodeExists)
	wantProblem(t, h.do(send("POST", "", `{"name":"a/b"}`)), 400, session.CodeInvalid)
	wantProblem(t, h.do(send("POST", "", `{}`)), 400, session.CodeInvalid)

	changed := read[applicationResponse](t, h.do(send("PATCH", "/STORE", `{"realm":"customers","session_patterns":[]}`)), 200)
	if got := changed.settings(); got != "store[]applicationuser.idcustomers" {
		t.Errorf("changed: %s", got)
	}
	if got := read[applicationResponse](t, h.do(send("GET", "/store", "")), 200); got.settings() != changed.settings() {
		t.Errorf("got %s", got.settings())
	}
	all := read[page[applicationResponse]](t, h.do(send("GET", "", "")), 200)
	if len(all.Items) != 1 || all.Items[0].settings() != changed.settings() {
		t.Errorf("listed %+v", all.Items)
	}
	another := read[applicationResponse](t, h.do(send("POST", "/store/keys", "")), 201)
	if another.Key == made.Key || another.settings() != changed.settings() {
		t.Errorf("another key: %s", another.settings())
	}

	// The application's sessions can be listed and revoked.
	nodetest.SaveSession(t, h.service, keyOf(t, another.Key), "a", "4/2")
	nodetest.SaveSession(t, h.service, keyOf(t, another.Key), "b", "")
	type kept struct {
		User, Application string
		Anonymous         bool
	}
	list := func(target string) string {
		items := read[page[kept]](t, h.do(request{method: "GET", target: target, key: h.admin}), 200).Items
		return fmt.Sprint(items)
	}
	for target, want := range map[string]string{
		"/v1/sessions?user=customers%2F4%2F2":                   "[{customers/4/2 store false}]",
		"/v1/users/customers%2F4%2F2/sessions":                  "[{customers/4/2 store false}]",
		"/v1/sessions?user=store%2F":                            "[{ store true}]",
		"/v1/sessions?application=STORE&user=customers%2F4%2F2": "[{customers/4/2 store false}]",
		"/v1/sessions?application=forum":                        "[]",
	} {
		if got := list(target); got != want {
			t.Errorf("%s: got %s, want %s", target, got, want)
		}
	}
	end := request{method: "DELETE", target: "/v1/users/customers%2F4%2F2/sessions", key: h.admin}
	if got := read[struct{ Revoked int }](t, h.do(end), 200); got.Revoked != 1 {
		t.Errorf("revoked %d sessions of an application user", got.Revoked)
	}
	if got := read[struct{ Revoked int }](t, h.do(send("DELETE", "/store", "")), 200); got.Revoked != 1 {
		t.Errorf("ended %d sessions with the application", got.Revoked)
	}
	wantProblem(t, h.do(send("GET", "/store", "")), 404, session.CodeNotFound)
}

// The address combines the request's host with this node's port and TLS setting.
func TestApplications_RedisAddress(t *testing.T) {
	t.Parallel()
	for _, secure := range []bool{false, true} {
		h := newFixture(t, func(c *api.Config) { c.RedisPort, c.RedisTLS = 8703, secure })
		r := h.do(request{method: "POST", target: "/v1/applications", body: `{"name":"my shop"}`, key: h.admin})
		made := read[applicationResponse](t, r, 201)
		address, err := url.Parse(*made.Address)
		if err != nil {
			t.Fatal(err)
		}
		key, _ := address.User.Password()
		if address.User.Username() != "my shop" || key != made.Key || address.Port() != "8703" ||
			address.Hostname() != "example.com" || strings.HasPrefix(address.Scheme, "rediss") != secure {
			t.Errorf("got %s", address.Redacted())
		}
	}
}

func TestApplications_ValidateAndKeepQuotaSettings(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	h.do(request{method: "POST", target: "/v1/applications", key: h.admin,
		body: `{"name":"store","max_memory_bytes":5368709120,"eviction":"noeviction","scripts":false}`})
	patch := func(body string) request {
		return request{method: "PATCH", target: "/v1/applications/store", body: body, key: h.admin}
	}
	for _, body := range []string{
		`{"max_memory_bytes":-1}`, `{"max_memory_bytes":1.5}`, `{"eviction":"lru"}`, `{"session_patterns":["no-id"]}`,
	} {
		wantProblem(t, h.do(patch(body)), 400, session.CodeInvalid)
	}
	got := read[struct {
		Eviction string
		Scripts  bool
		Usage    struct {
			Quota int64 `json:"quota_bytes"`
		}
	}](t, h.do(patch(`{"realm":"customers"}`)), 200)
	if got.Eviction != "noeviction" || got.Scripts || got.Usage.Quota != 5<<30 {
		t.Errorf("got %+v, want the settings of the creation", got)
	}
}
