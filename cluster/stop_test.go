package cluster_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/hydrastore/hydrastore/cluster/internal/storage"
)

// stallingDisk blocks writes while it is armed.
type stallingDisk struct {
	armed   atomic.Bool
	stalled chan struct{} // closed when the first write blocks
	once    sync.Once
	release chan struct{}
}

func newStallingDisk() *stallingDisk {
	return &stallingDisk{stalled: make(chan struct{}), release: make(chan struct{})}
}

func (d *stallingDisk) BeforeWrite(storage.WriteOp) error {
	if d.armed.Load() {
		d.once.Do(func() { close(d.stalled) })
		<-d.release
	}
	return nil
}

func (d *stallingDisk) AfterWrite(storage.WriteOp) error { return nil }

// A stopping node must not wait for a response from another stopping node: a Raft that is shutting down sends none, and
// the RPC timeout is long here. The second node has received a request, and its disk blocks the response until the
// first has stopped.
func TestShutdown_Concurrent(t *testing.T) {
	t.Parallel()
	nodes := newNodes(t, nil, 3)
	disks := map[*node]*stallingDisk{}
	for _, n := range nodes {
		n.kill()
		disks[n] = newStallingDisk()
		n.cfg.ElectionTimeout, n.disk = longWait, disks[n]
		n.reopen()
		n.start()
	}
	leader := leaderOf(t, nodes...)
	waitReady(t, nodes...)
	var slow *node
	for _, n := range nodes {
		if n != leader {
			slow = n
		}
	}
	disks[slow].armed.Store(true)
	write(t, 1, leader)
	<-disks[slow].stalled

	notGraceful, cancel := context.WithCancel(t.Context())
	cancel()
	slow.dead, leader.dead = true, true
	stopped := make(chan error, 1)
	go func() { stopped <- slow.Shutdown(notGraceful) }()
	if err := leader.Shutdown(notGraceful); err != nil {
		t.Errorf("the sender: %v", err)
	}
	close(disks[slow].release)
	if err := <-stopped; err != nil {
		t.Errorf("the receiver: %v", err)
	}
}
