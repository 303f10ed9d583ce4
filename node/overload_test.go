package node_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node"
	"github.com/hydrastore/hydrastore/session"
)

// These tests are not parallel: their floods would take the processors from all others.

// withTinyQueues lets a few clients overload a node.
func withTinyQueues(config *node.Config) {
	config.Limits.QueueCommands, config.Limits.BatchCommands, config.Limits.BatchesInFlight = 2, 2, 2
}

// flood increments one counter from many clients of an application of its own. Half of them have very short deadlines.
type flood struct {
	served, shed, unknown atomic.Int64
}

// startFlood overloads the nodes that run now. The returned function ends the flood, and fails the test unless it was
// shed and no rejected increment was applied.
func (c *testCluster) startFlood(t *testing.T) (stop func()) {
	connect := c.namedApplication(t, "flood")
	ctx, cancel := context.WithCancel(t.Context())
	var f flood
	var clients sync.WaitGroup
	for i := range 18 {
		conn := connect(i % 3)
		timeout := []time.Duration{5 * time.Millisecond, time.Minute}[i/9]
		clients.Go(func() { f.client(ctx, conn, timeout) })
	}
	return func() {
		testutil.Eventually(t, "overload", func() error {
			if f.shed.Load() == 0 || f.served.Load() == 0 {
				return errors.New("the flood was not both served and shed")
			}
			return nil
		})
		cancel()
		clients.Wait()
		var counter int64
		testutil.Eventually(t, "the counter", func() (err error) {
			counter, err = keyOperation{key: "n", kind: "get"}.run(t.Context(), connect(0))
			return err
		})
		t.Logf("flood: %d served, %d shed, %d unknown", f.served.Load(), f.shed.Load(), f.unknown.Load())
		if counter < f.served.Load() || counter > f.served.Load()+f.unknown.Load() {
			t.Errorf("the counter is %d, want the served increments and at most the unknown ones", counter)
		}
	}
}

func (f *flood) client(ctx context.Context, conn contract.Keyspace, maxTimeout time.Duration) {
	for ctx.Err() == nil {
		request, cancel := context.WithTimeout(ctx, rand.N(maxTimeout))
		_, err := keyOperation{"n", "incr", 1}.run(request, conn)
		cancel()
		switch session.CodeOf(err) {
		case "":
			f.served.Add(1)
			continue
		case session.CodeOverloaded:
			f.shed.Add(1)
		case session.CodeOutcomeUnknown:
			f.unknown.Add(1)
		}
		time.Sleep(50 * time.Millisecond) // a client's backoff
	}
}

func TestKeyspace_LinearizableUnderOverload(t *testing.T) {
	c := startCluster(t, 3, func(_ int, config *node.Config) { withTinyQueues(config) })
	defer c.startFlood(t)()
	c.checkKeyspaceLinearizable(t)
}

func TestSessions_LinearizableUnderOverload(t *testing.T) {
	c := startCluster(t, 3, func(_ int, config *node.Config) {
		withRegisterPolicy(config)
		withTinyQueues(config)
	})
	keys := c.createRegisters(t)
	defer c.startFlood(t)()
	c.checkSessionsLinearizable(t, keys)
}

// A load balancer must not take away nodes that shed load, or the others would get all of it.
func TestReady_HoldsWhileLoadIsShed(t *testing.T) {
	c := startCluster(t, 3, func(_ int, config *node.Config) { withTinyQueues(config) })
	defer c.startFlood(t)()
	for i, n := range c.nodes {
		var latest uint64
		testutil.Eventually(t, "a node that is ready while it sheds load", func() error {
			previous := latest
			latest = shedCount(t, n)
			err := n.Ready(false)
			if previous == 0 || latest == previous {
				return errors.Join(fmt.Errorf("node %d has shed nothing since the last look", i), err)
			}
			return err
		})
	}
}

func shedCount(t *testing.T, n *node.Node) (count uint64) {
	status, err := n.ClusterStatus(t.Context(), contract.Call{Operator: true})
	if err != nil {
		t.Fatal(err)
	}
	for _, shed := range status.Shed {
		count += shed.Count
	}
	return count
}
