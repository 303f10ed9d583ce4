package cli_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/api"
	"github.com/hydrastore/hydrastore/cmd/internal/cli"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// TestOperatorSocket checks that access to the node's socket needs no login.
func TestOperatorSocket(t *testing.T) {
	t.Parallel()
	x := newTerminal(t)
	server := newAPI(t, x.node)
	dir, err := os.MkdirTemp("", "hs") // socket paths must be short
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	socket := filepath.Join(dir, "s")
	listener, err := api.ListenOperatorSocket(socket)
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- server.ServeOperatorSocket(listener) }()
	t.Cleanup(func() {
		if err := server.Shutdown(t.Context()); err != nil {
			t.Log(err) // the test's context is done; the listener is closed anyway
		}
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	x.environ = []string{"HYDRASTORE_NEW_PASSWORD=long-enough"}
	x.must("user passwd ada --socket " + socket)
	x.environ = []string{"HYDRASTORE_SOCKET=" + socket}
	if out := x.must("cluster members"); !strings.Contains(out, "leader one") {
		t.Errorf("got %s", out)
	}
	_, err = x.node.Login(t.Context(), contract.Call{}, session.Login{User: "ada", Password: "long-enough"})
	check(t, err)
	if out := x.must("cluster open"); !strings.Contains(out, "cluster reopened: 3 users, 1 session") {
		t.Errorf("got %s", out)
	}
	for _, line := range []string{"whoami", "logout", "login ada", "bench check"} {
		if _, stderr, code := x.run(line); code != cli.ExitUsage {
			t.Errorf("%s: got exit code %d, want 2: %s", line, code, stderr)
		}
	}
}
