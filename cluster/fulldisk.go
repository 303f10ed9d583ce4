package cluster

import (
	"context"
	"fmt"
	"time"

	"github.com/hydrastore/hydrastore/cluster/internal/storage"
)

// A node exits when it cannot write its log. In a multi-node cluster the others continue. A single node instead
// reserves some space and rejects new data when its disk is nearly full. The reserve is for essential writes such as
// touches, logouts and the removal of expired data.

const (
	// spaceReserve is the reserved disk space in bytes.
	spaceReserve = 16 << 20
	// spacePollInterval is how often a node measures its free space.
	spacePollInterval = 100 * time.Millisecond
)

// CheckDiskSpace returns an error if this node should reject new data because it is the only voter and its disk is
// nearly full. It never blocks.
func (c *Cluster) CheckDiskSpace() error {
	free := c.diskFree.Load()
	if free == nil || *free >= spaceReserve || len(c.voterIDs()) > 1 {
		return nil
	}
	return fmt.Errorf("the disk of the data directory %s is full: %d MiB are free, %d are reserved",
		c.cfg.Dir, *free>>20, spaceReserve>>20)
}

// DiskFree returns the free bytes on the data directory's disk, or nil if unknown. It never blocks.
func (c *Cluster) DiskFree() *uint64 { return c.diskFree.Load() }

// watchDiskSpace polls the free space and logs changes of state. It has its own goroutine, because the call can block
// on a hung network disk.
func (c *Cluster) watchDiskSpace(ctx context.Context) {
	tick := time.NewTicker(spacePollInterval)
	defer tick.Stop()
	full := false
	for {
		if free, known := c.freeBytes(); known {
			c.diskFree.Store(&free)
		}
		err := c.CheckDiskSpace()
		switch {
		case err != nil && !full:
			c.log.Error("disk nearly full; rejecting logins and new data until space is freed; reads continue", "error", err)
		case err == nil && full:
			c.log.Info("disk space is available again; accepting new data", "dir", c.cfg.Dir)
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
