package cluster_test

import (
	"testing"
	"time"
)

// longWait is an election timeout longer than any test, so an earlier election cannot have waited for it.
const longWait = 10 * testTimeout

func TestElection_ImmediateAfterBootstrap(t *testing.T) {
	t.Parallel()
	nodes := newNodes(t, nil, 3)
	for _, n := range nodes {
		n.kill()
		n.cfg.ElectionTimeout = longWait
		n.reopen()
		n.start()
	}
	leaderOf(t, nodes...)
	waitReady(t, nodes...)
}

func TestElection_ImmediateForSoleVoter(t *testing.T) {
	t.Parallel()
	cfg := testConfig(t)
	cfg.BootstrapExpect, cfg.ElectionTimeout = 1, longWait
	n := open(t, nil, cfg).start()
	leaderOf(t, n)
	n.kill()
	n.reopen()
	started := time.Now()
	n.start()
	leaderOf(t, n)
	t.Logf("led %v after its start", time.Since(started))
}
