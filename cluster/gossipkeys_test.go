package cluster_test

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/hydrastore/hydrastore/cluster"
	"github.com/hydrastore/hydrastore/internal/testutil"
)

// keysFileOf returns the key file of a node without configured keys.
func keysFileOf(cfg cluster.Config) string { return filepath.Join(cfg.Dir, "gossip.keys") }

// keyless returns the configuration of a single node without keys.
func keyless(t *testing.T) cluster.Config {
	t.Helper()
	cfg := testConfig(t)
	cfg.PeerListen, cfg.GossipKeys = testutil.ReserveAddress(t), nil
	return cfg
}

func readFile(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// The key is private and survives restarts. A node can join with a copy of it, but not without.
func TestGossipKeys_SingleNodeGeneratesKey(t *testing.T) {
	t.Parallel()
	first := open(t, nil, keyless(t)).start()
	write(t, 1, first)
	drawn := readFile(t, keysFileOf(first.cfg))
	if info, err := os.Stat(keysFileOf(first.cfg)); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the file of the key: %v, %v; want mode 0600", info.Mode(), err)
	}
	first.kill()
	first.reopen()
	first.start()
	if again := readFile(t, keysFileOf(first.cfg)); again != drawn {
		t.Error("a restart changed the key")
	}

	join := func(key string) (*node, *logLines) {
		cfg, logs := keyless(t), new(logLines)
		cfg.Join, cfg.BootstrapExpect, cfg.Logger = []string{
			first.cfg.PeerListen,
		}, 0, slog.New(
			slog.NewTextHandler(logs, nil),
		)
		if err := os.WriteFile(keysFileOf(cfg), []byte(key), 0o600); err != nil {
			t.Fatal(err)
		}
		return open(t, nil, cfg).start(), logs
	}
	outsider, logs := join(cluster.NewGossipKey())
	testutil.Eventually(
		t,
		"the node with the wrong key logs which file to change",
		func() bool { return strings.Contains(logs.String(), keysFileOf(outsider.cfg)) },
	)
	if outsider.ClusterID() != "" {
		t.Error("a node with a key of its own was let in")
	}
	second, _ := join(drawn)
	waitReady(t, first, second)
	write(t, 2, first, second)

	// Once other nodes share the key, it cannot be regenerated.
	first.kill()
	if err := os.Remove(keysFileOf(first.cfg)); err != nil {
		t.Fatal(err)
	}
	wantOpenError(t, first.cfg, "copy the file from another node")
	if err := os.WriteFile(keysFileOf(first.cfg), []byte(drawn), 0o600); err != nil {
		t.Fatal(err)
	}
	first.reopen()
	first.start()
	write(t, 3, first, second)
}

// No other node has the key, so a new one works as well. The same applies to a data directory that never had one.
func TestGossipKeys_SingleNodeReplacesLostKey(t *testing.T) {
	t.Parallel()
	n := open(t, nil, keyless(t)).start()
	write(t, 1, n)
	n.kill()
	lost := readFile(t, keysFileOf(n.cfg))
	if err := os.Remove(keysFileOf(n.cfg)); err != nil {
		t.Fatal(err)
	}
	n.reopen()
	n.start()
	write(t, 2, n)
	if drawn := readFile(t, keysFileOf(n.cfg)); drawn == lost {
		t.Error("the key that was lost is there again")
	}
}

func TestGossipKeys_Required(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		file  string // "" = none, "/" = a directory, which cannot be read
		join  bool
		wants string
	}{
		"others to join": {join: true, wants: "hydrastore cluster key"},
		"unreadable":     {file: "/", wants: "gossip.keys_file"},
		"corrupt":        {file: "half a k", wants: "is corrupt"},
		"empty":          {file: "\n", wants: "is corrupt"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cfg := keyless(t)
			if tc.join {
				cfg.Join, cfg.BootstrapExpect = []string{cfg.PeerListen, testutil.ReserveAddress(t)}, 2
			}
			var err error
			switch tc.file {
			case "":
			case "/":
				err = os.Mkdir(keysFileOf(cfg), 0o700)
			default:
				err = os.WriteFile(keysFileOf(cfg), []byte(tc.file), 0o600)
			}
			if err != nil {
				t.Fatal(err)
			}
			if err := cfg.CheckGossipKeys(); (err != nil) != tc.join {
				t.Errorf("check of the configuration: %v, want an error %v", err, tc.join)
			}
			wantOpenError(t, cfg, tc.wants)
		})
	}
}

// wantOpenError checks that opening a node fails with an error that names the next step.
func wantOpenError(t *testing.T, cfg cluster.Config, wants string) {
	t.Helper()
	c, err := cluster.Open(cfg, new(register))
	if err == nil {
		c.Shutdown(t.Context())
		t.Fatalf("the node opened, want an error with %q", wants)
	}
	if !strings.Contains(err.Error(), wants) {
		t.Errorf("error = %v, want one with %q", err, wants)
	}
}

// logLines is a log that a test can read while it is written.
type logLines struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *logLines) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(line)
}

func (l *logLines) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}
