//go:build linux || darwin

package storage

import "syscall"

// FreeBytes returns the bytes available to an unprivileged user on the file system of dir.
func FreeBytes(dir string) (n uint64, known bool) {
	var disk syscall.Statfs_t
	if err := syscall.Statfs(dir, &disk); err != nil {
		return 0, false
	}
	return disk.Bavail * uint64(disk.Bsize), true
}
