package node_test

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/auth"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node"
	"github.com/hydrastore/hydrastore/session"
)

// addUser creates a user with a password.
func (c *testCluster) addUser(name, password string) {
	c.t.Helper()
	if _, err := c.nodes[0].CreateUser(c.t.Context(), operator, session.NewUser{Name: name,
		Password: password}); err != nil {
		c.t.Fatalf("create user %s: %v", name, err)
	}
}

// try logs a user in at node i from an address and returns the error's code.
func (c *testCluster) try(i int, user, password, address string) (session.Code, *session.Error) {
	_, err := c.nodes[i].Login(c.t.Context(), from(address), session.Login{User: user, Password: password})
	var coded *session.Error
	errors.As(err, &coded)
	return session.CodeOf(err), coded
}

func (c *testCluster) wantTry(i int, user, password, address string, want session.Code) {
	c.t.Helper()
	if got, err := c.try(i, user, password, address); got != want {
		c.t.Fatalf("login of %s from %s at node %d: %v, want %q", user, address, i+1, err, want)
	}
}

// perUser sets a window so long that no attempt expires unless the test advances the clocks.
func perUser(n int) func(int, *node.Config) {
	return func(_ int, c *node.Config) {
		c.Throttle = node.Throttle{Window: time.Hour, PerUser: n, PerAddress: 3 * n, PerNode: 256}
	}
}

// A load balancer does not multiply the allowance.
func TestThrottle_CountsAcrossNodes(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, perUser(6))
	c.addUser("ada", "ada-password")
	c.addUser("bob", "bob-password")
	for i := range 6 {
		c.wantTry(i%3, "ada", "wrong-password", "192.0.2.7", session.CodeUnauthenticated)
	}
	for i := range 3 {
		code, err := c.try(i, "Ada ", "ada-password", "192.0.2.7") // correct, but not checked
		if code != session.CodeThrottled || err.Field != "user" || err.RetryAfter <= 0 || err.RetryAfter > 10*time.Minute {
			t.Errorf("node %d: %v, RetryAfter %v; want throttled and at most 10m", i+1, err, err.RetryAfter)
		}
		c.wantTry(i, "bob", "bob-password", "192.0.2.7", "")
		c.wantTry(i, "ada", "ada-password", "192.0.2.8", "")
	}
	c.advance(10 * time.Minute)
	testutil.Eventually(t, "one attempt to have come back", func() error {
		_, err := c.nodes[0].Login(t.Context(), from("192.0.2.7"), session.Login{User: "ada", Password: "ada-password"})
		return err
	})
}

func TestThrottle_PerAddress(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, perUser(2))
	c.addUser("ada", "ada-password")
	for i := range 6 {
		c.wantTry(i%3, fmt.Sprint("unknown-", i), "wrong-password", "2001:db8::1", session.CodeUnauthenticated)
	}
	if code, err := c.try(1, "ada", "ada-password", "2001:db8::2"); code != session.CodeThrottled || err.Field != "" ||
		err.RetryAfter > 10*time.Minute {
		t.Errorf("another address of the same /64: %v", err)
	}
	c.wantTry(1, "ada", "ada-password", "2001:db8:0:1::1", "")
}

// A user who gets a new password from an admin can log in with it at once.
func TestThrottle_ResetByPasswordChange(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, perUser(2))
	c.addUser("ada", "ada-password")
	lockOut := func() {
		t.Helper()
		for range 2 {
			c.wantTry(0, "ada", "wrong-password", "192.0.2.7", session.CodeUnauthenticated)
		}
		c.wantTry(1, "ada", "ada-password", "192.0.2.7", session.CodeThrottled)
	}
	lockOut()
	if _, err := c.nodes[1].UpdateUser(t.Context(), operator, "Ada",
		session.UserChange{Password: ptr("ada-password-2")}); err != nil {
		t.Fatal(err)
	}
	c.wantTry(2, "ada", "ada-password-2", "192.0.2.7", "")
	for _, which := range []session.UnlockRequest{
		{User: "ADA"}, {ClientAddress: netip.MustParseAddr("192.0.2.7")},
	} {
		lockOut()
		if got, err := c.nodes[2].Unlock(t.Context(), operator, which); err != nil || got.Count == 0 {
			t.Errorf("unlock %+v: %+v, %v", which, got, err)
		}
		c.wantTry(0, "ada", "ada-password-2", "192.0.2.7", "")
	}
	for _, which := range []session.UnlockRequest{
		{}, {User: "ada", ClientAddress: netip.MustParseAddr("192.0.2.7")},
	} {
		if _, err := c.nodes[0].Unlock(t.Context(), operator, which); session.CodeOf(err) != session.CodeInvalid {
			t.Errorf("unlock %+v: %v, want invalid_request", which, err)
		}
	}
	user := c.login(0, "ada", "ada-password-2")
	if _, err := c.nodes[0].Unlock(t.Context(), user, session.UnlockRequest{User: "ada"}); session.CodeOf(
		err,
	) != session.CodeForbidden {
		t.Errorf("a user unlocks: %v, want forbidden", err)
	}
}

