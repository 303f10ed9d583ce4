package node_test

import (
	"context"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node"
	"github.com/hydrastore/hydrastore/session"
)

// blockApply makes the apply goroutine of node lead block with the state's lock, until release is called.
func (c *testCluster) blockApply(lead int) (release func()) {
	t := c.t
	t.Helper()
	app, err := c.nodes[lead].CreateApplication(t.Context(), operator, session.Application{Name: "shop"})
	if err != nil {
		t.Fatal(err)
	}
	conn, err := c.nodes[(lead+1)%3].OpenKeyspace(t.Context(), contract.Call{Key: app.Key}, "")
	if err != nil {
		t.Fatal(err)
	}
	locked, release := context.WithCancel(t.Context())
	c.nodes[lead].OnKeyspaceEvent("shop", func() { <-locked.Done() })
	publish := contract.Transaction{Commands: []contract.Command{{Name: "publish", Args: []string{"channel", "x"}}}}
	if err := conn.Exec(t.Context(), []contract.Transaction{publish})[0].Err; err != nil {
		t.Fatal(err)
	}
	return release
}

func TestLeader_ReplicatesNextEntryDuringApply(t *testing.T) {
	t.Parallel()
	const round = waitTimeout / 4 // a stuck leader yields after four, so it keeps leading until the login's deadline
	c := startCluster(t, 3, func(_ int, config *node.Config) { config.Cluster.ElectionTimeout = round })
	lead := c.leader()
	defer c.blockApply(lead)()
	ctx, cancel := context.WithTimeout(t.Context(), 2*round)
	defer cancel()
	if _, err := c.nodes[(lead+1)%3].Login(ctx, operator, session.Login{User: "ada", Trusted: true}); err != nil {
		t.Errorf("a login while the leader applies the previous entry: %v", err)
	}
}

// The timeout exceeds that of a call to the leader, so the follower has sent its batch twice.
func TestLeader_DropsWritesThatWouldFinishTooLate(t *testing.T) {
	t.Parallel()
	const round = waitTimeout / 4
	c := startCluster(t, 3, func(_ int, config *node.Config) { config.Cluster.ElectionTimeout = round })
	lead := c.leader()
	follower := c.nodes[(lead+1)%3]
	login := func(user string, timeout time.Duration) error {
		ctx, cancel := context.WithTimeout(t.Context(), timeout)
		defer cancel()
		_, err := follower.Login(ctx, operator, session.Login{User: user, Trusted: true})
		return err
	}
	release := c.blockApply(lead)
	defer release()
	if err := login("ada", round); err != nil { // the leader proposes no further entry
		t.Fatal(err)
	}
	if err := login("bob", 4*time.Second); session.CodeOf(err) != session.CodeNoQuorum {
		t.Errorf("a login that waits at the leader: got %v, want no quorum", err)
	}
	release()
	if err := login("eve", round); err != nil {
		t.Fatal(err)
	}
	page, err := follower.ListSessions(t.Context(), operator, session.Filter{User: "bob"}, session.PageRequest{})
	if err != nil || len(page.Items) > 0 {
		t.Errorf("the rejected login has the sessions %v, %v", page.Items, err)
	}
}

func TestStuckLeader_YieldsAndIsNotReady(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, nil)
	lead := c.leader()
	other := (lead + 1) % 3
	release := c.blockApply(lead)
	defer release()
	if _, err := c.nodes[other].Login(t.Context(), operator, session.Login{User: "ada", Trusted: true}); err != nil {
		t.Fatalf("a login at another node: %v", err)
	}
	advanceTogether(c.clocks, 2*waitTimeout)
	for _, forLocalReads := range []bool{false, true} {
		if err := c.nodes[lead].Ready(forLocalReads); err == nil || !strings.Contains(err.Error(), "stuck or far behind") {
			t.Errorf("the stuck node reports %v", err)
		}
	}
	c.awaitReady(other)
	release()
	c.awaitReady(lead)
}

func TestReady_FollowerThatCannotConnectToLeader(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, func(_ int, config *node.Config) { config.RequestTimeout = 5 * time.Second })
	follower := (c.leader() + 1) % 3
	for other := range c.nodes {
		c.nets.cutDials(follower, other)
	}
	testutil.Eventually(t, "the follower to be unready", func() bool {
		err := c.nodes[follower].CheckServing()
		return err != nil && strings.Contains(err.Error(), "cannot connect to the leader")
	})
	c.heal()
	c.awaitReady(follower)
}

// A slow name lookup exceeds the dial timeout for calls, but not that of Raft.
func TestYield_LeaderCanDialOnlyForRaft(t *testing.T) {
	t.Parallel()
	var slow [3]atomic.Bool
	c := startCluster(t, 3, func(i int, config *node.Config) {
		dial := config.Cluster.Faults.Dial
		config.Cluster.Faults.Dial = func(ctx context.Context, address string) (net.Conn, error) {
			if deadline, _ := ctx.Deadline(); slow[i].Load() && time.Until(deadline) < 3*electionTimeout {
				return nil, context.DeadlineExceeded
			}
			return dial(ctx, address)
		}
	})
	leader := c.leader()
	slow[leader].Store(true)
	c.isolate(leader)
	c.heal()
	testutil.Eventually(t, "another leader", func() bool { return c.leader() != leader })
}
