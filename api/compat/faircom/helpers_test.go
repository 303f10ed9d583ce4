package faircom_test

import (
	"bytes"
	"encoding/json"
	"io"
	"log/slog"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/api"
	"github.com/hydrastore/hydrastore/api/compat/faircom"
	"github.com/hydrastore/hydrastore/api/protocol"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

const password = "correct horse battery staple"

// fixture is an API with the FairCom protocol, backed by an in-memory service.
type fixture struct {
	t       *testing.T
	service *nodetest.Server
	server  *api.Server
	log     *logBuffer
	root    session.Key // an admin's, under the policy "default"
}

func newFixture(t *testing.T) *fixture {
	t.Helper()
	preset, _ := contract.Preset(contract.PresetFairCom)
	preset.PermanentAllowed = true
	h := &fixture{t: t, service: nodetest.New(t, nodetest.Options{Policies: []session.Policy{preset}}), log: &logBuffer{}}
	h.root = h.service.AddUser(t, "root", password, session.RoleAdmin)
	h.service.AddUser(t, "ada", password, session.RoleUser)
	h.service.AddUser(t, "bob", password, session.RoleUser)
	c := faircom.DefaultConfig()
	c.Host = faircom.HostInfo{
		Name:           "node1",
		UUID:           "d1430a57-5c8e-44db-adf6-2dbb17ae3e06",
		Addresses:      []string{"10.0.0.5"},
		ServerNamePort: "prod",
	}
	config := api.DefaultConfig()
	config.Logger = slog.New(slog.NewJSONHandler(h.log, &slog.HandlerOptions{Level: slog.LevelDebug}))
	config.MaxBodyBytes = 16 << 10
	config.Protocols = []protocol.Protocol{faircom.New(c, h.service)}
	var err error
	if h.server, err = api.New(config, h.service); err != nil {
		t.Fatal(err)
	}
	return h
}

// post sends a raw body and returns the response status and body.
func (h *fixture) post(body string) (int, string) {
	h.t.Helper()
	w := httptest.NewRecorder()
	h.server.Handler(false).ServeHTTP(w, httptest.NewRequest("POST", "/api", strings.NewReader(body)))
	if got := w.Header().Get("Content-Type"); got != "application/json" {
		h.t.Errorf("got Content-Type %q", got)
	}
	return w.Code, w.Body.String()
}

type fields = map[string]any

// send sends an action and returns the response. An empty token is omitted.
func (h *fixture) send(action, token string, params fields) fields {
	h.t.Helper()
	request := fields{"api": "admin", "action": action}
	if token != "" {
		request["authToken"] = token
	}
	if params != nil {
		request["params"] = params
	}
	body, err := json.Marshal(request)
	if err != nil {
		h.t.Fatal(err)
	}
	_, text := h.post(string(body))
	return decode(h.t, text)
}

func decode(t *testing.T, text string) fields {
	t.Helper()
	var resp fields
	if err := json.Unmarshal([]byte(text), &resp); err != nil {
		t.Fatalf("%v: %s", err, text)
	}
	return resp
}

// create logs in and returns the token and the session description.
func (h *fixture) create(user string, params fields) (string, fields) {
	h.t.Helper()
	all := fields{"username": user, "password": password}
	for name, value := range params {
		all[name] = value
	}
	resp := h.send("createSession", "", all)
	wantCode(h.t, resp, 0)
	result := resp["result"].(fields)
	token, _ := resp["authToken"].(string)
	if token == "" || result["authToken"] != token {
		h.t.Fatalf("got token %q and in the result %v", token, result["authToken"])
	}
	return token, result
}

func wantCode(t *testing.T, resp fields, code float64) {
	t.Helper()
	if resp["errorCode"] != code {
		t.Fatalf("got %v, want code %v", resp, code)
	}
	message, has := resp["errorMessage"].(string)
	if !has || (message == "") != (code == 0) {
		t.Errorf("got the message %q with code %v", message, code)
	}
	if _, has := resp["result"]; has != (code == 0) {
		t.Errorf("got %v: a result belongs to successes", resp)
	}
}

// logBuffer collects log lines of several goroutines.
type logBuffer struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (b *logBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

func (b *logBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.String()
}

var _ io.Writer = (*logBuffer)(nil)

func startOf(at time.Time) string { return at.Format("2006-01-02T15:04:05") }