// Neither the error nor the counting reveals whether a user exists or is disabled.
func TestThrottle_DoesNotRevealUsers(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1, perUser(3))
	c.addUser("ada", "ada-password")
	if _, err := c.nodes[0].CreateUser(t.Context(), operator, session.NewUser{Name: "off", Password: "off-password",
		Disabled: true}); err != nil {
		t.Fatal(err)
	}
	var seen []string
	for i, user := range []string{"ada", "unknown", "off"} {
		responses := ""
		for range 5 {
			_, err := c.try(0, user, "off-password", fmt.Sprint("192.0.2.", 10+i))
			responses += fmt.Sprintf("%s %q %q; ", err.Code, err.Field, err.Message)
		}
		seen = append(seen, responses)
	}
	if seen[0] != seen[1] || seen[0] != seen[2] {
		t.Errorf(`users are distinguishable:
%s
%s
%s`, seen[0], seen[1], seen[2])
	}
}

func TestThrottle_IgnoresCorrectPasswords(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, perUser(2))
	c.addUser("ada", "ada-password")
	for i := range 20 {
		c.wantTry(i%3, "ada", "ada-password", "192.0.2.7", "")
	}
	// Logins that fail for another reason are not counted either.
	for i := range 10 {
		_, err := c.nodes[i%3].Login(
			t.Context(),
			from("192.0.2.7"),
			session.Login{User: "ada", Password: "ada-password", Policy: "nowhere"},
		)
		if session.CodeOf(err) != session.CodeInvalid {
			t.Fatalf("attempt %d: %v", i, err)
		}
	}
	c.wantTry(0, "ada", "ada-password", "192.0.2.7", "")
}

// A node that may have missed a refund on another node waits for a read index before it rejects.
func TestThrottle_SeesRefundsOfOtherNodes(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, perUser(1))
	c.addUser("ada", "ada-password")
	for i := range 60 {
		c.wantTry(i%3, "ada", "ada-password", "192.0.2.7", "")
	}
	c.wantTry(0, "ada", "wrong-password", "192.0.2.7", session.CodeUnauthenticated)
	for i := range 3 {
		c.wantTry(i, "ada", "ada-password", "192.0.2.7", session.CodeThrottled)
	}
}

// A service can name any address, such as that of the admins.
func TestThrottle_ServiceThrottlesOnlyItsOwnLogins(t *testing.T) {
	t.Parallel()
	const office, right = "192.0.2.1", "correct-password"
	c := startCluster(t, 1, perUser(2))
	c.addUser("ada", right)
	other := session.NewUser{Name: "other", Password: right, Roles: []session.Role{session.RoleService}}
	if _, err := c.nodes[0].CreateUser(t.Context(), operator, other); err != nil {
		t.Fatal(err)
	}
	app, otherApp, address := c.service(0), c.login(0, "other", right), netip.MustParseAddr(office)
	relay := func(service contract.Call, user, password string, want session.Code) session.Key {
		t.Helper()
		issued, err := c.nodes[0].Login(t.Context(), service,
			session.Login{User: user, Password: password, ClientAddress: address})
		if session.CodeOf(err) != want {
			t.Fatalf("relayed login of %s: got %v, want %q", user, err, want)
		}
		return issued.Key
	}
	reauthentication := app
	reauthentication.Subject = &session.PresentedKey{Key: relay(app, "ada", right, ""), Address: address}
	for range 2 {
		_, err := c.nodes[0].Reauthenticate(t.Context(), reauthentication, session.ReauthCredentials{Password: "wrong"})
		if session.CodeOf(err) != session.CodeUnauthenticated {
			t.Fatalf("relayed reauthentication: got %v, want %q", err, session.CodeUnauthenticated)
		}
		relay(app, "admin", "wrong", session.CodeUnauthenticated)
		relay(app, "nobody", "wrong", session.CodeUnauthenticated)
	}
	relay(app, "ada", right, session.CodeThrottled)
	relay(app, "anybody", right, session.CodeThrottled)

	c.wantTry(0, "admin", adminPassword, office, "")
	c.wantTry(0, "ada", right, office, "")
	relay(otherApp, "ada", right, "")
}

