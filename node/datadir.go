package node

import (
	"errors"
	"io/fs"
	"path/filepath"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hydrastore/hydrastore/cluster"
)

// folderCollector shows what the data folder takes, and what is left on its disk. What cannot be found out has no
// series.
type folderCollector struct {
	dir        string
	size, free *prometheus.Desc
}

func newFolderCollector(dir string) folderCollector {
	return folderCollector{
		dir:  dir,
		size: prometheus.NewDesc("hydrastore_data_dir_bytes", "Size of the files in the data folder.", nil, nil),
		free: prometheus.NewDesc(
			"hydrastore_data_disk_free_bytes", "Space that this node may still use on the data folder's disk.", nil,
			nil,
		),
	}
}

// Describe implements prometheus.Collector.
func (c folderCollector) Describe(out chan<- *prometheus.Desc) { out <- c.size; out <- c.free }

// Collect implements prometheus.Collector.
func (c folderCollector) Collect(out chan<- prometheus.Metric) {
	if size, err := folderBytes(c.dir); err == nil {
		out <- prometheus.MustNewConstMetric(c.size, prometheus.GaugeValue, float64(size))
	}
	if free, known := cluster.FreeBytes(c.dir); known {
		out <- prometheus.MustNewConstMetric(c.free, prometheus.GaugeValue, float64(free))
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
