//go:build !unix

package encryption

import "os"

func copyOwner(*os.File, os.FileInfo) error { return nil }
