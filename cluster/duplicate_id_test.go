package cluster_test

import (
	"errors"
	"os"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/cluster"
	"github.com/hydrastore/hydrastore/internal/testutil"
)

// copyOf creates a node at a new address from a copy of n's data directory. n must be stopped.
func copyOf(t *testing.T, n *node) *node {
	t.Helper()
	c := &node{t: t, cfg: n.cfg, net: n.net, dead: true}
	c.cfg.Dir = t.TempDir()
	if err := os.CopyFS(c.cfg.Dir, os.DirFS(n.cfg.Dir)); err != nil {
		t.Fatal(err)
	}
	c.cfg.PeerListen = testutil.ReserveAddress(t)
	t.Cleanup(c.kill)
	return c
}

// A node and a copy of its directory both start. The first stays a member. The original rejoins once the copy is gone.
func TestDuplicateID_RejectsCopiedDataDir(t *testing.T) {
	t.Parallel()
	for name, known := range map[string]bool{"at its start": true, "by the others": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			net := newNetwork()
			nodes := bootstrapped(t, net)
			n := others(nodes, leaderOf(t, nodes...))[0]
			n.kill()
			second := copyOf(t, n)
			n.reopen()
			n.start()
			index := write(t, 1, nodes...)
			if err := n.WaitApplied(t.Context(), index); err != nil {
				t.Fatal(err)
			}

			if !known {
				net.partition([]*node{second}, []*node{n}) // the copy cannot reach the original
			}
			rejected := startDuplicate(t, second, !known)
			if !errors.Is(rejected, cluster.ErrDuplicateID) {
				t.Errorf("the second process with the node's id: %v, want ErrCopy", rejected)
			}
			if at := addressAt(leaderOf(t, nodes...), n); at != n.PeerAddress() {
				t.Errorf("the leader has the node at %s, want %s", at, n.PeerAddress())
			}
			index = write(t, 2, nodes...)
			if err := n.WaitApplied(t.Context(), index); err != nil {
				t.Fatal(err)
			}

			n.kill()
			second.kill()
			net.heal(nil)
			second.cfg.Fatal = testConfig(t).Fatal
			second.reopen() // now its incarnation exceeds the original's
			second.start()
			testutil.Eventually(
				t,
				"the copy is the member",
				func() bool { return addressAt(leaderOf(t, others(nodes, n)...), n) == second.PeerAddress() },
			)
			second.kill()
			n.reopen()
			n.start()
			testutil.Eventually(
				t,
				"the node is the member again",
				func() bool { return addressAt(leaderOf(t, nodes...), n) == n.PeerAddress() },
			)
			index = write(t, 3, nodes...)
			if err := n.WaitApplied(t.Context(), index); err != nil {
				t.Fatal(err)
			}
		})
	}
}

// startDuplicate starts a copy and returns the error that stops it. If late, only the other members can detect it.
func startDuplicate(t *testing.T, second *node, late bool) error {
	t.Helper()
	fatal := make(chan error, 1)
	second.cfg.Fatal = func(err error) { fatal <- err }
	second.reopen()
	if err := second.Start(t.Context()); err != nil {
		return err
	}
	if !late {
		t.Error("it was started")
	}
	select {
	case err := <-fatal:
		return err
	case <-time.After(testTimeout):
		return errors.New("the copy was not rejected")
	}
}

// addressAt returns member's address as known to at.
func addressAt(at, member *node) string {
	for _, m := range at.Members() {
		if m.ID == member.NodeID() {
			return m.PeerAddress
		}
	}
	return ""
}
