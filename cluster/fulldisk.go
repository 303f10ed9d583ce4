package cluster

import (
	"context"
	"fmt"
	"time"

	"github.com/hydrastore/hydrastore/cluster/internal/storage"
)

// A node exits when it cannot write its log. Replicas write the same bytes, so equal disks fill together. Each node
// therefore reports when its disk has less than a reserve, and the application stops adding data before a quorum is
// affected. The reserve is for essential writes such as touches, logouts and the removal of expired data.

// spacePollInterval is how often a node measures its free space.
const spacePollInterval = 100 * time.Millisecond

// NearlyFullSnapshotBytes, divided by the number of members, is the growth of the log after which a node with a nearly
// full disk tries to compact it.
const NearlyFullSnapshotBytes = storage.NearlyFullSnapshotBytes

// NewestSnapshotIndex returns the index up to which this node can compact its log, or 0. It never blocks.
func (c *Cluster) NewestSnapshotIndex() uint64 { return c.store.NewestSnapshotIndex() }

// CheckDiskSpace returns an error if this node's disk is nearly full. It never blocks.
func (c *Cluster) CheckDiskSpace() error {
	space := c.diskSpace.Load()
	if space == nil || !space.IsNearlyFull() {
		return nil
	}
	return fmt.Errorf("the disk of the data directory %s is full: %d MiB are free, %d are reserved",
		c.cfg.Dir, space.Free>>20, space.Reserve>>20)
}

// CheckSpareSpace returns an error if the growth of another file on the data directory's disk could make it nearly
// full. It fails well before CheckDiskSpace does, and never blocks.
func (c *Cluster) CheckSpareSpace() error {
	space := c.diskSpace.Load()
	if space == nil || space.Free >= space.PeakReserve {
		return nil
	}
	return fmt.Errorf("the disk has %d MiB free, and the data directory %s needs %d MiB of free space",
		space.Free>>20, c.cfg.Dir, space.PeakReserve>>20)
}

// DiskBytes returns Config.DiskBytes or its default, or 0 if that is unknown. It never changes and never blocks.
func (c *Cluster) DiskBytes() int64 { return c.store.DiskBytes() }

// DiskFree returns the free bytes on the data directory's disk, or nil if unknown. It never blocks.
func (c *Cluster) DiskFree() *uint64 {
	if space := c.diskSpace.Load(); space != nil {
		return new(space.Free)
	}
	return nil
}

// watchDiskSpace polls the free space and logs changes of state. It has its own goroutine, because the call can block
// on a hung network disk.
func (c *Cluster) watchDiskSpace(ctx context.Context) {
	tick := time.NewTicker(spacePollInterval)
	defer tick.Stop()
	full := false
	for {
		err := c.CheckDiskSpace()
		switch {
		case err != nil && !full:
			c.log.Error("disk nearly full; free some space; logins and new data need a quorum of nodes with space",
				"error", err)
		case err == nil && full:
			c.log.Info("disk space is available again", "dir", c.cfg.Dir)
		}
		full = err != nil
		select {
		case <-tick.C:
			c.measureDiskSpace()
		case <-ctx.Done():
			return
		}
	}
}

func (c *Cluster) measureDiskSpace() {
	if space, known := c.store.MeasureSpace(); known {
		c.diskSpace.Store(&space)
	}
}
