package cli_test

import (
	"bytes"
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/api"
	"github.com/hydrastore/hydrastore/cmd/internal/cli"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

// password is the password of every user.
const password = "correct-horse"

// terminal simulates a user's shell, with a home directory, an environment and a cluster.
type terminal struct {
	t       *testing.T
	node    *nodetest.Server
	environ []string
	stdin   string
	login   string // path of the saved login

	mu       sync.Mutex
	requests []string
}

// newTerminal connects to a new cluster. Its users are the admin ada and bob, who may use the policies default, web,
// app and flowtraq, and eve, who may use only default.
func newTerminal(t *testing.T) *terminal {
	t.Helper()
	node := newNode(t, nodetest.Options{})
	return newTerminalFor(t, node, node)
}

// failingPeer returns a second member for nodetest.Options. It never confirms a seal key, so nothing can be sealed.
func failingPeer() []session.Member {
	return []session.Member{
		{ID: "b2", Name: "two", Role: "follower", State: "suspect", LastContact: 20 * time.Millisecond},
	}
}

func newNode(t *testing.T, o nodetest.Options) *nodetest.Server {
	t.Helper()
	web, app := contract.DefaultPolicy(), contract.DefaultPolicy()
	web.Name = "web"
	app.Name = "app"
	app.PermanentAllowed = true
	flowTraq, _ := contract.Preset(contract.PresetFlowTraq)
	o.Policies = []session.Policy{web, app, flowTraq}
	node := nodetest.New(t, o)
	all := []string{session.DefaultPolicyName, web.Name, app.Name, flowTraq.Name}
	for _, user := range []session.NewUser{
		{Name: "ada", Password: password, Policies: all, Roles: []session.Role{session.RoleAdmin}},
		{Name: "bob", Password: password, Policies: all},
		{Name: "eve", Password: password, Policies: all[:1]},
	} {
		_, err := node.CreateUser(t.Context(), operator, user)
		check(t, err)
	}
	return node
}

// newTerminalFor connects to service, which is node or a wrapper that injects a fault.
func newTerminalFor(t *testing.T, node *nodetest.Server, service nodetest.Service) *terminal {
	t.Helper()
	x := &terminal{t: t, node: node, login: filepath.Join(t.TempDir(), "config", "login.json")}
	public := httptest.NewServer(x.recordRequests(newAPI(t, service).Handler(false)))
	t.Cleanup(public.Close)
	x.environ = []string{"HYDRASTORE_ADDRESS=" + public.Listener.Addr().String(), "HYDRASTORE_LOGIN_FILE=" + x.login}
	return x
}

func newAPI(t *testing.T, service nodetest.Service) *api.Server {
	t.Helper()
	config := api.DefaultConfig()
	config.RedisPort = 8703
	config.DrainDelay = 0
	config.Logger = slog.New(slog.DiscardHandler)
	server, err := api.New(config, service)
	check(t, err)
	return server
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// recordRequests records the requests for writes and for lists of sessions.
func (x *terminal) recordRequests(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet || r.URL.Path == "/v1/sessions" {
			body, _ := io.ReadAll(r.Body) // the handler rejects a truncated body
			r.Body = io.NopCloser(bytes.NewReader(body))
			x.mu.Lock()
			x.requests = append(x.requests, strings.TrimSpace(r.Method+" "+r.URL.RequestURI()+" "+string(body)))
			x.mu.Unlock()
		}
		next.ServeHTTP(w, r)
	})
}

// takeRequests returns the requests that were recorded since the last call, as "METHOD URI BODY; …".
func (x *terminal) takeRequests() string {
	x.mu.Lock()
	defer x.mu.Unlock()
	requests := strings.Join(x.requests, "; ")
	x.requests = nil
	return requests
}

func (x *terminal) wantRequests(want string) {
	x.t.Helper()
	if got := x.takeRequests(); got != want {
		x.t.Errorf("requests:\ngot  %s\nwant %s", got, want)
	}
}

func (x *terminal) wantSessions(want int) {
	x.t.Helper()
	if got := x.node.SessionCount(); got != want {
		x.t.Errorf("the cluster has %d sessions, want %d", got, want)
	}
}

// logIn saves a login of ada, and forgets the requests so far.
func (x *terminal) logIn() {
	x.t.Helper()
	x.must("login ada --password " + password)
	x.takeRequests()
}

// savedKey returns the key of the saved login.
func (x *terminal) savedKey() session.Key {
	x.t.Helper()
	text, err := os.ReadFile(x.login)
	check(x.t, err)
	var saved struct{ Key string }
	check(x.t, json.Unmarshal(text, &saved))
	key, err := session.ParseKey(saved.Key)
	check(x.t, err)
	return key
}

// addSession logs a user in from 192.0.2.7, and returns the session's ID.
func (x *terminal) addSession(user string) string {
	x.t.Helper()
	// The user agent has a control character that reverses the text after it.
	browser := contract.Call{Address: netip.MustParseAddr("192.0.2.7"), UserAgent: "curl\u202e"}
	issued, err := x.node.Login(x.t.Context(), browser, session.Login{User: user, Password: password})
	check(x.t, err)
	return issued.ID.String()
}

// deleteFlowTraqPolicy disables the keys of -us.
func (x *terminal) deleteFlowTraqPolicy() {
	x.t.Helper()
	for _, user := range []string{"ada", "bob"} {
		_, err := x.node.UpdateUser(x.t.Context(), operator, user, session.UserChange{Policies: &[]string{"default"}})
		check(x.t, err)
	}
	_, err := x.node.DeletePolicy(x.t.Context(), operator, contract.PresetFlowTraq)
	check(x.t, err)
}

// addShop creates the application shop, with two sessions and seven plain keys, and returns its key.
func (x *terminal) addShop() session.Key {
	x.t.Helper()
	shop, err := x.node.CreateApplication(x.t.Context(), operator, session.Application{
		Name: "shop", SessionPatterns: []string{"sess:{id}"}, Framework: "express", MaxMemoryBytes: 64 << 20,
		Eviction: session.EvictNothing, ScriptsDisabled: true,
	})
	check(x.t, err)
	nodetest.SaveSession(x.t, x.node, shop.Key, "1", "42")
	nodetest.SaveSession(x.t, x.node, shop.Key, "2", "")
	_, err = nodetest.Exec(x.node, shop.Key, "mset", strings.Fields("a 1 b 2 c 3 d 4 e 5 f 6 g 7")...)
	check(x.t, err)
	return shop.Key
}

// run runs one command line, split at spaces.
func (x *terminal) run(line string) (stdout, stderr string, code int) {
	x.t.Helper()
	return x.runArgs(strings.Fields(line))
}

func (x *terminal) runArgs(args []string) (stdout, stderr string, code int) {
	x.t.Helper()
	var out, errs strings.Builder
	program := cli.Program{
		Args: args, Environ: x.environ, Stdin: strings.NewReader(x.stdin), Stdout: &out, Stderr: &errs, Version: "v1.2.3",
	}
	code = program.Run(x.t.Context())
	return out.String(), errs.String(), code
}

// must runs a command line that must succeed.
func (x *terminal) must(line string) string {
	x.t.Helper()
	stdout, stderr, code := x.run(line)
	if code != cli.ExitOK {
		x.t.Fatalf("%s: got exit code %d, want 0\n%s", line, code, stderr)
	}
	return stdout
}
