//go:build !unix

package volume

// SameFileSystem returns false, because this system does not report the device of a file.
func SameFileSystem(string, string) bool { return false }
