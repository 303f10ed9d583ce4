//go:build integration

package e2e_test

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node/storelog/redis/redistest"
)

// The old Redis and the cluster have certificates from different private CAs.
func TestImport_TrustsTheGivenCAs(t *testing.T) {
	t.Parallel()
	testutil.RequireProgram(t, "redis-server")
	old, err := redistest.Start(t.Context(), t.TempDir(), redistest.Options{TLS: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(old.Stop)
	dir, ca := t.TempDir(), testutil.NewCA()
	cert, err := ca.Issue(dir, "127.0.0.1", time.Now().Add(time.Hour))
	if err != nil {
		t.Fatal(err)
	}
	c := &cluster{t: t, dir: shortDir(t), redis: true, changes: func(_ int, settings fields) {
		settings["api"].(fields)["tls"] = fields{"cert_file": cert.Cert, "key_file": cert.Key}
	}}
	node := c.allocateNode()
	c.configure(0, c.peers(), 1)
	node.start()
	var target string
	testutil.Eventually(t, "the application", func() error {
		done := command{args: words("app add shop --socket " + node.dir + "/operator.sock")}.run(t)
		target = strings.TrimSpace(done.stdout)
		if done.code != 0 {
			return errors.New(done.stderr)
		}
		return nil
	})
	login, _ := json.Marshal(fields{"ca_file": filepath.Join(dir, "ca.pem")})
	for name, text := range map[string]string{
		"ca.pem": string(ca.PEM()), "login.json": string(login),
		"old.url": "rediss://" + old.Address(), "new.url": target, "plain.url": "redis://" + old.Address(),
		"old-ca.url": "rediss://" + old.Address() + "?ssl_ca_certs=" + old.CAFile(),
		"new-ca.url": target + "?ssl_ca_certs=ca.pem", "other.url": "rediss://" + old.Address() + "?ssl=true",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	importBoth := "import --from-file old.url --to-file new.url --from-ca-file " + old.CAFile()
	for _, test := range []struct{ line, variable, wantError string }{
		{line: "app check --from-file old.url", wantError: "--ca-file"},
		{line: "app check --from-file old.url --ca-file " + old.CAFile()},
		{line: "app check --from-file old.url --from-ca-file " + old.CAFile()},
		{line: "app check --from-file old.url", variable: "HYDRASTORE_CA_FILE=" + old.CAFile()},
		{line: "app check --from-file plain.url --from-ca-file ca.pem", wantError: "rediss://"},
		{line: "app check --from-file other.url", wantError: "unsupported parameter"},
		{line: importBoth, wantError: "unknown authority"},
		{line: importBoth + " --ca-file ca.pem"},
		{line: importBoth, variable: "HYDRASTORE_CA_FILE=ca.pem"},
		{line: importBoth, variable: "HYDRASTORE_LOGIN_FILE=login.json"},
		{line: "import --from-file old-ca.url --to-file new-ca.url"},
	} {
		done := command{args: words(test.line), environ: strings.Fields(test.variable), dir: dir}.run(t)
		if failed := done.code != 0; failed != (test.wantError != "") || !strings.Contains(done.stderr, test.wantError) {
			t.Errorf("%s %s: got exit code %d and %q, want the error %q",
				test.variable, test.line, done.code, done.stderr, test.wantError)
		}
	}
}
