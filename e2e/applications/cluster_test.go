//go:build integration

package applications_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

// hydrastore returns the path of the binary under test, building it on first use.
var hydrastore = sync.OnceValues(func() (string, error) { return testutil.BuildHydrastore(binDir) })

// cluster is a set of Hydrastore nodes with the Redis protocol enabled. They are killed when the test ends.
type cluster struct {
	t     *testing.T
	nodes []server
	// heartbeatTimeout is how long the leader may be silent before an election starts.
	heartbeatTimeout time.Duration
	tls              testutil.CertFiles // of the API and the Redis port; the zero value = no TLS
	sentinel         bool               // enables Sentinel discovery
}

type server struct {
	dir              string
	api, peer, redis string // addresses
	sentinel         string // address; unused unless cluster.sentinel is set
	config           string // file
	process          *process
}

// startCluster starts n nodes and waits until all are ready. Timeouts are long, because the machine is busy.
func startCluster(t *testing.T, n int) *cluster {
	t.Helper()
	return startClusterWith(t, n, 2*time.Second)
}

func startClusterWith(t *testing.T, n int, heartbeatTimeout time.Duration) *cluster {
	t.Helper()
	return (&cluster{t: t, nodes: make([]server, n), heartbeatTimeout: heartbeatTimeout}).bootstrap()
}

func (c *cluster) bootstrap() *cluster {
	t := c.t
	t.Helper()
	testutil.SkipIfShort(t)
	var peers []string
	for i := range c.nodes {
		c.nodes[i] = newServer(t)
		c.nodes[i].sentinel = testutil.ReserveAddress(t)
		peers = append(peers, c.nodes[i].peer)
	}
	for i := range c.nodes {
		c.nodes[i].config = c.configure(i, peers)
		c.nodes[i].start(t)
	}
	for _, node := range c.nodes {
		node.awaitReady(t)
	}
	return c
}

func (n *server) start(t *testing.T) {
	t.Helper()
	path, err := hydrastore()
	if err != nil {
		t.Fatal(err)
	}
	n.process = startProgram(t, exec.Command(path, "server", "--config", n.config))
}

// newServer returns the directory and the addresses of a node.
func newServer(t *testing.T) server {
	t.Helper()
	return server{
		dir: t.TempDir(), api: testutil.ReserveAddress(t), peer: testutil.ReserveAddress(t),
		redis: testutil.ReserveAddress(t),
	}
}

// configure writes a node's configuration as JSON, which is valid YAML, and returns the file.
func (c *cluster) configure(i int, peers []string) string {
	c.t.Helper()
	type fields map[string]any
	n := c.nodes[i]
	api := fields{"listen": n.api, "cookie": fields{"name": "session"}}
	if c.tls.Cert != "" {
		api["tls"] = fields{"cert_file": c.tls.Cert, "key_file": c.tls.Key}
	}
	protocols := fields{"redis": fields{"listen": n.redis}}
	if c.sentinel {
		protocols["sentinel"] = fields{"listen": n.sentinel}
	}
	text, err := json.Marshal(fields{
		"node": fields{"name": fmt.Sprintf("n%d", i+1), "data_dir": n.dir},
		"api":  api,
		"peer": fields{"listen": n.peer},
		"gossip": fields{
			"listen": testutil.ReserveAddress(c.t), "keys": []string{"dGhlIGtleSBvZiBhbGwgdGVzdHMgb2YgZTJlISEhISE="},
		},
		"cluster":    fields{"join": peers, "bootstrap_expect": len(peers), "heartbeat_timeout": c.heartbeatTimeout.String()},
		"protocols":  protocols,
		"encryption": fields{"keys": []string{"dGhlIGtleSBvZiB0aGUgZGF0YSBvZiBhbGwgdGVzdHM="}},
		"limits":     fields{"request_timeout": "20s"},
		"log":        fields{"requests": false},
	})
	if err != nil {
		c.t.Fatal(err)
	}
	file := filepath.Join(c.t.TempDir(), "config.yaml")
	if err := os.WriteFile(file, text, 0o600); err != nil {
		c.t.Fatal(err)
	}
	return file
}

func (n server) awaitReady(t *testing.T) {
	t.Helper()
	for deadline := time.Now().Add(waitTimeout); ; time.Sleep(10 * time.Millisecond) {
		status, text, err := n.get(t, "/readyz")
		if err == nil && status == http.StatusOK {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("the node is not ready after %v: status %d, %v\n%s", waitTimeout, status, err, text)
		}
	}
}

func (n server) get(t *testing.T, path string) (status int, text []byte, err error) {
	t.Helper()
	b := (&site{addresses: []string{n.api}}).browser(t)
	return b.request(http.MethodGet, b.next(path))
}

// operate runs a hydrastore command with full privileges and returns its output.
func (c *cluster) operate(t *testing.T, args ...string) string {
	t.Helper()
	text, err := c.tryOperate(args...)
	if err != nil {
		t.Fatal(err)
	}
	return text
}

func (c *cluster) tryOperate(args ...string) (string, error) {
	path, err := hydrastore()
	if err != nil {
		return "", err
	}
	command := exec.Command(path, append(args, "--socket", filepath.Join(c.nodes[0].dir, "operator.sock"))...)
	var problem strings.Builder
	command.Stderr = &problem
	text, err := command.Output()
	if err != nil {
		return "", fmt.Errorf("hydrastore %v: %w\n%s%s", args, err, text, &problem)
	}
	return string(text), nil
}

// add creates an application and returns its URL for each node.
func (c *cluster) add(t *testing.T, name string, flags ...string) (addresses []string) {
	t.Helper()
	address, err := url.Parse(strings.TrimSpace(c.operate(t, append([]string{"app", "add", name}, flags...)...)))
	if err != nil {
		t.Fatal(err)
	}
	for _, node := range c.nodes {
		address.Host = node.redis
		addresses = append(addresses, address.String())
	}
	return addresses
}
