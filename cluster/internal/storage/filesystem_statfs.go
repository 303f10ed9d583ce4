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

// CapacityBytes returns the size of the file system of dir, without the part that only a privileged user may use.
func CapacityBytes(dir string) (n uint64, known bool) {
	var disk syscall.Statfs_t
	if err := syscall.Statfs(dir, &disk); err != nil || disk.Blocks == 0 {
		return 0, false
	}
	used := disk.Blocks - disk.Bfree
	return (used + disk.Bavail) * uint64(disk.Bsize), true
}