// If a service supplies no client address, attempts count against the service's address, even if it supplies other
// client data.
func TestThrottle_FallsBackToServiceAddress(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1, perUser(2))
	app := c.service(0)
	for i := range 7 {
		_, err := c.nodes[0].Login(
			t.Context(),
			app,
			session.Login{User: fmt.Sprint("unknown-", i), Password: "wrong-password", UserAgent: "Firefox"},
		)
		want := session.CodeUnauthenticated
		if i == 6 {
			want = session.CodeThrottled
		}
		if session.CodeOf(err) != want {
			t.Errorf("login %d: %v, want %q", i, err, want)
		}
	}
}

// With only one attempt left, concurrent logins wait for its outcome instead of being rejected.
func TestThrottle_QueuedLoginsWaitForOutcome(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1, func(i int, config *node.Config) {
		perUser(1)(i, config)
		config.Hashing = auth.HasherConfig{Params: auth.Argon2Params{MemoryKiB: 16 << 10, Iterations: 4, Parallelism: 1}}
	})
	c.addUser("ada", "ada-password")
	var work sync.WaitGroup
	for range 3 {
		work.Go(func() {
			for range 5 {
				issued, err := c.nodes[0].Login(
					t.Context(),
					from("192.0.2.7"),
					session.Login{User: "ada", Password: "ada-password"},
				)
				if err != nil {
					t.Errorf("a right password: %v", err)
				}
				// Several rounds, so that a login arrives while another one is being hashed.
				for range 3 {
					_, _ = c.nodes[0].Touch(t.Context(), with(issued.Key))
				}
			}
		})
	}
	work.Wait()
	var wrong, throttled atomic.Int64
	for range 20 {
		work.Go(func() {
			switch code, _ := c.try(0, "ada", "wrong-password", "192.0.2.7"); code {
			case session.CodeUnauthenticated:
				wrong.Add(1)
			case session.CodeThrottled:
				throttled.Add(1)
			}
		})
	}
	work.Wait()
	if wrong.Load() != 1 || throttled.Load() != 19 {
		t.Errorf("%d wrong passwords were looked at, %d not; want 1 and 19", wrong.Load(), throttled.Load())
	}
}

// Concurrent correct logins of one user are queued, not throttled.
func TestThrottle_AllowsConcurrentCorrectPasswords(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, perUser(3))
	c.addUser("ada", "ada-password")
	var work sync.WaitGroup
	for i := range 30 {
		work.Go(func() {
			if code, err := c.try(i%3, "ada", "ada-password", "192.0.2.7"); code != "" {
				t.Errorf("login %d: %v", i, err)
			}
		})
	}
	work.Wait()
}

func TestThrottle_Disabled(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1, func(_ int, c *node.Config) {
		c.Throttle.PerUser, c.Throttle.PerAddress, c.Throttle.PerAccount = 0, 0, 0
	})
	c.addUser("ada", "ada-password")
	for range 120 {
		c.wantTry(0, "ada", "wrong-password", "192.0.2.7", session.CodeUnauthenticated)
	}
	c.wantTry(0, "ada", "ada-password", "192.0.2.7", "")
}

