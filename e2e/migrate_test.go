//go:build integration

package e2e_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/client"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node/storelog/redis/redistest"
	"github.com/hydrastore/hydrastore/session"
)

// migrator runs and kills hydrastore migrate.
type migrator struct {
	t          *testing.T
	dir        string
	bin        string
	random     *rand.Rand
	migrations int
	kills      int

	secrets []string // must not appear in any output
}

// migrate kills the command at random times, attempts times, and then lets it complete with n sessions. injectFault may
// break something in between and returns a function that repairs it.
func (m *migrator) migrate(from, to string, n, attempts int, injectFault func() (repair func())) {
	m.t.Helper()
	m.migrations++
	start := func() *process {
		name := fmt.Sprint("migrate-", m.migrations)
		return startProcess(m.t, m.dir, name, environment(), m.bin, "migrate", "--from", from, "--to", to)
	}
	begun := time.Now()
	for i := range attempts {
		p := start()
		testutil.Eventually(m.t, "the first line of the command", func() error {
			if strings.Count(p.log(), "closing the old cluster") <= i && !p.hasExited() {
				return errors.New("no output yet")
			}
			return nil
		})
		repair := injectFault()
		<-time.After(time.Duration(m.random.IntN(10+n/100)) * time.Millisecond)
		p.kill()
		if p.cmd.ProcessState.ExitCode() == -1 {
			m.kills++
		}
		repair()
	}
	p := start()
	p.mu.Lock()
	p.exitExpected = true // it exits by itself
	p.mu.Unlock()
	<-p.exited
	log := p.log()
	// An attempt may have completed before it was killed.
	ended := strings.Contains(log, fmt.Sprintf("migrated: 0 accounts, %d sessions", n)) ||
		strings.Contains(log, "already migrated")
	if p.cmd.ProcessState.ExitCode() != 0 || !ended {
		m.t.Fatalf("from %s to %s after %d kills: %v\n%s", from, to, m.kills, p.cmd.ProcessState, log)
	}
	m.t.Logf(
		"%d sessions from %s to %s in %v, %d kills so far",
		n,
		filepath.Base(from),
		filepath.Base(to),
		time.Since(begun).Round(time.Millisecond),
		m.kills,
	)
	for _, secret := range append(m.secrets, "hs_") {
		if strings.Contains(log, secret) {
			m.t.Errorf("the command's output holds %q", secret)
		}
	}
}

// tokens tracks session keys and which of them were logged out.
type tokens struct {
	keys  []string
	ended map[string]bool
}

// verify checks a sample of keys at every address. Logged-out keys must be rejected.
func (k *tokens) verify(t *testing.T, random *rand.Rand, limit int, addresses ...string) {
	t.Helper()
	for _, address := range addresses {
		l := newHTTPConn(address)
		for _, i := range random.Perm(len(k.keys))[:min(limit, len(k.keys))] {
			want := http.StatusOK
			if k.ended[k.keys[i]] {
				want = http.StatusUnauthorized
			}
			if _, err := l.expect(want, peek(k.keys[i])); err != nil {
				t.Fatalf("at %s, key %d: %v", address, i, err)
			}
		}
		l.close()
	}
}

// endSome logs out n sessions.
func (k *tokens) endSome(t *testing.T, random *rand.Rand, n int, address string) {
	t.Helper()
	l := newHTTPConn(address)
	defer l.close()
	for _, i := range random.Perm(len(k.keys))[:n] {
		if _, err := l.expect(http.StatusNoContent, logOut(k.keys[i])); err != nil {
			t.Fatal(err)
		}
		k.ended[k.keys[i]] = true
	}
}

func (k *tokens) alive() int { return len(k.keys) - len(k.ended) }

// sessionsAt returns the session count from a node's operator socket.
func sessionsAt(t *testing.T, s *server) int {
	t.Helper()
	out := command{
		args: []string{"cluster", "members", "-o", "json", "--socket", filepath.Join(s.dir, "operator.sock")},
	}.run(
		t,
	)
	var status struct{ Sessions int }
	if err := json.Unmarshal([]byte(out.stdout), &status); err != nil || out.code != 0 {
		t.Fatalf("cluster members: %+v: %v", out, err)
	}
	return status.Sessions
}

