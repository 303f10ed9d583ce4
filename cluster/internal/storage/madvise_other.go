//go:build !linux

package storage

// releaseMappedPages does nothing on this system. The pages stay resident until the kernel reclaims them.
func releaseMappedPages(string) {}
