package e2e_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	goredis "github.com/redis/go-redis/v9"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

const (
	adminName       = "admin"
	adminPassword   = "Orbit-4-cobalt-lantern"
	userPassword    = "Harbor-9-linen-comet"
	servicePassword = "Meadow-7-copper-violin"
)

// cluster is a group of hydrastore processes.
type cluster struct {
	t       *testing.T
	dir     string
	nodes   []*server
	changes func(i int, settings fields) // edits each node's configuration; may be nil
	noAdmin bool                         // start without any account
	redis   bool                         // enable the Redis protocol
}

// server is one node: its addresses, its directory and its current process.
type server struct {
	*process
	t                      *testing.T
	name, dir, config, bin string
	api, peer, gossip      string // addresses
	redis                  string // address; unused unless cluster.redis is set
	environ                []string
}

// startCluster bootstraps a cluster of n nodes and waits until all are ready. changes may edit each node's
// configuration before it is written.
func startCluster(t *testing.T, n int, changes func(i int, settings fields)) *cluster {
	t.Helper()
	return (&cluster{t: t, dir: shortDir(t), changes: changes}).bootstrap(n)
}

// bootstrap starts n nodes and waits until all are ready. If another program listens on one of the reserved ports, it
// starts over with other ports.
func (c *cluster) bootstrap(n int) *cluster {
	c.t.Helper()
	const attempts = 3
	for attempt := 1; ; attempt++ {
		for range n {
			c.allocateNode()
		}
		for i := range c.nodes {
			c.configure(i, c.peers(), n)
			c.nodes[i].start()
		}
		if attempt == attempts || !slices.ContainsFunc(c.nodes, (*server).foundPortInUse) {
			break
		}
		c.discardNodes()
	}
	c.awaitReady()
	return c
}

// foundPortInUse waits until the node has started or exited, and reports whether one of its ports was taken.
func (s *server) foundPortInUse() bool {
	s.t.Helper()
	testutil.Eventually(s.t, s.name+" to start", func() bool {
		return s.hasExited() || strings.Contains(s.log(), "node started")
	})
	return s.hasExited() && strings.Contains(s.log(), syscall.EADDRINUSE.Error())
}

// discardNodes kills the nodes and deletes their data.
func (c *cluster) discardNodes() {
	c.t.Helper()
	for _, s := range c.nodes {
		s.kill()
		if err := errors.Join(os.RemoveAll(s.dir), os.Truncate(s.output, 0)); err != nil {
			c.t.Fatal(err)
		}
	}
	c.nodes = nil
}

func TestBootstrap_RetriesOccupiedPort(t *testing.T) {
	t.Parallel()
	var occupant net.Listener
	c := startCluster(t, 1, func(_ int, settings fields) {
		if occupant != nil {
			return
		}
		var err error
		if occupant, err = net.Listen("tcp", settings["api"].(fields)["listen"].(string)); err != nil {
			t.Fatal(err)
		}
	})
	defer occupant.Close()
	if c.nodes[0].api == occupant.Addr().String() {
		t.Errorf("the node has the address %s of another listener", c.nodes[0].api)
	}
}

// allocateNode picks addresses and a directory for another node.
func (c *cluster) allocateNode() *server {
	c.t.Helper()
	name := "n" + strconv.Itoa(len(c.nodes)+1)
	s := &server{
		t: c.t, name: name, dir: filepath.Join(c.dir, name), config: filepath.Join(c.dir, name+".yaml"), bin: mustBinary(c.t),
		api: testutil.ReserveAddress(c.t), peer: testutil.ReserveAddress(c.t), gossip: testutil.ReserveAddress(c.t),
		redis:   testutil.ReserveAddress(c.t),
		environ: environment("HYDRASTORE_ADMIN_PASSWORD=" + adminPassword),
	}
	if c.noAdmin {
		s.environ = environment()
	}
	c.nodes = append(c.nodes, s)
	return s
}

