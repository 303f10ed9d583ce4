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

// mover runs hydrastore migrate and kills it.
type mover struct {
	t      *testing.T
	dir    string
	bin    string
	random *rand.Rand
	moves  int
	kills  int

	secrets []string // that no output may hold
}

// move kills the command at random moments of its work, as often as said, and then lets it run to its end, which must
// find n sessions. In the meantime harm may take something away, and returns how it is brought back.
func (m *mover) move(from, to string, n, attempts int, harm func() (mend func())) {
	m.t.Helper()
	m.moves++
	start := func() *process {
		name := fmt.Sprint("migrate-", m.moves)
		return startProcess(m.t, m.dir, name, environment(), m.bin, "migrate", "--from", from, "--to", to)
	}
	begun := time.Now()
	for i := range attempts {
		p := start()
		testutil.Eventually(m.t, "the first line of the command", func() error {
			if strings.Count(p.log(), "closing the old cluster") <= i && !p.hasExited() {
				return errors.New("it has said nothing yet")
			}
			return nil
		})
		mend := harm()
		<-time.After(time.Duration(m.random.IntN(10+n/100)) * time.Millisecond)
		p.kill()
		if p.cmd.ProcessState.ExitCode() == -1 {
			m.kills++
		}
		mend()
	}
	p := start()
	p.mu.Lock()
	p.told = true // it ends by itself
	p.mu.Unlock()
	<-p.exited
	log := p.log()
	// One of the attempts may have come to its end before it was killed.
	ended := strings.Contains(log, fmt.Sprintf("moved: 0 accounts, %d sessions", n)) ||
		strings.Contains(log, "moved already")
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

// tokens are the keys of sessions, and what has become of each.
type tokens struct {
	keys  []string
	ended map[string]bool
}

// verify looks at some keys at every address; those that were ended must be.
func (k *tokens) verify(t *testing.T, random *rand.Rand, most int, addresses ...string) {
	t.Helper()
	for _, address := range addresses {
		l := newLine(address)
		for _, i := range random.Perm(len(k.keys))[:min(most, len(k.keys))] {
			want := http.StatusOK
			if k.ended[k.keys[i]] {
				want = http.StatusUnauthorized
			}
			if _, err := l.expect(want, look(k.keys[i])); err != nil {
				t.Fatalf("at %s, key %d: %v", address, i, err)
			}
		}
		l.close()
	}
}

// endSome logs some out.
func (k *tokens) endSome(t *testing.T, random *rand.Rand, n int, address string) {
	t.Helper()
	l := newLine(address)
	defer l.close()
	for _, i := range random.Perm(len(k.keys))[:n] {
		if _, err := l.expect(http.StatusNoContent, logOut(k.keys[i])); err != nil {
			t.Fatal(err)
		}
		k.ended[k.keys[i]] = true
	}
}

func (k *tokens) alive() int { return len(k.keys) - len(k.ended) }

// sessionsAt asks a node of a cluster, as its operator, how many sessions there are.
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

// makeSessions makes sessions at a cluster, as its operator.
func makeSessions(t *testing.T, s *server, n int) *tokens {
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
				issued, err := c.Login(t.Context(), session.Login{User: fmt.Sprint("user-", i/3), Vouched: true})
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

// TestMovesThroughStorage: sessions go from one cluster into Redis and into another cluster. Each time the command is
// killed again and again, and a member of a cluster with it. In the end every key is as good as it was, none opens that
// was logged out on the way, and none is there twice. HYDRASTORE_E2E_MOVED says how many there are.
func TestMovesThroughStorage(t *testing.T) {
	t.Parallel()
	n := testutil.CountFromEnv(t, "HYDRASTORE_E2E_MOVED", 1_000, 3_000)
	redis := startRedis(t)
	seed := uint64(time.Now().UnixNano())
	random := rand.New(rand.NewPCG(seed, 2))
	t.Logf("seed %d", seed)
	m := &mover{t: t, dir: t.TempDir(), bin: mustBinary(t), random: random, secrets: []string{redistest.Password}}

	one := (&cluster{t: t, dir: shortDir(t), noAdmin: true}).bootstrap(3)
	one.awaitReady()
	k := makeSessions(t, one.nodes[0], n)
	k.endSome(t, random, 50, one.nodes[1].api)

	host, port, err := net.SplitHostPort(redis.Address())
	if err != nil {
		t.Fatal(err)
	}
	tokenizer := fields{
		"type":     "redis",
		"host":     host,
		"port":     port,
		"user":     redistest.User,
		"password": redistest.Password,
		"options":  fields{"ssl": true, "ssl_ca_file": redis.CAFile()},
	}
	over := (&cluster{t: t, dir: shortDir(t), noAdmin: true, changes: func(_ int, settings fields) {
		stateless(settings,
			tokenizer)
	}}).bootstrap(
		1,
	)
	middle := over.nodes[0].config
	m.move(one.nodes[0].config, middle, k.alive(), 3, func() func() { return one.killOne(1 + random.IntN(2)) })
	for _, s := range one.nodes {
		if err := expectOnce(s.api, http.StatusServiceUnavailable, look(k.keys[0])); err != nil {
			t.Errorf("%s of the closed cluster: %v", s.name, err)
		}
		out := command{args: []string{"cluster", "members", "--socket", filepath.Join(s.dir, "operator.sock")}}.run(t)
		if !strings.Contains(out.stdout, "CLOSED since ") || !strings.Contains(out.stdout, "moved to another cluster") {
			t.Errorf("%s of the closed cluster: cluster members says %+v", s.name, out)
		}
	}
	for _, s := range one.nodes {
		s.kill() // it is closed for good
	}
	k.verify(t, random, 500, over.apis()...)
	k.endSome(t, random, 50, over.nodes[0].api)

	two := (&cluster{t: t, dir: shortDir(t), noAdmin: true}).bootstrap(3)
	m.move(middle, two.nodes[0].config, k.alive(), 3, func() func() { return two.killOne(1 + random.IntN(2)) })
	two.awaitReady()
	k.verify(t, random, len(k.keys), two.nodes[0].api)
	k.verify(t, random, 500, two.apis()...)
	for _, s := range two.nodes {
		if got := sessionsAt(t, s); got != k.alive() {
			t.Errorf("in the last cluster at %s: got %d sessions, want %d", s.name, got, k.alive())
		}
	}
	if m.kills < 3 {
		t.Errorf("only %d of 6 attempts were killed before their end: move more sessions", m.kills)
	}
}

// killOne kills a member without warning. What it returns starts the member again.
func (c *cluster) killOne(i int) (restart func()) {
	c.t.Helper()
	c.nodes[i].kill9()
	return func() {
		c.nodes[i].awaitExit()
		c.nodes[i].start()
	}
}
