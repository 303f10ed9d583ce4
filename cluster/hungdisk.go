package cluster

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// A disk can hang for seconds and then recover, blocking Raft's main loop meanwhile. A leader would keep sending
// heartbeats but accept no writes until WriteTimeout stops the process. It therefore sends TimeoutNow to another voter,
// which does not involve the main loop.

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
	took := time.Since(w.Since)
	if !waiting || took < hungDiskTimeout(c.cfg.ElectionTimeout) {
		return nil
	}
	return fmt.Errorf("the disk is not responding: trying to %s for %v", w.Op, took.Round(time.Second/10))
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
			c.yieldLeadership(ctx)
		}
	}
}

// yieldLeadership makes another voter start an election, if this node is the leader and no later term exists.
func (c *Cluster) yieldLeadership(ctx context.Context) {
	r := c.raft.Load()
	if r.State() != raft.Leader || c.anyVoterHasHigherTerm(ctx) {
		return
	}
	id := c.pickNextLeader(c.voterIDs())
	s, member := c.raftServer(id)
	if !member {
		return
	}
	c.log.Warn("transferring leadership because the disk is hung", "member", id)
	from := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(c.NodeID())}
	if err := c.transport.TimeoutNow(s.ID, s.Address, &raft.TimeoutNowRequest{RPCHeader: from},
		new(raft.TimeoutNowResponse)); err != nil {
		c.log.Warn("the successor is not responding; retrying", "member", id, "error", err)
	}
	select { // wait for the election
	case <-time.After(c.cfg.ElectionTimeout):
	case <-ctx.Done():
	}
}

// anyVoterHasHigherTerm reports whether any voter is in a later term than this node.
func (c *Cluster) anyVoterHasHigherTerm(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, c.cfg.ElectionTimeout)
	defer cancel()
	term := c.Term()
	voters := slices.DeleteFunc(c.voterIDs(), func(id string) bool { return id == c.NodeID() })
	later := make(chan bool, len(voters))
	for _, id := range voters {
		go func() {
			other, err := c.queryTerm(ctx, id)
			later <- err == nil && other > term
		}()
	}
	for range voters {
		if <-later {
			return true
		}
	}
	return false
}
