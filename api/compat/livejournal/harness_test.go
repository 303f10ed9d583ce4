package livejournal_test

import (
	"context"
	"crypto/md5"
	"encoding/hex"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/api"
	"github.com/hydrastore/hydrastore/api/compat/livejournal"
	"github.com/hydrastore/hydrastore/api/protocol"
	"github.com/hydrastore/hydrastore/internal/auth"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

const (
	waitTimeout = time.Minute // limits every wait
	password    = "test-password"
)

var (
	operator = contract.Call{Operator: true}
	cheap    = auth.Argon2Params{MemoryKiB: 64, Iterations: 1, Parallelism: 1}
)

// clock is a test clock that runs until stopped and can be advanced. The single node's time is the cluster time.
type clock struct {
	mu      sync.Mutex
	start   time.Time
	more    time.Duration
	stopped bool
}

func (c *clock) Wall() time.Time { return c.start.Add(c.Monotonic()) }

func (c *clock) Monotonic() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.stopped {
		c.more += time.Microsecond // keeps events ordered
		return c.more
	}
	return time.Since(c.start) + c.more
}

// stop freezes the clock except for advance, for tests that run close to a deadline.
func (c *clock) stop() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.stopped {
		c.more, c.stopped = c.more+time.Since(c.start), true
	}
}

func (c *clock) advance(h time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.more += h
}

// fixture is a single-node cluster that serves the protocol, with the user test.
type fixture struct {
	t       *testing.T
	node    *node.Node
	clock   *clock
	handler http.Handler
}

func newFixture(t *testing.T, setups ...func(*node.Config)) *fixture {
	t.Helper()
	peer := testutil.ReserveAddress(t)
	s := &fixture{t: t, clock: &clock{start: time.Now()}}
	c := node.DefaultConfig()
	c.Cluster.Dir, c.Cluster.Name, c.Cluster.PeerListen, c.Cluster.GossipListen = t.TempDir(), "n1", peer, "127.0.0.1:0"
	c.Cluster.Join, c.Cluster.BootstrapExpect = []string{peer}, 1
	c.Hashing = auth.HasherConfig{Params: cheap}
	c.RequestTimeout = waitTimeout // unless a test overrides it
	c.Clock, c.Logger = s.clock, slog.New(slog.DiscardHandler)
	c.Sealing = auth.SealingConfig{Password: "a test passphrase", Params: cheap}
	c.Fatal = func(err error) { t.Errorf("the node failed: %v", err) }
	for _, name := range []string{contract.PresetLiveJournalShort, contract.PresetLiveJournalLong} {
		p, _ := contract.Preset(name)
		c.Policies = append(c.Policies, p)
	}
	for _, setup := range setups {
		setup(&c)
	}
	var err error
	if s.node, err = node.New(c); err != nil {
		t.Fatal(err)
	}
	if err := s.node.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.node.Shutdown(context.Background()); err != nil {
			t.Logf("stop: %v", err)
		}
	})
	testutil.Eventually(s.t, "the node to be ready", func() error { return s.node.Ready(false) })
	s.serve(s.node)
	testutil.Eventually(s.t, "the user test", func() error {
		_, err := s.node.CreateUser(t.Context(), operator, session.NewUser{
			Name: "test", Password: password, MD5Login: c.Sealing.Password != "", Policies: []string{"default",
				contract.PresetLiveJournalShort, contract.PresetLiveJournalLong},
		})
		return err
	})
	return s
}

// serve mounts the protocol on a service.
func (s *fixture) serve(service nodetest.Service) {
	s.t.Helper()
	p := livejournal.New(livejournal.DefaultConfig(), service)
	config := api.DefaultConfig()
	config.Protocols, config.Logger = []protocol.Protocol{p}, slog.New(slog.DiscardHandler)
	server, err := api.New(config, service)
	if err != nil {
		s.t.Fatal(err)
	}
	s.handler = server.Handler(false)
}