func (c *cluster) peers() []string {
	var list []string
	for _, s := range c.nodes {
		list = append(list, s.peer)
	}
	return list
}

// gossipKey is shared by all clusters, so that only their IDs keep them apart.
const gossipKey = "dGhlIGtleSBvZiBhbGwgdGVzdHMgb2YgZTJlISEhISE="

// encryptionKey is shared by all clusters, so that they accept each other's backups.
const encryptionKey = "ZW5jcnlwdGlvbiBrZXkgb2YgdGhlIGUyZSB0ZXN0cyE="

// configure writes the configuration of node i as JSON, which is valid YAML.
func (c *cluster) configure(i int, join []string, expect int) {
	c.t.Helper()
	s := c.nodes[i]
	settings := fields{
		"node":    fields{"name": s.name, "data_dir": s.dir},
		"api":     fields{"listen": s.api, "trusted_proxies": []string{"127.0.0.1"}},
		"peer":    fields{"listen": s.peer},
		"gossip":  fields{"listen": s.gossip, "keys": []string{gossipKey}},
		"cluster": fields{"join": join, "bootstrap_expect": expect},
		"log":     fields{"requests": false},
		// Twice the default: tests assert that no request fails, and a busy machine may need more than one election. The
		// failover tests check election time. HAProxy's timeout is longer.
		"limits":        fields{"request_timeout": "10s"},
		"authenticator": cheapHashing(),
		"encryption":    fields{"keys": []string{encryptionKey}},
	}
	if testutil.RaceBinary() { // too slow for the default
		settings["cluster"].(fields)["heartbeat_timeout"] = "2s"
		settings["limits"] = fields{"request_timeout": "20s"}
	}
	if c.redis {
		settings["protocols"] = fields{"redis": fields{"listen": s.redis}}
	}
	if c.changes != nil {
		c.changes(i, settings)
	}
	text, err := json.MarshalIndent(settings, "", "  ")
	if err != nil {
		c.t.Fatal(err)
	}
	if err := os.WriteFile(s.config, text, 0o600); err != nil {
		c.t.Fatal(err)
	}
}

// shortDir returns a temporary directory whose path is short enough for a node's socket, regardless of the test's name.
func shortDir(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "hydra")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	})
	return dir
}

// cheapHashing is the lowest cost that the configuration accepts, a fifth of the default's time.
func cheapHashing() fields {
	return fields{"local": fields{"argon2_memory_kib": 7 << 10, "argon2_iterations": 1}}
}

// defaultHashing is for tests that check the nodes' memory use.
func defaultHashing(settings fields) { delete(settings, "authenticator") }

// start starts the node's process and does not wait.
func (s *server) start() {
	s.t.Helper()
	s.process = startProcess(s.t, filepath.Dir(s.dir), s.name, s.environ, s.bin, "server", "--config", s.config)
}

// environment returns the environment for processes under test.
func environment(more ...string) []string {
	list := []string{"PATH=" + os.Getenv("PATH"), "HOME=" + os.TempDir(), "GORACE=halt_on_error=1"}
	if dir := os.Getenv("GOCOVERDIR"); dir != "" {
		list = append(list, "GOCOVERDIR="+dir)
	}
	return append(list, more...)
}

// awaitReady waits until the node reports that it is ready.
func (s *server) awaitReady() {
	s.t.Helper()
	l := newHTTPConn(s.api)
	defer l.close()
	testutil.Eventually(s.t, s.name+" to be ready", func() error {
		if s.hasExited() {
			s.t.Fatalf("%s ended: %v", s.name, s.cmd.ProcessState)
		}
		_, err := l.expect(http.StatusOK, ready())
		return err
	})
}

func (c *cluster) awaitReady() {
	c.t.Helper()
	for _, s := range c.nodes {
		s.awaitReady()
	}
}

