package cli_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/api/idp/idptest"
	"github.com/hydrastore/hydrastore/cmd/internal/cli"
)

// The warning covers every kind of file with a secret, but only if it is world-readable.
func TestConfigCheck_WarnsOfReadableSecrets(t *testing.T) {
	t.Parallel()
	const key = "dGhlIGtleSBvZiBhbGwgdGVzdHMgb2YgZTJlISEhISE="
	dir := t.TempDir()
	write := func(name, text string, mode os.FileMode) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), mode); err != nil {
			t.Fatal(err)
		}
		if err := os.Chmod(path, mode); err != nil { // regardless of the umask
			t.Fatal(err)
		}
		return path
	}
	openFile, closed := write("open.keys", key, 0o644), write("closed.keys", key, 0o640)
	for name, c := range map[string]struct {
		text    string
		mode    os.FileMode
		warning string // contains the file name; "" = none
	}{
		"a secret in an open configuration": {"gossip: {keys: [" + key + "]}", 0o644, "one.yaml:1: gossip.keys: "},
		"a secret in a closed one":          {"gossip: {keys: [" + key + "]}", 0o640, ""},
		"an open file with a secret": {"gossip: {keys_file: " + openFile + "}", 0o644, "gossip.keys_file: " +
			openFile},
		"a closed file with a secret":       {"gossip: {keys_file: " + closed + "}", 0o644, ""},
		"an open configuration without any": {"node: {name: one}", 0o644, ""},
		"an open file with another password": {"storage: {type: redis, password_file: " + openFile + "}", 0o644,
			"storage.password_file: "},
	} {
		file := write("one.yaml", c.text, c.mode)
		_, stderr, code := newTerminal(t).run("config check " + file)
		unwantedWarning := c.warning == "" && stderr != ""
		if code != 0 || unwantedWarning || !strings.Contains(stderr, c.warning) || strings.Contains(stderr, key) {
			t.Errorf("%s: exit code %d, want 0 and a warning with %q:\n%s", name, code, c.warning, stderr)
		}
	}
	x := newTerminal(t)
	x.environ = append(x.environ, "HYDRASTORE_ADMIN_PASSWORD_FILE="+openFile)
	if _, stderr, _ := x.run("config check"); !strings.Contains(stderr, "HYDRASTORE_ADMIN_PASSWORD_FILE: "+openFile) {
		t.Errorf("the admin's password in an open file: got %q", stderr)
	}
}

func TestConfigCheck_TrustedProxiesHint(t *testing.T) {
	t.Parallel()
	for flags, want := range map[string]bool{
		"--api-listen :8700": true, "--api-listen 192.0.2.1:8700": true, "": false, "--api-listen localhost:8700": false,
		"--api-listen :8700 --api-trusted-proxies 192.0.2.9": false,
	} {
		_, stderr, code := newTerminal(t).run("config check --api-advertise 192.0.2.1:8700 " + flags)
		if code != 0 || strings.Contains(stderr, "api.trusted_proxies") != want {
			t.Errorf("%q: exit code %d, want 0 and a hint: %v\n%s", flags, code, want, stderr)
		}
	}
}

func TestConfigCheck_PassphraseHint(t *testing.T) {
	t.Parallel()
	x := newTerminal(t)
	for _, want := range []bool{true, false} {
		_, stderr, code := x.run("config check --api-cookie-name session")
		if code != 0 || strings.Contains(stderr, "encryption.passphrase") != want {
			t.Errorf("exit code %d, want 0 and a hint: %v\n%s", code, want, stderr)
		}
		x.environ = append(x.environ, "HYDRASTORE_ENCRYPTION_PASSPHRASE=a long enough passphrase")
	}
}

func TestConfigCheck_ProbesProviders(t *testing.T) {
	t.Parallel()
	provider, secretFile := idptest.Start(t), filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(secretFile, []byte(idptest.ClientSecret), 0o600); err != nil {
		t.Fatal(err)
	}
	x := newTerminal(t)
	x.environ = append(x.environ, "HYDRASTORE_OIDC_TIMEOUT=10s", "HYDRASTORE_OIDC_ISSUERS=[{issuer: '"+provider.URL+
		"', client_id: hydrastore, name: corp, allow_all_users: true, client_secret_file: "+secretFile+"}]")
	if _, stderr, code := x.run("config check --probe"); code != 0 || !strings.Contains(stderr, "see end_session") {
		t.Errorf("got the exit code %d, want 0 and a warning:\n%s", code, stderr)
	}
	provider.Change(func(b *idptest.Behaviour) { b.Secret = "another" })
	_, stderr, code := x.run("config check --probe")
	if code != cli.ExitUsage || !strings.Contains(stderr, "rejects the client") {
		t.Errorf("got the exit code %d, want %d and an error:\n%s", code, cli.ExitUsage, stderr)
	}
	if _, stderr, code := x.run("config check"); code != 0 {
		t.Errorf("without --probe: got the exit code %d:\n%s", code, stderr)
	}
}
