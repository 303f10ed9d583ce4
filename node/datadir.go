package node

import (
	"errors"
	"io/fs"
	"path/filepath"

	"github.com/hydrastore/hydrastore/cluster"
	"github.com/hydrastore/hydrastore/node/internal/metric"
)

// collectDataDirMetrics reports the size of the data directory and the free space on its disk, where they are known.
func (n *Node) collectDataDirMetrics(out metric.SampleWriter) {
	dir := n.config.Cluster.Dir
	if size, err := dirBytes(dir); err == nil {
		out.Gauge("data_dir_bytes", "Size of the files in the data directory.", float64(size))
	}
	if free, known := cluster.FreeBytes(dir); known {
		out.Gauge("data_disk_free_bytes", "Space available to this node on the data directory's disk.", float64(free))
	}
}

// CheckSpareSpace returns an error if the growth of another file on the data directory's disk could soon make the
// cluster reject logins. It never blocks, and returns nil with an external store.
func (n *Node) CheckSpareSpace() error {
	if n.raft == nil {
		return nil
	}
	return n.raft.CheckSpareSpace()
}

// dirBytes sums the sizes of the files under dir, ignoring files deleted during the walk.
func dirBytes(dir string) (total int64, err error) {
	err = filepath.WalkDir(dir, func(_ string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() {
			var info fs.FileInfo
			if info, err = entry.Info(); err == nil {
				total += info.Size()
			}
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
	})
	return total, err
}
