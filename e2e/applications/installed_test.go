//go:build integration

package applications_test

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

// installed returns the folder outside of the tree where scripts/ci-deps has installed the packages of an application.
// lock is the file with their versions. It must be the same in both places.
func installed(folder, lock string) (string, error) {
	dir := testutil.ToolPath("applications", folder)
	want, err := os.ReadFile(filepath.Join("testdata", folder, lock))
	if err != nil {
		return "", err
	}
	if got, err := os.ReadFile(filepath.Join(dir, lock)); err != nil || !bytes.Equal(got, want) {
		return "", fmt.Errorf("the packages of %s are not installed: run scripts/ci-deps", folder)
	}
	return dir, nil
}
