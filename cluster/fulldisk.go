package cluster

import (
	"context"
	"fmt"
	"time"

	"github.com/hydrastore/hydrastore/cluster/internal/storage"
)

// A node ends when it cannot write its log. In a cluster of several the others go on. A node that is alone keeps some
// space back instead: it takes no new data when its disk is nearly full. What is left is for what must go on, such as
// uses of sessions, log-outs and the removal of what has ended.

const (
	// spaceReserve is how much of the disk is kept back.
	spaceReserve = 16 << 20
	// spaceWatch is how often a node looks how much space there is.
	spaceWatch = 100 * time.Millisecond
)

// FullDisk says that this node should take no new data, because its disk is nearly full and it is the only voter; nil
// while it may. It never blocks.
func (c *Cluster) FullDisk() error {
	free := c.lastSpace.Load()
	if free == nil || *free >= spaceReserve || len(c.voters()) > 1 {
		return nil
	}
	return fmt.Errorf("the disk of the data folder %s is full: %d MiB are free, %d are kept back",
		c.cfg.Dir, *free>>20, spaceReserve>>20)
}

// DiskFree is how much this node may still write to its data folder's disk, in bytes; nil = unknown. It never blocks.
func (c *Cluster) DiskFree() *uint64 { return c.lastSpace.Load() }

// watchSpace measures the free space and tells operators. It has a goroutine of its own, because a network disk that
// hangs may not answer.
func (c *Cluster) watchSpace(ctx context.Context) {
	tick := time.NewTicker(spaceWatch)
	defer tick.Stop()
	full := false
	for {
		if free, known := c.freeBytes(); known {
			c.lastSpace.Store(&free)
		}
		err := c.FullDisk()
		switch {
		case err != nil && !full:
			c.log.Error("this node takes no log-ins and no new data until there is space; it goes on reading", "error", err)
		case err == nil && full:
			c.log.Info("there is space again, this node takes new data", "dir", c.cfg.Dir)
		}
		full = err != nil
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

func (c *Cluster) freeBytes() (free uint64, known bool) {
	if c.cfg.Faults.FreeBytes != nil {
		return c.cfg.Faults.FreeBytes(), true
	}
	return storage.FreeBytes(c.cfg.Dir)
}
