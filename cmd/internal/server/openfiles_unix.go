//go:build unix

package server

import (
	"math"
	"syscall"
)

// openFileLimit returns the process's open file limit, which the Go runtime raised to the maximum at startup.
func openFileLimit() (n int, known bool) {
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		return 0, false
	}
	return int(min(uint64(limit.Cur), math.MaxInt32)), true //nolint:unconvert // its type differs between systems
}
