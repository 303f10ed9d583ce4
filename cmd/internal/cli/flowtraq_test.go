package cli_test

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/api"
	"github.com/hydrastore/hydrastore/cmd/internal/cli"
	"github.com/hydrastore/hydrastore/internal/auth"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node"
	"github.com/hydrastore/hydrastore/session"
)

// skippingClock follows the system clock until it is stopped, and lets tests skip ahead.
type skippingClock struct {
	node.Clock
	start time.Time

	mu      sync.Mutex
	skipped time.Duration
	stopped bool
}

func (c *skippingClock) Wall() time.Time { return c.start.Add(c.Monotonic()) }

func (c *skippingClock) Monotonic() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.stopped {
		c.skipped += time.Microsecond // keeps timestamps ordered
		return c.skipped
	}
	return c.Clock.Monotonic() + c.skipped
}

func (c *skippingClock) skip(d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.skipped += d
}

// stop freezes the clock, so that only skip advances it.
func (c *skippingClock) stop() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.skipped, c.stopped = c.skipped+c.Clock.Monotonic(), true
}

const otherClientIP = "203.0.113.9"

// startFlowTraq runs a real node whose flowtraq policy has the idle timeout maxAge; 0 omits the policy. Requests to the
// address away appear to come from otherClientIP.
func startFlowTraq(t *testing.T, maxAge time.Duration) (x *terminal, clock *skippingClock, away string) {
	t.Helper()
	clock = &skippingClock{Clock: node.SystemClock(), start: time.Now()}
	config := node.DefaultConfig()
	address := testutil.ReserveAddress(t)
	config.Cluster.Dir = t.TempDir()
	config.Cluster.Name = "one"
	config.Cluster.PeerListen = address
	config.Cluster.GossipListen = "127.0.0.1:0"
	config.Cluster.Join, config.Cluster.BootstrapExpect = []string{address}, 1
	config.AdminPassword, config.Clock = password+"-admin", clock
	config.Hashing = auth.HasherConfig{Params: auth.Argon2Params{MemoryKiB: 64, Iterations: 1, Parallelism: 1}}
	config.Logger = slog.New(slog.DiscardHandler)
	config.Fatal = func(err error) { t.Error(err) }
	if maxAge > 0 {
		policy, _ := contract.Preset(contract.PresetFlowTraq)
		policy.IdleTimeout = maxAge
		config.Policies = append(config.Policies, policy)
	}
	n, err := node.New(config)
	if err != nil {
		t.Fatal(err)
	}
	if err := n.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		_ = n.Shutdown(ctx)
	})
	await(t, "the node is ready", func() error { return n.Ready(false) })
	if _, err := n.CreateUser(t.Context(), contract.Call{Operator: true}, session.NewUser{
		Name: "ada", Password: password, Policies: []string{"default", "flowtraq"}[:1+min(1, int(maxAge))],
	}); err != nil {
		t.Fatal(err)
	}
	settings := api.DefaultConfig()
	settings.Logger, settings.TrustedProxies = slog.New(slog.DiscardHandler),
		[]netip.Prefix{
			netip.MustParsePrefix("127.0.0.0/8"),
		}
	server, err := api.New(settings, n)
	if err != nil {
		t.Fatal(err)
	}
	httpServer := httptest.NewServer(server.Handler(false))
	t.Cleanup(httpServer.Close)
	other := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.Header.Set("X-Forwarded-For", otherClientIP)
		server.Handler(false).ServeHTTP(w, r)
	}))
	t.Cleanup(other.Close)
	x = &terminal{t: t, login: t.TempDir() + "/login.json"}
	x.environ = []string{
		"HYDRASTORE_ADDRESS=" + strings.TrimPrefix(httpServer.URL, "http://"),
		"HYDRASTORE_LOGIN_FILE=" + x.login,
	}
	return x, clock, strings.TrimPrefix(other.URL, "http://")
}

// await retries for up to a minute until try returns nil.
func await(t *testing.T, what string, try func() error) {
	t.Helper()
	deadline := time.Now().Add(time.Minute)
	for pause := time.Millisecond; ; pause = min(2*pause, 50*time.Millisecond) {
		err := try()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("waited a minute for this: %s: %v", what, err)
		}
		time.Sleep(pause)
	}
}

// Keys with a 120-second timeout are checked through the commands that scripts use. The fsm package tests the exact
// second on the replicated clock.
func TestFlowTraq_KeyExpiry(t *testing.T) {
	t.Parallel()
	x, clock, away := startFlowTraq(t, 120*time.Second)
	clock.stop()
	x.stdin = password
	issue := func() string { t.Helper(); return issuedKey(t, x, "whoami -un ada --password-file - -us") }
	type use struct {
		after time.Duration // since the previous step
		from  string        // "" = the login's address
		code  int
	}
	for name, uses := range map[string][]use{
		"each use resets the timer": {{after: 115 * time.Second}, {after: 115 * time.Second},
			{after: 126 * time.Second, code: cli.ExitUnauthenticated}},
		"never used": {{after: 126 * time.Second, code: cli.ExitUnauthenticated}},
		"elsewhere it is unknown": {{after: 10 * time.Second, from: away, code: cli.ExitUnauthenticated},
			{after: 105 * time.Second}},
		"a use elsewhere extends nothing": {{after: 60 * time.Second, from: away, code: cli.ExitUnauthenticated},
			{after: 66 * time.Second, code: cli.ExitUnauthenticated}},
	} {
		key := issue()
		for i, u := range uses {
			clock.skip(u.after)
			line := "session list --of-user ada -us " + key
			if u.from != "" {
				line += " --address " + u.from
			}
			want := u.code
			if stdout, stderr, code := x.run(line); code != want ||
				(code == cli.ExitOK) != strings.Contains(stdout, "flowtraq") {
				t.Errorf("%s, use %d: exit code %d, want %d: %s%s", name, i+1, code, want, stdout, stderr)
			}
		}
	}
}

// Without maxsessionkeyage no user gets a key, and only authenticated users learn why.
func TestFlowTraq_KeysDisabledByDefault(t *testing.T) {
	t.Parallel()
	x, _, _ := startFlowTraq(t, 0)
	for line, want := range map[string]int{
		"whoami -un ada -up " + password + " -us":         cli.ExitFailure,
		"whoami -un admin -up " + password + "-admin -us": cli.ExitFailure,
		"whoami -un ada -up wrong -us":                    cli.ExitUnauthenticated,
	} {
		stdout, stderr, code := x.run(line)
		if explained := strings.Contains(stderr, "session keys are disabled"); code != want || stdout != "" ||
			explained != (want == cli.ExitFailure) {
			t.Errorf("%s: exit code %d, want %d: %s%s", line, code, want, stdout, stderr)
		}
	}
}

// A user without the policy gets no key, and the error says what an admin must do.
func TestFlowTraq_KeyRequiresPolicy(t *testing.T) {
	t.Parallel()
	x, _, _ := startFlowTraq(t, time.Minute)
	x.stdin = password + "-admin"
	x.must("login admin --password-file -")
	x.stdin = password
	x.must("user add bob --policy default --new-password-file -")
	if _, stderr, code := x.run("whoami -un bob -up " + password + " -us"); code != cli.ExitFailure ||
		!strings.Contains(stderr, "hydrastore user set bob --policy default,flowtraq") {
		t.Errorf("exit code %d: %s", code, stderr)
	}
	x.must("user set bob --policy default,flowtraq")
	issuedKey(t, x, "whoami -un bob -up "+password+" -us")
}
