package node

import (
	"errors"
	"io/fs"
	"path/filepath"

	"github.com/hydrastore/hydrastore/cluster"
	"github.com/hydrastore/hydrastore/node/internal/metric"
)

// collectDataDir reports the size of the data directory and the free space on its disk, where they are known.
func (n *Node) collectDataDir(out metric.Scrape) {
	dir := n.config.Cluster.Dir
	if size, err := folderBytes(dir); err == nil {
		out.Gauge("data_dir_bytes", "Size of the files in the data folder.", float64(size))
	}
	if free, known := cluster.FreeBytes(dir); known {
		out.Gauge("data_disk_free_bytes", "Space that this node may still use on the data folder's disk.", float64(free))
	}
}

// folderBytes adds up the files below dir. Those that go meanwhile do not count.
func folderBytes(dir string) (total int64, err error) {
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
