//go:build !linux

package storage

// forgetMapped does nothing here: the pages stay until the system needs their memory.
func forgetMapped(string) {}
