//go:build integration

package applications_test

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

// installed returns the directory outside the tree in which scripts/ci-deps installed an application's packages. The
// lock file must be identical in both places.
func installed(appDir, lock string) (string, error) {
	dir := testutil.ToolPath("applications", appDir)
	want, err := os.ReadFile(filepath.Join("testdata", appDir, lock))
	if err != nil {
		return "", err
	}
	if got, err := os.ReadFile(filepath.Join(dir, lock)); err != nil || !bytes.Equal(got, want) {
		return "", fmt.Errorf("the packages of %s are not installed: run scripts/ci-deps", appDir)
	}
	return dir, nil
}
