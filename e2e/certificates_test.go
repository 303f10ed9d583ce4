package e2e_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

// Creates a CA and three node certificates with the CLI, starts the nodes and connects to each over TLS. It then renews
// the certificate of a running node.
func TestCert_ClusterOverTLS(t *testing.T) {
	t.Parallel()
	dataDir := t.TempDir()
	o := &operator{t: t, dir: dataDir, environ: []string{"HYDRASTORE_CA_FILE=" + filepath.Join(dataDir, "ca.pem")}}
	o.runLine(0, "cert ca", "")
	c := &cluster{t: t, dir: shortDir(t), changes: func(i int, settings fields) {
		name := "n" + string(rune('1'+i)) + ".example"
		files := fields{"cert_file": filepath.Join(dataDir, name+".pem"), "key_file": filepath.Join(dataDir, name+".key")}
		settings["api"].(fields)["tls"] = files
		settings["peer"].(fields)["tls"] = fields{
			"cert_file": files["cert_file"], "key_file": files["key_file"], "ca_file": filepath.Join(dataDir, "ca.pem"),
		}
	}}
	for range 3 {
		o.runLine(0, "cert node "+c.allocateNode().name+".example", "")
	}
	for i := range c.nodes {
		c.configure(i, c.peers(), len(c.nodes))
		c.nodes[i].start()
	}
	for _, s := range c.nodes {
		c.awaitReadyOverTLS(o, s)
	}
	o.environ = append(o.environ, "HYDRASTORE_ADDRESS=https://"+c.nodes[1].api)
	o.runLine(0, "login admin --password-file -", adminPassword+"\n")
	var status body
	o.runJSON("cluster members --address https://"+c.nodes[2].api, &status)
	if len(status.Members) != 3 {
		t.Errorf("got the members %+v, want three", status.Members)
	}

	out := o.runLine(0, "cert node n1.example --address sessions.example", "")
	if !strings.Contains(out, "renewed") {
		t.Errorf("another name gives no new certificate:\n%s", out)
	}
	o.runLine(0, "health --address https://"+c.nodes[0].api, "")
	testutil.Eventually(t, "the running node to read its new certificate", func() bool {
		return strings.Contains(c.nodes[0].log(), "certificate files reloaded")
	})
}

// awaitReadyOverTLS polls with `hydrastore health`.
func (c *cluster) awaitReadyOverTLS(o *operator, s *server) {
	c.t.Helper()
	testutil.Eventually(c.t, s.name+" to be ready", func() error {
		if s.hasExited() {
			c.t.Fatalf("%s ended: %v", s.name, s.cmd.ProcessState)
		}
		got := command{args: words("health --address https://" + s.api), environ: o.environ, dir: o.dir}.run(c.t)
		if got.code != 0 {
			return os.ErrDeadlineExceeded
		}
		return nil
	})
}

// sharedName is the name in all node certificates of docs/install.md.
const sharedName = "sessions.example"
