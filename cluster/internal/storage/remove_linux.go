package storage

import (
	"os"
	"path/filepath"
	"syscall"
)

// freeStepBytes is how much of a removed snapshot is freed at once. The file system holds up the log's syncs while it
// frees a file: for 130 ms per 512 MiB on ext4 with discard, and for 15 ms in such steps (the medians of
// BenchmarkAppendsDuringSnapshotRemoval). RocksDB does the same with bytes_max_delete_chunk.
const freeStepBytes = 16 << 20

// removeSnapshotDir removes the directory of a snapshot. It frees the data in steps, unless hasReaders then reports
// that the file may be open.
func removeSnapshotDir(dir string, hasReaders func() bool) error {
	file, err := os.OpenFile(filepath.Join(dir, stateFile), os.O_WRONLY, 0)
	if err != nil {
		return os.RemoveAll(dir)
	}
	defer file.Close()
	if err := os.RemoveAll(dir); err != nil {
		return err
	}
	if !hasReaders() {
		freeInSteps(file)
	}
	return nil
}

// freeInSteps truncates a file that has no name left. An error ends it, since closing the file frees the rest.
func freeInSteps(file *os.File) {
	var stat syscall.Stat_t
	if err := syscall.Fstat(int(file.Fd()), &stat); err != nil || stat.Nlink > 0 { // a backup can have a hard link
		return
	}
	for size := stat.Size - freeStepBytes; size > 0; size -= freeStepBytes {
		if err := file.Truncate(size); err != nil {
			return
		}
		if err := file.Sync(); err != nil {
			return
		}
	}
}