// The counters are part of the log and its snapshots.
func TestThrottle_SurvivesRestart(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1, perUser(2))
	c.addUser("ada", "ada-password")
	for range 2 {
		c.wantTry(0, "ada", "wrong-password", "192.0.2.7", session.CodeUnauthenticated)
	}
	c.stop(0)
	c.start(0)
	c.awaitReady(0)
	c.wantTry(0, "ada", "ada-password", "192.0.2.7", session.CodeThrottled)
}

// A password typed into the user field reaches no file, neither in plaintext nor as a crackable hash.
func TestThrottle_DoesNotStoreUserField(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1, nil)
	const typed = "hunter2-typed-in-the-wrong-field"
	c.wantTry(0, typed, "whatever-it-was", "192.0.2.7", session.CodeUnauthenticated)
	c.addUser("ada", "ada-password")
	c.stop(0)
	sum := sha256.Sum256([]byte(typed))
	files := 0
	err := filepath.WalkDir(c.dirs[0], func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		data, err := os.ReadFile(path)
		files++
		for _, secret := range [][]byte{[]byte(typed), []byte("whatever-it-was"), sum[:8]} {
			if bytes.Contains(data, secret) {
				t.Errorf("%s holds it", d.Name())
			}
		}
		return err
	})
	if err != nil || files == 0 {
		t.Fatalf("%d files, %v", files, err)
	}
}

// roundTrip is the delay between a flooding client's requests. The flood still far exceeds what a node can check.
const roundTrip = 10 * time.Millisecond

// During a flood of wrong passwords from many addresses with costly hashes, other logins and checks succeed, and the
// throttle bounds the log's growth.
func TestThrottle_FloodDoesNotBlockOthers(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1, func(_ int, c *node.Config) {
		c.Hashing = auth.HasherConfig{
			Params: auth.Argon2Params{MemoryKiB: 2 << 10, Iterations: 2, Parallelism: 1}, Concurrent: 2,
		}
		c.Throttle = node.Throttle{Window: time.Hour, PerUser: 5, PerAddress: 20, PerNode: 64}
	})
	c.addUser("ada", "ada-password")
	key := c.login(0, "ada", "ada-password")
	ctx, stop := context.WithCancel(t.Context())
	var flood sync.WaitGroup
	var wrong, throttled, rejected atomic.Int64
	const addresses = 10
	for i := range 200 {
		flood.Go(func() {
			address := netip.AddrFrom4([4]byte{203, 0, 113, byte(i % addresses)})
			for ctx.Err() == nil {
				_, err := c.nodes[0].Login(
					ctx,
					contract.Call{Address: address},
					session.Login{User: fmt.Sprint("user-", i), Password: "wrong-password"},
				)
				switch session.CodeOf(err) {
				case session.CodeUnauthenticated:
					wrong.Add(1)
				case session.CodeThrottled:
					throttled.Add(1)
				case session.CodeOverloaded:
					rejected.Add(1)
				}
				time.Sleep(roundTrip)
			}
		})
	}
	for i := range 30 {
		c.wantTry(0, "ada", "ada-password", fmt.Sprint("192.0.2.", i), "")
		if _, err := c.nodes[0].Check(t.Context(), key); err != nil {
			t.Fatalf("a check in the flood: %v", err)
		}
	}
	testutil.Eventually(t, "the flood to meet its limits", func() error {
		if throttled.Load() < 1000 {
			return fmt.Errorf("%d throttled", throttled.Load())
		}
		return nil
	})
	stop()
	flood.Wait()
	t.Logf("%d wrong, %d throttled, %d rejected", wrong.Load(), throttled.Load(), rejected.Load())
	if limit := int64(addresses * 20); wrong.Load() > limit {
		t.Errorf("%d passwords were compared, at most %d may be", wrong.Load(), limit)
	}
}

