//go:build !linux && !darwin

package storage

// FreeBytes reports that the free space is unknown on this system.
func FreeBytes(string) (n uint64, known bool) { return 0, false }

// CapacityBytes reports that the size of a file system is unknown on this system.
func CapacityBytes(string) (n uint64, known bool) { return 0, false }
