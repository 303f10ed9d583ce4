package cluster_test

import (
	"bytes"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/cluster"
	"github.com/hydrastore/hydrastore/internal/testutil"
)

// logBuffer captures a node's log at the default level.
type logBuffer struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (b *logBuffer) Write(line []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(line)
}

// has reports whether one line contains all the strings.
func (b *logBuffer) has(texts ...string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	for line := range strings.Lines(b.text.String()) {
		all := true
		for _, text := range texts {
			all = all && strings.Contains(line, text)
		}
		if all {
			return true
		}
	}
	return false
}

// A node that waits for peers reports each unreachable address and the cause.
func TestJoin_ReportsUnreachableAddresses(t *testing.T) {
	t.Parallel()
	other := open(t, nil, testConfig(t))
	other.start()
	logs := new(logBuffer)
	cfg := testConfig(t)
	closed := testutil.ReserveAddress(t)
	cfg.Join, cfg.BootstrapExpect = []string{"no-such-host.invalid:8701", closed, other.PeerAddress()}, 3
	cfg.GossipKeys = [][]byte{[]byte("a different key!")}
	cfg.Logger = slog.New(slog.NewTextHandler(logs, nil))
	n := open(t, nil, cfg).start()
	for name, texts := range map[string][]string{
		"an unknown name":   {"level=WARN", "address=no-such-host.invalid:8701", "cannot be resolved"},
		"a wrong port":      {"level=WARN", "address=" + closed, "connection refused"},
		"another key":       {"level=WARN", "address=" + other.PeerAddress(), "gossip keys"},
		"what it waits for": {"level=INFO", "waiting for 3 nodes", "no-such-host.invalid:8701 is unreachable"},
	} {
		testutil.Eventually(t, "the log to report "+name, func() bool { return logs.has(texts...) })
	}
	testutil.Eventually(
		t,
		"the status to report it too",
		func() bool { return strings.Contains(n.Status().Reason, closed+" is unreachable") },
	)
}

// A rejected node is useless, and operators overlook INFO lines.
func TestJoin_WarnsWhenRejected(t *testing.T) {
	t.Parallel()
	cfg := testConfig(t)
	cfg.Name = "first"
	first := open(t, nil, cfg).start()
	testutil.Eventually(t, "the first node to serve", func() bool { return len(first.Members()) == 1 })
	for name, test := range map[string]struct {
		change func(*cluster.Config)
		want   string
	}{
		"the same name":   {func(c *cluster.Config) { c.Name = "first" }, "give this node another name"},
		"another cluster": {func(c *cluster.Config) { c.ClusterName = "other" }, "change cluster.join or cluster.name"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			logs, cfg := new(logBuffer), testConfig(t)
			cfg.Name, cfg.Join, cfg.BootstrapExpect = "second", []string{first.PeerAddress()}, 0
			cfg.Logger = slog.New(slog.NewTextHandler(logs, nil))
			test.change(&cfg)
			open(t, nil, cfg).start()
			testutil.Eventually(t, "a warning", func() bool { return logs.has("level=WARN", test.want) })
		})
	}
}

func TestBootstrap_WarnsOfEqualNames(t *testing.T) {
	t.Parallel()
	logs, nodes := new(logBuffer), threeNodes(t, nil)
	for _, n := range nodes {
		n.kill()
		n.cfg.Name, n.cfg.Logger = "vm", slog.New(slog.NewTextHandler(logs, nil))
		n.reopen()
		n.start()
	}
	testutil.Eventually(t, "a warning", func() bool { return logs.has("level=WARN", "another name (node.name)") })
}

// A short time without a leader is normal after a start.
func TestStart_LogsNoWarning(t *testing.T) {
	t.Parallel()
	logs, began := new(logBuffer), time.Now()
	nodes := threeNodes(t, nil)
	for _, n := range nodes {
		n.kill()
		n.cfg.Logger = slog.New(slog.NewTextHandler(logs, nil))
		n.reopen()
		n.start()
	}
	waitReady(t, nodes...)
	if took := time.Since(began); took < 5*time.Second && logs.has("does not know this node") {
		// after that the message is expected
		t.Errorf("a start of %v reported that the leader does not know the node", took)
	}
}