// Wrong passwords from hundreds of subnets fill all slots for unknown networks. A client on a network with an earlier
// login is served whatever user it names, so a flood does not reveal which users exist.
func TestThrottle_ReservesSlotsForKnownNetworks(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1, func(_ int, c *node.Config) {
		c.Hashing = auth.HasherConfig{
			Params: auth.Argon2Params{MemoryKiB: 1 << 10, Iterations: 2, Parallelism: 1}, Concurrent: 2,
		}
		c.Throttle = node.Throttle{Window: time.Hour, PerUser: 1000, PerAddress: 1000, PerNode: 8}
	})
	c.addUser("ada", "ada-password")
	c.wantTry(0, "ada", "ada-password", "192.0.2.7", "")
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var flood sync.WaitGroup
	var rejected atomic.Int64
	for i := range 100 {
		flood.Go(func() {
			// each in a different /48
			call := contract.Call{Address: netip.AddrFrom16([16]byte{0x20, 0x01, 0x0d, 0xb8, 0, byte(i)})}
			for ctx.Err() == nil {
				_, err := c.nodes[0].Login(ctx, call, session.Login{User: "ada", Password: "wrong-password"})
				if session.CodeOf(err) == session.CodeOverloaded {
					rejected.Add(1)
				}
				time.Sleep(roundTrip)
			}
		})
	}
	testutil.Eventually(t, "the flood to take all places", func() error {
		if n := rejected.Load(); n < 100 {
			return fmt.Errorf("%d were rejected", n)
		}
		return nil
	})
	for range 20 {
		c.wantTry(0, "ada", "ada-password", "192.0.2.7", "")
		c.wantTry(0, "ada", "wrong-password", "192.0.2.7", session.CodeUnauthenticated)
		c.wantTry(0, "unknown", "wrong-password", "192.0.2.7", session.CodeUnauthenticated)
	}
	stop()
	flood.Wait()
}

// A login that races with disabling its user leaves no active session, in either order.
func TestLogin_RacesWithDisable(t *testing.T) {
	t.Parallel()
	const workers = 20
	tries := testutil.Count(60, 1000)
	c := startCluster(t, 3, nil)
	var work sync.WaitGroup
	var in, out atomic.Int64
	yes := true
	for w := range workers {
		work.Go(func() {
			for i := range tries / workers {
				user := fmt.Sprintf("u-%d-%d", w, i)
				if _, err := c.nodes[i%3].CreateUser(t.Context(), operator, session.NewUser{Name: user,
					Password: "some-password"}); err != nil {
					t.Error(err)
					return
				}
				var both sync.WaitGroup
				var key session.Key
				both.Go(func() {
					call := contract.Call{Address: netip.AddrFrom4([4]byte{10, byte(w), byte(i), 1})}
					issued, err := c.nodes[(i+1)%3].Login(t.Context(), call, session.Login{User: user, Password: "some-password"})
					switch session.CodeOf(err) {
					case "":
						key = issued.Key
						in.Add(1)
					case session.CodeUnauthenticated, session.CodeConflict:
						out.Add(1)
					default:
						t.Errorf("%s: %v", user, err)
					}
				})
				both.Go(func() {
					for step := range (w + i) % 5 { // varies the order; reads are too fast beside the login's commits
						other := session.NewUser{Name: fmt.Sprintf("%s-%d", user, step)}
						if _, err := c.nodes[(i+2)%3].CreateUser(t.Context(), operator, other); err != nil {
							t.Errorf("create %s: %v", other.Name, err)
						}
					}
					if _, err := c.nodes[(i+2)%3].UpdateUser(t.Context(), operator, user,
						session.UserChange{Disabled: &yes}); err != nil {
						t.Errorf("disable %s: %v", user, err)
					}
				})
				both.Wait()
				c.wantNoSession(user, key)
			}
		})
	}
	work.Wait()
	t.Logf("%d logins came first, %d second", in.Load(), out.Load())
	if in.Load() == 0 || out.Load() == 0 {
		t.Error("there was no race")
	}
}

// wantNoSession checks that no node has an active session of a user.
func (c *testCluster) wantNoSession(user string, key session.Key) {
	for i, n := range c.nodes {
		list, err := n.ListSessions(c.t.Context(), operator, session.Filter{User: user}, session.PageRequest{})
		if err != nil || len(list.Items) != 0 {
			c.t.Errorf("node %d: %s has %d sessions, %v", i+1, user, len(list.Items), err)
		}
		if key.IsZero() {
			continue
		}
		if _, err := n.Check(c.t.Context(), with(key)); session.CodeOf(err) != session.CodeUnauthenticated {
			c.t.Errorf("node %d: the key of %s: %v", i+1, user, err)
		}
	}
}
