package cli_test

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/cmd/internal/cli"
	"github.com/hydrastore/hydrastore/node"
)

// TestClusterKey redirects the key into a world-readable file, as a shell would.
func TestClusterKey(t *testing.T) {
	t.Parallel()
	name := filepath.Join(t.TempDir(), "cluster.key")
	file, err := os.OpenFile(name, os.O_CREATE|os.O_WRONLY, 0o644)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	var errs bytes.Buffer
	program := cli.Program{Args: []string{"cluster", "key"}, Stdin: strings.NewReader(""), Stdout: file, Stderr: &errs}
	if code := program.Run(t.Context()); code != cli.ExitOK {
		t.Fatalf("exit code %d: %s", code, errs.String())
	}
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	if keys, err := node.ParseGossipKeys(strings.Fields(string(text))); err != nil || len(keys) != 1 ||
		len(keys[0]) != 32 {
		t.Errorf("%d keys, %v; want one of 32 bytes", len(keys), err)
	}
	if info, err := file.Stat(); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("mode %v, %v; want 0600: the key grants admin access", info.Mode(), err)
	}
}
