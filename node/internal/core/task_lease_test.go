package core_test

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/node/batching"
	"github.com/hydrastore/hydrastore/node/internal/core"
	"github.com/hydrastore/hydrastore/session"
)

// leaseCluster is nodes that share one state machine and one goroutine.
type leaseCluster struct {
	machine *fsm.Machine
	index   uint64
	nodes   []*leaseNode
}

type leaseNode struct {
	core.Log
	id      string
	cluster *leaseCluster
	lease   *core.TaskLease
}

func newLeaseCluster(ids ...string) *leaseCluster {
	c := &leaseCluster{machine: fsm.New(fsm.Options{})}
	for _, id := range ids {
		n := &leaseNode{id: id, cluster: c}
		config := core.Config{RequestTimeout: time.Second, CommandBytes: 1 << 16}
		n.lease = core.New(config, c.machine, n).NewTaskLease("task", n)
		c.nodes = append(c.nodes, n)
	}
	return c
}

func (n *leaseNode) NodeID() string                          { return n.id }
func (n *leaseNode) Members() []session.Member               { return make([]session.Member, len(n.cluster.nodes)) }
func (*leaseNode) NowMS() int64                              { return time.Now().UnixMilli() }
func (*leaseNode) WaitApplied(context.Context, uint64) error { return nil }

func (n *leaseNode) Submit(_ context.Context, command *fsmpb.Command) (*fsmpb.Result, uint64, error) {
	encoded, err := proto.Marshal(command)
	if err != nil {
		return nil, 0, err
	}
	c := n.cluster
	c.index++
	batch := batching.AppendEncodedBatch(nil, n.id, 1, c.index, [][]byte{encoded})
	entry := batching.AppendEncodedEntry(nil, c.machine.FormatLevel(), n.NowMS(), 1, [][]byte{batch})
	applied, err := c.machine.Apply(c.index, 1, entry)
	if err != nil {
		return nil, 0, err
	}
	return applied.Batches[0].Results[0], c.index, nil
}

// poll lets the nodes ask for the lease once a second, in order. It returns how often each has held it.
func (c *leaseCluster) poll(t *testing.T, seconds int, failing ...string) map[string]int {
	t.Helper()
	counts := map[string]int{}
	for range seconds {
		for _, n := range c.nodes {
			held, err := n.lease.Hold(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			if held {
				counts[n.id]++
			}
			if held && slices.Contains(failing, n.id) {
				n.lease.RecordFailure()
			}
		}
		time.Sleep(time.Second)
	}
	return counts
}

func TestTaskLease_MovesToNodeWithoutFailures(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newLeaseCluster("a", "b", "c")
		if got := c.poll(t, 600, "a", "b"); got["a"] != 30 || got["b"] != 30 || got["c"] != 540 {
			t.Errorf("got %v, want 30 s for each node that fails, and the rest for c", got)
		}
		for range 3 {
			time.Sleep(5 * time.Minute) // no work is due, and the lease expires
			if got := c.poll(t, 1, "a", "b"); len(got) != 1 || got["c"] != 1 {
				t.Errorf("after a pause: got %v, want only c", got)
			}
		}
	})
}

func TestTaskLease_WorkContinuesIfAllFail(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		if got := newLeaseCluster("a").poll(t, 600, "a"); got["a"] != 600 {
			t.Errorf("a single node worked for %d of 600 s", got["a"])
		}
		got := newLeaseCluster("a", "b").poll(t, 3600, "a", "b")
		if total := got["a"] + got["b"]; total < 3000 || total > 3600 || min(got["a"], got["b"]) <= 30 {
			t.Errorf("got %v, want them to alternate for most of 3600 s", got)
		}
	})
}
