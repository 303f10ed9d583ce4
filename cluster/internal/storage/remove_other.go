//go:build !linux

package storage

import "os"

// removeSnapshotDir removes the directory of a snapshot.
func removeSnapshotDir(dir string, _ func() bool) error { return os.RemoveAll(dir) }
