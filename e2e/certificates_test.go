package e2e_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

// TestCertificatesOfTheCommand makes a CA and three nodes' certificates as an operator does, starts the nodes with
// them, and talks to each over TLS. Then it renews a certificate under a running node.
func TestCertificatesOfTheCommand(t *testing.T) {
	t.Parallel()
	folder := t.TempDir()
	o := &operator{t: t, home: folder, environ: []string{"HYDRASTORE_CA_FILE=" + filepath.Join(folder, "ca.pem")}}
	o.does(0, "cert ca", "")
	c := &cluster{t: t, dir: shortDir(t), changes: func(i int, settings fields) {
		name := "n" + string(rune('1'+i)) + ".example"
		files := fields{"cert_file": filepath.Join(folder, name+".pem"), "key_file": filepath.Join(folder, name+".key")}
		settings["api"].(fields)["tls"] = files
		settings["peer"].(fields)["tls"] = fields{
			"cert_file": files["cert_file"], "key_file": files["key_file"], "ca_file": filepath.Join(folder, "ca.pem"),
		}
	}}
	for range 3 {
		o.does(0, "cert node "+c.place().name+".example", "")
	}
	for i := range c.nodes {
		c.configure(i, c.peers(), len(c.nodes))
		c.nodes[i].start()
	}
	for _, s := range c.nodes {
		c.awaitReadyOverTLS(o, s)
	}
	o.environ = append(o.environ, "HYDRASTORE_ADDRESS=https://"+c.nodes[1].api)
	o.does(0, "login admin --password-file -", adminPassword+"\n")
	var status body
	if o.reads("cluster members --address https://"+c.nodes[2].api, &status); len(status.Members) != 3 {
		t.Errorf("got the members %+v, want three", status.Members)
	}

	out := o.does(0, "cert node n1.example --address sessions.example", "")
	if !strings.Contains(out, "renewed") {
		t.Errorf("another name gives no new certificate:\n%s", out)
	}
	o.does(0, "health --address https://"+c.nodes[0].api, "")
	if log := c.nodes[0].log(); !strings.Contains(log, "certificate files reloaded") {
		t.Error("the running node has not read its new certificate")
	}
}

// awaitReadyOverTLS waits with the command that health checks use.
func (c *cluster) awaitReadyOverTLS(o *operator, s *server) {
	c.t.Helper()
	testutil.Eventually(c.t, s.name+" to be ready", func() error {
		if s.hasExited() {
			c.t.Fatalf("%s ended: %v", s.name, s.cmd.ProcessState)
		}
		got := command{args: words("health --address https://" + s.api), environ: o.environ, dir: o.home}.run(c.t)
		if got.code != 0 {
			return os.ErrDeadlineExceeded
		}
		return nil
	})
}
