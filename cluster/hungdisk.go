package cluster

import (
	"context"
	"fmt"
	"time"

	"github.com/hashicorp/raft"
)

// A disk can hang for seconds and then recover, blocking Raft's main loop meanwhile. A leader would keep sending
// heartbeats but accept no writes until WriteTimeout stops the process. It therefore yields.

const (
	// diskPollInterval is how often a node checks for a hung write.
	diskPollInterval = 100 * time.Millisecond
	// minHungDiskTimeout is the lower bound of hungDiskTimeout.
	minHungDiskTimeout = time.Second
)

// hungDiskTimeout returns how long a write may take before the leader yields. Shared disks occasionally stall for a few
// hundred milliseconds.
func hungDiskTimeout(electionTimeout time.Duration) time.Duration {
	return max(minHungDiskTimeout, 2*electionTimeout)
}

// CheckHungDisk returns an error naming a write that has been pending for hungDiskTimeout (at least a second), or nil.
// It never blocks.
func (c *Cluster) CheckHungDisk() error {
	w, waiting := c.store.OldestPendingWrite()
	if !waiting || w.Waited < hungDiskTimeout(c.cfg.ElectionTimeout) {
		return nil
	}
	return fmt.Errorf("the disk is not responding: trying to %s for %v", w.Op, w.Waited.Round(time.Second/10))
}

// watchHungDisk logs a hung disk and yields leadership while it lasts.
func (c *Cluster) watchHungDisk(ctx context.Context) {
	tick := time.NewTicker(diskPollInterval)
	defer tick.Stop()
	hung := false
	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		err := c.CheckHungDisk()
		switch {
		case err != nil && !hung:
			c.log.Error("the disk is hung; this node cannot write until it recovers",
				"error", err, "dir", c.cfg.Dir, "stops_after", c.cfg.WriteTimeout)
		case err == nil && hung:
			c.log.Info("the disk has recovered", "dir", c.cfg.Dir)
		}
		if hung = err != nil; hung {
			c.yieldLeadership(ctx, c.pickNextLeader(c.voterIDs()), "the disk is hung")
		}
	}
}

// pickNextLeader returns the most up-to-date responsive one of voters other than this node, or "".
func (c *Cluster) pickNextLeader(voters []string) (id string) {
	bestIndex, term := uint64(0), c.Term()
	for _, v := range voters {
		if v == c.NodeID() || c.transport.IsUnreachable(raft.ServerID(v), term) {
			continue
		}
		if index, _ := c.transport.LastAcked(raft.ServerID(v), term); id == "" || index > bestIndex {
			id, bestIndex = v, index
		}
	}
	return id
}
