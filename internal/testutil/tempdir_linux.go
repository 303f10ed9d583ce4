package testutil

import "syscall"

// memoryDir returns a writable directory in memory, or "". A container's default of 64 MiB is too small.
func memoryDir() string {
	const dir, minFreeBytes, writable = "/dev/shm", 4 << 30, 2 // W_OK of access(2)
	var fs syscall.Statfs_t
	if syscall.Statfs(dir, &fs) != nil || fs.Bavail*uint64(fs.Bsize) < minFreeBytes ||
		syscall.Access(dir, writable) != nil {
		return ""
	}
	return dir
}
