package node_test

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/cluster"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node"
	"github.com/hydrastore/hydrastore/session"
)

// hangingDisk blocks log writes while hangs returns true, until it is released.
type hangingDisk struct {
	hangs    atomic.Pointer[func() bool]
	released chan struct{}
}

func (d *hangingDisk) BeforeWrite(op cluster.DiskOp) error {
	for op == cluster.DiskAppend {
		if hangs := d.hangs.Load(); hangs == nil || !(*hangs)() {
			return nil
		}
		select {
		case <-d.released:
			return nil
		case <-time.After(time.Millisecond):
		}
	}
	return nil
}

func (d *hangingDisk) AfterWrite(cluster.DiskOp) error { return nil }

// A node with a hung disk that knows the current time still serves reads while the others remove expired sessions. It
// has applied everything that decides which sessions are active, and reads do not wait for cleanup entries.
//
// A new leader starts with an entry that such a node cannot store, so an attempt counts only if the leader did not
// change.
func TestCheck_DoesNotWaitForRemovals(t *testing.T) {
	t.Parallel()
	for range 5 {
		if readsWhileOthersRemove(t) {
			return
		}
	}
	t.Fatal("another node came to lead in each of five tries")
}

// readsWhileOthersRemove reports whether one node led from the disk hang until the end.
func readsWhileOthersRemove(t *testing.T) bool {
	t.Helper()
	const ending = 2000
	disks := make([]*hangingDisk, 3)
	c := startCluster(t, 3, func(i int, config *node.Config) {
		disks[i] = &hangingDisk{released: make(chan struct{})}
		config.Cluster.Faults.Disk = disks[i]
	})
	app := c.service(0)
	c.policy(0, "hour", session.PolicyChange{IdleTimeout: ptr(time.Hour)})
	c.policy(0, "day", session.PolicyChange{IdleTimeout: ptr(24 * time.Hour), AbsoluteLifetime: ptr(48 * time.Hour)})
	kept := c.trustedLogin(app, 0, "day")
	ended := c.trustedLogin(app, 0, "hour")
	var work sync.WaitGroup
	for range 100 {
		work.Go(func() {
			for range ending / 100 {
				if _, err := c.nodes[0].Login(t.Context(), app, session.Login{User: "ada", Trusted: true,
					Policy: "hour"}); err != nil {
					t.Error(err)
				}
			}
		})
	}
	work.Wait()

	lead := c.leader()
	term := c.term(lead)
	slow := (lead + 1) % 3
	past := c.nodes[slow].ReplicatedMS() + time.Hour.Milliseconds()
	nodes := slices.Clone(c.nodes)
	knows := func(i int) bool { return nodes[i].ReplicatedMS() > past }
	for i, disk := range disks {
		hangs := func() bool { return knows(slow) }
		if i != slow { // no removal may follow until the slow node knows, or it would get both at once
			hangs = func() bool { return knows(i) && !knows(slow) }
		}
		disk.hangs.Store(&hangs)
		defer close(disk.released)
	}
	// Running time would be written to the log during the removals, and a node with a hung disk cannot store it.
	c.freeze()
	c.advance(2 * time.Hour)
	testutil.Eventually(t, "the leader has removed all that ended", func() error {
		if n := c.nodes[lead].SessionCount(); n > ending/2 {
			return fmt.Errorf("%d sessions are left", n)
		}
		return nil
	})
	if n := c.nodes[slow].SessionCount(); n < ending/2 {
		t.Fatalf("the node whose disk hangs has %d sessions left: it does not hang", n)
	}
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	_, active := c.nodes[slow].Peek(ctx, with(kept.Key))
	_, dead := c.nodes[slow].Peek(ctx, with(ended.Key))
	if c.term(lead) != term {
		return false
	}
	if active != nil {
		t.Errorf("an active session at the node whose disk hangs: %v", active)
	}
	if session.CodeOf(dead) != session.CodeUnauthenticated {
		t.Errorf("an ended session, not removed yet: %v, want %s", dead, session.CodeUnauthenticated)
	}
	return true
}

// term returns node i's Raft term.
func (c *testCluster) term(i int) uint64 {
	c.t.Helper()
	s, err := c.nodes[i].ClusterStatus(c.t.Context(), operator)
	if err != nil {
		c.t.Fatal(err)
	}
	return s.Term
}

// Automation replaces one node after another, each with an empty disk, and waits only for readiness. If a non-voter
// were ready, the second replacement would lose the quorum permanently.
func TestReady_RollingReplacementKeepsQuorum(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, nil)
	admin := c.admin(0)
	for _, i := range []int{2, 1} {
		c.stop(i)
		c.dirs[i] = t.TempDir()
		c.start(i)
		c.awaitReady(i)
		status, err := c.nodes[i].ClusterStatus(t.Context(), admin)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range status.Members {
			if m.Role == session.NonVoter || len(status.Members) != 3 {
				t.Fatalf("node %d is ready with the members %+v, want three voters", i+1, status.Members)
			}
		}
	}
}
