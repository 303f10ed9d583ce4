package cli_test

import (
	"encoding/pem"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/cmd/internal/cli"
)

// Later commands need neither --address nor --ca-file.
func TestLogin_SavesAddressAndCA(t *testing.T) {
	t.Parallel()
	x := newTerminal(t)
	plain, err := url.Parse("http://" + strings.TrimPrefix(x.environ[0], "HYDRASTORE_ADDRESS="))
	if err != nil {
		t.Fatal(err)
	}
	x.environ = x.environ[1:]
	secure := httptest.NewTLSServer(httputil.NewSingleHostReverseProxy(plain))
	t.Cleanup(secure.Close)
	ca := filepath.Join(t.TempDir(), "ca.pem")
	text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: secure.Certificate().Raw})
	if err := os.WriteFile(ca, text, 0o600); err != nil {
		t.Fatal(err)
	}
	x.must("login ada --password " + password + " --address " + secure.URL + " --ca-file " + ca)
	x.must("whoami")
	if _, stderr, code := x.run("whoami --address " + secure.URL); code == cli.ExitOK {
		t.Errorf("another address is trusted by the saved certificates, too: %s", stderr)
	}
}

// This happens after `hydrastore dev`, which creates an application.
func TestAppAdd_AlreadyExists(t *testing.T) {
	t.Parallel()
	x := newTerminal(t)
	config, _ := startCluster(t, nil)
	x.must("app add shop" + socketOf(config))
	const want = "hydrastore app key shop prints its URL"
	_, stderr, code := x.run("app add shop" + socketOf(config))
	if code != cli.ExitFailure || !strings.Contains(stderr, want) {
		t.Errorf("got exit code %d and %s, want %q", code, stderr, want)
	}
	x.stdin = password
	x.must("user add ann --new-password-file -" + socketOf(config))
	if _, stderr, _ := x.run("app add ann" + socketOf(config)); !strings.Contains(stderr, "another user has this name") {
		t.Errorf("for the name of a user: got %s", stderr)
	}
}
