//go:build unix

package volume_test

import (
	"path/filepath"
	"testing"

	"github.com/hydrastore/hydrastore/internal/volume"
)

func TestSameFileSystem_ComparesDevices(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for other, want := range map[string]bool{t.TempDir(): true, "/dev": false, filepath.Join(dir, "missing"): false} {
		if got := volume.SameFileSystem(dir, other); got != want {
			t.Errorf("%s and %s: got %t, want %t", dir, other, got, want)
		}
	}
}