// createSessions creates n sessions through a node's operator socket.
func createSessions(t *testing.T, s *server, n int) *tokens {
	t.Helper()
	c, err := client.New(client.Config{Socket: filepath.Join(s.dir, "operator.sock")})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	k := &tokens{keys: make([]string, n), ended: map[string]bool{}}
	var work sync.WaitGroup
	for w := range 16 {
		work.Go(func() {
			for i := w; i < n; i += 16 {
				issued, err := c.Login(t.Context(), session.Login{User: fmt.Sprint("user-", i/3), Trusted: true})
				if err != nil {
					t.Error(err)
					return
				}
				k.keys[i] = issued.Key.Reveal()
			}
		})
	}
	work.Wait()
	return k
}

// Sessions are migrated from one cluster to Redis and on to another cluster, while the command and a cluster member are
// killed repeatedly. In the end, valid keys are still valid, logged-out keys are rejected, and none is duplicated.
// HYDRASTORE_E2E_MIGRATED sets the number of sessions.
func TestMigrate_ThroughRedis(t *testing.T) {
	t.Parallel()
	n := testutil.CountFromEnv(t, "HYDRASTORE_E2E_MIGRATED", 1_000, 3_000)
	redis := startRedis(t)
	seed := uint64(time.Now().UnixNano())
	random := rand.New(rand.NewPCG(seed, 2))
	t.Logf("seed %d", seed)
	m := &migrator{t: t, dir: t.TempDir(), bin: mustBinary(t), random: random, secrets: []string{redistest.Password}}

	one := (&cluster{t: t, dir: shortDir(t), noAdmin: true}).bootstrap(3)
	one.awaitReady()
	k := createSessions(t, one.nodes[0], n)
	k.endSome(t, random, 50, one.nodes[1].api)

	host, port, err := net.SplitHostPort(redis.Address())
	if err != nil {
		t.Fatal(err)
	}
	storage := fields{
		"type":     "redis",
		"host":     host,
		"port":     port,
		"user":     redistest.User,
		"password": redistest.Password,
		"options":  fields{"ssl": true, "ssl_ca_file": redis.CAFile()},
	}
	over := (&cluster{t: t, dir: shortDir(t), noAdmin: true, changes: func(_ int, settings fields) {
		stateless(settings, storage)
	}}).bootstrap(
		1,
	)
	middle := over.nodes[0].config
	m.migrate(one.nodes[0].config, middle, k.alive(), 3, func() func() { return one.killOne(1 + random.IntN(2)) })
	for _, s := range one.nodes {
		if err := expectOnce(s.api, http.StatusServiceUnavailable, peek(k.keys[0])); err != nil {
			t.Errorf("%s of the closed cluster: %v", s.name, err)
		}
		out := command{args: []string{"cluster", "members", "--socket", filepath.Join(s.dir, "operator.sock")}}.run(t)
		if !strings.Contains(out.stdout, "CLOSED since ") || !strings.Contains(out.stdout, "migrated to another cluster") {
			t.Errorf("%s of the closed cluster: cluster members printed %+v", s.name, out)
		}
	}
	for _, s := range one.nodes {
		s.kill() // permanently closed
	}
	k.verify(t, random, 500, over.apis()...)
	k.endSome(t, random, 50, over.nodes[0].api)

	two := (&cluster{t: t, dir: shortDir(t), noAdmin: true}).bootstrap(3)
	m.migrate(middle, two.nodes[0].config, k.alive(), 3, func() func() { return two.killOne(1 + random.IntN(2)) })
	two.awaitReady()
	k.verify(t, random, len(k.keys), two.nodes[0].api)
	k.verify(t, random, 500, two.apis()...)
	for _, s := range two.nodes {
		if got := sessionsAt(t, s); got != k.alive() {
			t.Errorf("in the last cluster at %s: got %d sessions, want %d", s.name, got, k.alive())
		}
	}
	if m.kills < 3 {
		t.Errorf("only %d of 6 attempts were killed before their end: migrate more sessions", m.kills)
	}
}

// killOne kills a member and returns a function that restarts it.
func (c *cluster) killOne(i int) (restart func()) {
	c.t.Helper()
	c.nodes[i].sendKill()
	return func() {
		c.nodes[i].awaitExit()
		c.nodes[i].start()
	}
}
