package cluster_test

import (
	"strings"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

// The leader's disk hangs for the whole test, without reaching the write timeout.
func TestHungDisk_LeaderYields(t *testing.T) {
	t.Parallel()
	nodes := threeNodes(t, nil)
	disks := map[*node]*stallingDisk{}
	for _, n := range nodes {
		n.kill()
		disks[n] = newStallingDisk()
		n.disk = disks[n]
		n.reopen()
		n.start()
	}
	waitReady(t, nodes...)
	write(t, 1, nodes...)
	hung := leaderOf(t, nodes...)
	rest := others(nodes, hung)
	disks[hung].armed.Store(true)
	hung.Propose(number(2))
	<-disks[hung].stalled
	began := time.Now()
	index := write(t, 3, rest...)
	t.Logf("another node took a write after %v", time.Since(began))
	testutil.Eventually(t, "the node names its disk", func() bool {
		err := hung.CheckHungDisk()
		return err != nil && strings.Contains(err.Error(), "disk is not responding: trying to append to the log")
	})

	close(disks[hung].release)
	if err := hung.WaitApplied(t.Context(), index); err != nil {
		t.Fatal(err)
	}
	testutil.Eventually(t, "the disk is forgiven", func() bool { return hung.CheckHungDisk() == nil })
	consistent(t, 3, nodes...)
}
