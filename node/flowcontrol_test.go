package node_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node"
	"github.com/hydrastore/hydrastore/node/batching"
	"github.com/hydrastore/hydrastore/session"
)

// flowControlTimeout is a request timeout with which no hold reaches its limit during a test.
const flowControlTimeout = 10 * waitTimeout

// stuckFollowerCluster is a cluster in which a test can stop one follower's apply.
type stuckFollowerCluster struct {
	*testCluster
	lead, follower int
	stopped        atomic.Pointer[chan struct{}] // each value lets the follower apply once; closed to resume
	registries     [3]*prometheus.Registry
}

func startStuckFollowerCluster(t *testing.T) *stuckFollowerCluster {
	c := &stuckFollowerCluster{}
	c.testCluster = startCluster(t, 3, func(i int, config *node.Config) {
		c.registries[i] = prometheus.NewRegistry()
		config.Registerer = c.registries[i]
		config.RequestTimeout = flowControlTimeout
		config.Cluster.Faults.Apply = func() {
			if steps := c.stopped.Load(); steps != nil && i == c.follower {
				<-*steps
			}
		}
	})
	c.lead = c.leader()
	c.follower = (c.lead + 1) % 3
	return c
}

// stopApply stops the follower's apply until resume is called, which may happen more than once.
func (c *stuckFollowerCluster) stopApply() (resume func()) {
	steps := make(chan struct{})
	c.stopped.Store(&steps)
	return sync.OnceFunc(func() { close(steps) })
}

// applyOnce lets the stopped follower apply its next few entries.
func (c *stuckFollowerCluster) applyOnce() { *c.stopped.Load() <- struct{}{} }

// startExpensiveDeletion deletes a key of an application, with enough declared work to fill a window of flow control.
func (c *stuckFollowerCluster) startExpensiveDeletion(ctx context.Context, application session.Key) <-chan error {
	hash := application.Hash()
	del := &fsmpb.Transaction{Operations: []*fsmpb.Operation{{Name: "del", Args: [][]byte{[]byte("cache")}}}}
	transact := &fsmpb.Transact{Caller: &fsmpb.Caller{KeyHash: hash[:]}, Transactions: []*fsmpb.Transaction{del}}
	done := make(chan error, 1)
	go func() {
		command := &fsmpb.Command{Kind: &fsmpb.Command_Transact{Transact: transact}}
		done <- c.nodes[c.lead].Submit(batching.WithWork(ctx, time.Minute), command)
	}()
	return done
}

func (c *stuckFollowerCluster) createApplication(t *testing.T, name string) session.Key {
	created, err := c.nodes[c.lead].CreateApplication(t.Context(), byOperator, session.Application{Name: name})
	if err != nil {
		t.Fatal(err)
	}
	return created.Key
}

func awaitWrite(t *testing.T, name string, done <-chan error) {
	t.Helper()
	select {
	case err := <-done:
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
	case <-time.After(waitTimeout):
		t.Fatalf("%s still waits", name)
	}
}

// Meanwhile, another application saves its sessions and logs its users out.
func TestFlowControl_ExpensiveWritesWaitForFollowersApply(t *testing.T) {
	t.Parallel()
	c := startStuckFollowerCluster(t)
	shop, other := c.createApplication(t, "shop"), c.application(t)(c.lead)
	resume := c.stopApply()
	defer resume()

	awaitWrite(t, "the first write", c.startExpensiveDeletion(t.Context(), shop))
	second := c.startExpensiveDeletion(t.Context(), shop)
	const observed = 500 * time.Millisecond // outlasts the gap that follows every long entry
	for started := time.Now(); time.Since(started) < observed; {
		execOnSession(t, other, "incr n")
		execOnSession(t, other, "del n")
	}
	if len(second) > 0 {
		t.Fatalf("the second write finished before the follower applied the first: %v", <-second)
	}

	resume()
	awaitWrite(t, "the second write", second)
	if held := metric(t, c.registries[c.lead], "hydrastore_flow_control_seconds_total"); held == 0 {
		t.Error("the metric counts no hold")
	}
}

func TestFlowControl_UnreadyFollowerIsNotWaitedFor(t *testing.T) {
	t.Parallel()
	c := startStuckFollowerCluster(t)
	shop, other := c.createApplication(t, "shop"), c.application(t)(c.lead)
	defer c.stopApply()()
	execOnSession(t, other, "incr n")
	c.clocks[c.follower].advance(2 * flowControlTimeout) // the follower has lacked that write for so long

	awaitWrite(t, "the first write", c.startExpensiveDeletion(t.Context(), shop))
	awaitWrite(t, "the second write", c.startExpensiveDeletion(t.Context(), shop))
}

// The follower applies fewer entries than the log gains. Only the work that the leader reports shows that its lag grows
// by both measures.
func TestFlowControl_ExpensiveWritesWaitForUnreadyFollowerUnlessLagGrows(t *testing.T) {
	t.Parallel()
	c := startStuckFollowerCluster(t)
	shop, other := c.createApplication(t, "shop"), c.application(t)(c.lead)
	defer c.stopApply()()
	execOnSession(t, other, "incr n")
	c.clocks[c.follower].advance(2 * flowControlTimeout)
	advanceFollower := func() {
		execOnSession(t, other, "incr n")
		c.applyOnce()
		c.clocks[c.follower].advance(500 * time.Millisecond)
	}

	testutil.Eventually(t, "a write that waits for the follower", func() bool {
		advanceFollower()
		select {
		case <-c.startExpensiveDeletion(t.Context(), shop):
			return false
		case <-time.After(time.Second): // outlasts the gap that follows every long entry
			return true
		}
	})

	const stepsInThreeTrials = 30 // see raftlog.catchUpTrial
	var latest session.Key
	for i := range stepsInThreeTrials {
		advanceFollower()
		latest = c.createApplication(t, fmt.Sprint("shop", i)) // the earlier ones may still be held
		awaitWrite(t, "an application's first write", c.startExpensiveDeletion(t.Context(), latest))
	}
	awaitWrite(t, "a write after the lag has grown", c.startExpensiveDeletion(t.Context(), latest))
}

func TestReady_ReturnsOnlyOnceFollowerHasCaughtUp(t *testing.T) {
	t.Parallel()
	c := startStuckFollowerCluster(t)
	app, follower := c.application(t)(c.lead), c.nodes[c.follower]
	c.awaitReady(c.follower)
	isReadyWhenBehind := func(by time.Duration) bool {
		testutil.Eventually(t, "the follower catches up", func() bool {
			age, _ := follower.Staleness()
			return age < time.Second
		})
		defer c.stopApply()()
		execOnSession(t, app, "incr n")
		c.clocks[c.follower].advance(by)
		return follower.Ready(false) == nil
	}
	if !isReadyWhenBehind(flowControlTimeout / 2) {
		t.Error("a ready follower lost its readiness within the request timeout")
	}
	if isReadyWhenBehind(2 * flowControlTimeout) {
		t.Error("the follower is ready beyond the request timeout")
	}
	if isReadyWhenBehind(flowControlTimeout / 2) {
		t.Error("the follower became ready with a backlog of half the request timeout")
	}
	c.awaitReady(c.follower)
}
