//go:build !unix

package server

// openFileLimit reports no limit on this platform.
func openFileLimit() (n int, known bool) { return 0, false }
