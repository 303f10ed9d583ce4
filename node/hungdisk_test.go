package node_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node"
	"github.com/hydrastore/hydrastore/session"
)

// hang blocks the disk until the test ends.
func (d *hangingDisk) hang(t *testing.T) {
	always := func() bool { return true }
	t.Cleanup(func() { close(d.released) })
	d.hangs.Store(&always)
}

// startOnHangingDisks starts three nodes, and returns the disks that can hang.
func startOnHangingDisks(t *testing.T) (*testCluster, []*hangingDisk) {
	t.Helper()
	disks := make([]*hangingDisk, 3)
	return startCluster(t, 3, func(i int, config *node.Config) {
		disks[i] = &hangingDisk{released: make(chan struct{})}
		config.Cluster.Faults.Disk = disks[i]
		// A read index query may take a fifth of this, so no test can wait for one to time out.
		config.RequestTimeout = 10 * waitTimeout
	}), disks
}

// Logins continue, and the affected node reports its disk and keeps running.
func TestHungDisk_LoginsContinue(t *testing.T) {
	t.Parallel()
	c, disks := startOnHangingDisks(t)
	lead := c.leader()
	disks[lead].hang(t)
	began := time.Now()
	c.login((lead+1)%3, "admin", adminPassword)
	t.Logf("logins resumed after %v", time.Since(began))

	namesDisk := func(err error) error {
		if err == nil || !strings.Contains(err.Error(), "disk is not responding") {
			return errors.New("the disk is not named in: " + contract.AsError("test", err).Error())
		}
		return nil
	}
	testutil.Eventually(
		t,
		"the node to be out of use",
		func() error { return namesDisk(errors.Join(c.nodes[lead].Ready(false), errors.New("ready"))) },
	)
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
	defer cancel()
	_, err := c.nodes[lead].Login(ctx, from("192.0.2.1"), session.Login{User: "admin", Password: adminPassword})
	if err := namesDisk(err); err != nil {
		t.Error(err)
	}
}

// The old leader cannot serve a read before it has written that an hour has passed. The read goes to the next leader
// when that is elected, without waiting for its query to time out.
func TestHungDisk_ReadsMoveToNextLeader(t *testing.T) {
	t.Parallel()
	c, disks := startOnHangingDisks(t)
	lead := c.leader()
	at := (lead + 1) % 3
	issued, err := c.nodes[at].Login(t.Context(), operator, session.Login{User: "ada", Trusted: true})
	if err != nil {
		t.Fatal(err)
	}
	disks[lead].hang(t)
	c.advance(time.Hour)
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	if _, err := c.nodes[at].Peek(ctx, with(issued.Key)); session.CodeOf(err) != session.CodeUnauthenticated {
		t.Errorf("half an hour idle, an hour passed: %v, want unauthenticated", err)
	}
}

// Sessions expire although all nodes still respond to the leader and so consider their data fresh.
func TestHungDisk_SessionsStillExpire(t *testing.T) {
	t.Parallel()
	c, disks := startOnHangingDisks(t)
	issued, err := c.nodes[0].Login(t.Context(), operator, session.Login{User: "ada", Trusted: true})
	if err != nil {
		t.Fatal(err)
	}
	for _, disk := range disks {
		disk.hang(t)
	}
	c.advance(time.Hour)
	call := with(issued.Key)
	call.MinIndex = issued.Index
	for i, n := range c.nodes {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := n.Peek(ctx, call); err == nil {
			t.Errorf("half an hour idle, an hour passed: node %d accepts the key", i+1)
		}
	}
}
