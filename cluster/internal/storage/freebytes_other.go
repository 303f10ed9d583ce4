//go:build !linux && !darwin

package storage

// FreeBytes is unknown on this system.
func FreeBytes(string) (n uint64, known bool) { return 0, false }
