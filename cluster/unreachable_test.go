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

// logBook keeps what a node logs at the normal level.
type logBook struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (b *logBook) Write(line []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(line)
}

// has reports whether a line holds all of the texts.
func (b *logBook) has(texts ...string) bool {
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

// TestAWrongJoinListSaysWhy: a node that waits for others names each address that does not answer, and the cause.
func TestAWrongJoinListSaysWhy(t *testing.T) {
	t.Parallel()
	other := open(t, nil, testConfig(t))
	other.start()
	book := new(logBook)
	cfg := testConfig(t)
	closed := freeAddress(t)
	cfg.Join, cfg.BootstrapExpect = []string{"no-such-host.invalid:8701", closed, other.PeerAddress()}, 3
	cfg.GossipKeys = [][]byte{[]byte("a different key!")}
	cfg.Logger = slog.New(slog.NewTextHandler(book, nil))
	n := open(t, nil, cfg).start()
	for name, texts := range map[string][]string{
		"an unknown name":   {"level=WARN", "address=no-such-host.invalid:8701", "cannot be resolved"},
		"a wrong port":      {"level=WARN", "address=" + closed, "connection refused"},
		"another key":       {"level=WARN", "address=" + other.PeerAddress(), "gossip keys"},
		"what it waits for": {"level=INFO", "waiting for 3 nodes", "no-such-host.invalid:8701 does not answer"},
	} {
		testutil.Eventually(t, "the log to tell of "+name, func() bool { return book.has(texts...) })
	}
	testutil.Eventually(
		t,
		"the status to say it, too",
		func() bool { return strings.Contains(n.Status().Reason, closed+" does not answer") },
	)
}

// TestARefusedNodeSaysWhy: a node that the cluster does not let in is of no use, and nobody looks at lines of level
// INFO.
func TestARefusedNodeSaysWhy(t *testing.T) {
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
			book, cfg := new(logBook), testConfig(t)
			cfg.Name, cfg.Join, cfg.BootstrapExpect = "second", []string{first.PeerAddress()}, 0
			cfg.Logger = slog.New(slog.NewTextHandler(book, nil))
			test.change(&cfg)
			open(t, nil, cfg).start()
			testutil.Eventually(t, "a warning", func() bool { return book.has("level=WARN", test.want) })
		})
	}
}

// TestAStartIsQuiet: there is no leader for a moment, which is no news.
func TestAStartIsQuiet(t *testing.T) {
	t.Parallel()
	book, began := new(logBook), time.Now()
	nodes := trio(t, nil)
	for _, n := range nodes {
		n.kill()
		n.cfg.Logger = slog.New(slog.NewTextHandler(book, nil))
		n.reopen()
		n.start()
	}
	waitReady(t, nodes...)
	if took := time.Since(began); took < 5*time.Second && book.has("does not know this node") { // after that it is news
		t.Errorf("a start of %v says that nobody knows the node", took)
	}
}