// must sends one request to node i on a new connection and checks the status.
func (c *cluster) must(i, want int, r request) httpResponse {
	c.t.Helper()
	l := newHTTPConn(c.nodes[i].api)
	defer l.close()
	a, err := l.expect(want, r)
	if err != nil {
		c.t.Fatal(err)
	}
	return a
}

// admin logs the admin in and returns the key.
func (c *cluster) admin() string {
	c.t.Helper()
	return c.must(0, http.StatusCreated, logIn(adminName, adminPassword)).body.Key
}

// service creates a user with the service role and returns a session key for it.
func (c *cluster) service(admin string) string {
	c.t.Helper()
	c.must(0, http.StatusCreated, newUser(admin, "app", servicePassword, "service"))
	return c.must(len(c.nodes)-1, http.StatusCreated, logIn("app", servicePassword)).body.Key
}

// leader waits until a running node reports that it is the leader, and returns its index.
func (c *cluster) leader(admin string) int {
	c.t.Helper()
	at := -1
	testutil.Eventually(c.t, "a leader", func() error {
		for i, s := range c.nodes {
			if s.process == nil || s.hasExited() {
				continue
			}
			status, err := c.status(i, admin)
			if err != nil {
				return err
			}
			if status.LeaderID != "" && status.LeaderID == status.NodeID {
				at = i
				return nil
			}
		}
		return errors.New("no node is the leader")
	})
	return at
}

func (c *cluster) status(i int, admin string) (body, error) {
	l := newHTTPConn(c.nodes[i].api)
	defer l.close()
	a, err := l.expect(http.StatusOK, clusterStatus(admin))
	return a.body, err
}

// awaitMembers waits until node i sees exactly these roles, in any order, with every member healthy. It returns the
// members.
func (c *cluster) awaitMembers(i int, admin string, roles ...string) []member {
	c.t.Helper()
	var members []member
	slices.Sort(roles)
	testutil.Eventually(c.t, fmt.Sprintf("%s to see the members %v", c.nodes[i].name, roles), func() error {
		status, err := c.status(i, admin)
		if err != nil {
			return err
		}
		var seen []string
		for _, m := range status.Members {
			seen = append(seen, m.Role)
			if !m.Healthy {
				seen = append(seen, "unhealthy")
			}
		}
		slices.Sort(seen)
		members = status.Members
		if !slices.Equal(seen, roles) {
			return fmt.Errorf("it sees %v", seen)
		}
		return nil
	})
	return members
}

// metric returns one series of node i's /metrics, or 0 if it is missing.
func (c *cluster) metric(i int, series string) float64 {
	c.t.Helper()
	text := c.must(i, http.StatusOK, request{method: http.MethodGet, path: "/metrics"}).text
	for line := range strings.Lines(string(text)) {
		if value, found := strings.CutPrefix(line, series+" "); found {
			n, err := strconv.ParseFloat(strings.TrimSpace(value), 64)
			if err != nil {
				c.t.Fatalf("metric %s: %v", series, err)
			}
			return n
		}
	}
	return 0
}

// addApplication creates an application and returns its connection options.
func (c *cluster) addApplication(name string, flags ...string) *goredis.Options {
	c.t.Helper()
	args := []string{"app", "add", name, "--socket", c.nodes[0].dir + "/operator.sock"}
	made := command{args: append(args, flags...)}.run(c.t)
	options, err := goredis.ParseURL(strings.TrimSpace(made.stdout))
	if err != nil || made.code != 0 {
		c.t.Fatalf("make an application: %v\n%s", err, made.stderr)
	}
	options.ReadTimeout = 2 * waitTimeout // the nodes enforce their own timeout
	return options
}

// stateless removes the Raft settings from a node's configuration and adds a storage backend.
func stateless(settings, storage fields) {
	for _, section := range []string{"peer", "gossip", "cluster"} {
		delete(settings, section)
	}
	settings["storage"] = storage
}

func withCookie(_ int, settings fields) {
	settings["api"].(fields)["cookie"] = fields{"name": "session"}
}
