//go:build unix

package volume

import "syscall"

// SameFileSystem reports whether two paths are on one device. It returns false if either cannot be examined, and for
// datasets or subvolumes that only share a pool.
func SameFileSystem(a, b string) bool {
	var first, second syscall.Stat_t
	if syscall.Stat(a, &first) != nil || syscall.Stat(b, &second) != nil {
		return false
	}
	return first.Dev == second.Dev
}
