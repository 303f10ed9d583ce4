package node_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node"
	"github.com/hydrastore/hydrastore/session"
)

// hang lets the disk hang until the test ends.
func (d *hangingDisk) hang(t *testing.T) {
	always := func() bool { return true }
	t.Cleanup(func() { close(d.mended) })
	d.hangs.Store(&always)
}

// startOnHangingDisks starts three nodes, and returns the disks that can hang.
func startOnHangingDisks(t *testing.T) (*trio, []*hangingDisk) {
	t.Helper()
	disks := make([]*hangingDisk, 3)
	return startTrio(t, 3, func(i int, config *node.Config) {
		disks[i] = &hangingDisk{mended: make(chan struct{})}
		config.Cluster.Faults.Disk = disks[i]
	}), disks
}

// TestLogInsGoOnWhenTheLeadersDiskHangs: the node that has the disk says so, and its process does not end meanwhile.
func TestLogInsGoOnWhenTheLeadersDiskHangs(t *testing.T) {
	t.Parallel()
	c, disks := startOnHangingDisks(t)
	lead := c.leader()
	disks[lead].hang(t)
	began := time.Now()
	c.login((lead+1)%3, "admin", adminPassword)
	t.Logf("log-ins went on after %v", time.Since(began))

	namesDisk := func(err error) error {
		if err == nil || !strings.Contains(err.Error(), "disk does not answer") {
			return errors.New("the disk is not named in: " + session.AsError("test", err).Error())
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

// TestReadsAskTheNextLeaderAtOnce: the leader cannot answer before it has written that an hour has passed.
func TestReadsAskTheNextLeaderAtOnce(t *testing.T) {
	t.Parallel()
	c, disks := startOnHangingDisks(t)
	lead := c.leader()
	at := (lead + 1) % 3
	issued, err := c.nodes[at].Login(t.Context(), operator, session.Login{User: "ada", Vouched: true})
	if err != nil {
		t.Fatal(err)
	}
	disks[lead].hang(t)
	c.advance(time.Hour)
	began := time.Now()
	if _, err := c.nodes[at].Look(t.Context(), with(issued.Key)); session.CodeOf(
		err,
	) != session.CodeUnauthenticated {
		t.Errorf("half an hour idle, an hour passed: %v, want unauthenticated", err)
	}
	if took := time.Since(began); took > patience/10 { // a question may take a fifth
		t.Errorf("the answer took %v", took)
	}
}

// TestNoSessionOutlivesItsEndWhileDisksHang, although all nodes answer the leader and so hold their data for fresh.
func TestNoSessionOutlivesItsEndWhileDisksHang(t *testing.T) {
	t.Parallel()
	c, disks := startOnHangingDisks(t)
	issued, err := c.nodes[0].Login(t.Context(), operator, session.Login{User: "ada", Vouched: true})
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
		if _, err := n.Look(ctx, call); err == nil {
			t.Errorf("half an hour idle, an hour passed: node %d accepts the key", i+1)
		}
	}
}