// send sends one request from an address.
func (s *fixture) send(method, path, contentType, body string, headers ...string) (*http.Response, string) {
	s.t.Helper()
	r := httptest.NewRequest(method, path, strings.NewReader(body))
	r.RemoteAddr = "192.0.2.1:5000"
	if contentType != "" {
		r.Header.Set("Content-Type", contentType)
	}
	for i := 0; i < len(headers); i += 2 {
		if headers[i] == "from" {
			r.RemoteAddr = headers[i+1] + ":5000"
		} else {
			r.Header.Add(headers[i], headers[i+1])
		}
	}
	w := httptest.NewRecorder()
	s.handler.ServeHTTP(w, r)
	resp, err := io.ReadAll(w.Result().Body)
	if err != nil {
		s.t.Fatal(err)
	}
	return w.Result(), string(resp)
}

// flat sends a flat request and returns the response pairs.
func (s *fixture) flat(form string, headers ...string) map[string]string {
	s.t.Helper()
	response, text := s.send("POST", livejournal.FlatPath, "application/x-www-form-urlencoded", form, headers...)
	if response.StatusCode != 200 || response.Header.Get("Content-Type") != "text/plain" {
		s.t.Fatalf("%s: %d %s %q", form, response.StatusCode, response.Header.Get("Content-Type"), text)
	}
	return pairs(s.t, text)
}

func pairs(t *testing.T, text string) map[string]string {
	t.Helper()
	lines := strings.Split(text, "\n")
	if len(lines)%2 != 1 || lines[len(lines)-1] != "" {
		t.Fatalf("the response is not lines of pairs: %q", text)
	}
	out := map[string]string{}
	for i := 0; i+1 < len(lines); i += 2 {
		out[lines[i]] = lines[i+1]
	}
	return out
}

func (s *fixture) wantFail(want string, form string, headers ...string) {
	s.t.Helper()
	if got := s.flat(form, headers...); got["success"] != "FAIL" || got["errmsg"] != want || len(got) != 2 {
		s.t.Errorf("%s: got %v, want FAIL and %q", form, got, want)
	}
}

func (s *fixture) wantOK(form string, headers ...string) map[string]string {
	s.t.Helper()
	got := s.flat(form, headers...)
	if got["success"] != "OK" || got["errmsg"] != "" {
		s.t.Fatalf("%s: got %v", form, got)
	}
	return got
}

// form URL-encodes name and value pairs.
func form(pairs ...string) string {
	v := url.Values{}
	for i := 0; i < len(pairs); i += 2 {
		v.Set(pairs[i], pairs[i+1])
	}
	return v.Encode()
}

func hexMD5(text string) string {
	sum := md5.Sum([]byte(text))
	return hex.EncodeToString(sum[:])
}

// byChallenge returns the arguments for a login with a fresh challenge.
func (s *fixture) byChallenge(password string) []string {
	s.t.Helper()
	challenge := s.wantOK("mode=getchallenge")["challenge"]
	return []string{
		"auth_method",
		"challenge",
		"auth_challenge",
		challenge,
		"auth_response",
		hexMD5(challenge + hexMD5(password)),
	}
}

// generate creates a session and returns its cookie.
func (s *fixture) generate(more ...string) string {
	s.t.Helper()
	return s.wantOK(form(append([]string{"mode", "sessiongenerate", "user", "test", "password", password},
		more...)...))["ljsession"]
}

// withCookie returns the headers for cookie authentication.
func withCookie(key string) []string {
	return []string{"X-LJ-Auth", "cookie", "Cookie", "ljsession=" + key}
}

const byCookie = "mode=login&user=test&auth_method=cookie"

// peek reads a session without touching it.
func (s *fixture) peek(number uint64) (session.Session, error) {
	list, err := s.node.ListSessions(s.t.Context(), operator, session.Filter{User: "test"}, session.PageRequest{})
	if err != nil {
		return session.Session{}, err
	}
	for _, one := range list.Items {
		if one.Number == number {
			return one, nil
		}
	}
	return session.Session{}, errors.New("there is no such session")
}
