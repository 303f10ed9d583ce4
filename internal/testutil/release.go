package testutil

import (
	"os"
	"path/filepath"
	"testing"
)

// ReleaseEncryptionKey encrypts the fixtures of all releases. It protects nothing.
const ReleaseEncryptionKey = "Zml4dHVyZXMgb2YgcmVsZWFzZXMsIG5vIHNlY3JldCE="

// ForEachRelease runs read as a subtest for each directory testdata/releases/VERSION, and fails if there is none. If
// version is not empty, it first calls write to add or replace files of that release. See docs/compatibility.md.
func ForEachRelease(t *testing.T, version string, write, read func(t *testing.T, dir string)) {
	t.Helper()
	root := filepath.Join("testdata", "releases")
	if version != "" {
		if err := os.MkdirAll(filepath.Join(root, version), 0o755); err != nil {
			t.Fatal(err)
		}
		write(t, filepath.Join(root, version))
	}
	releases, err := os.ReadDir(root)
	if err != nil || len(releases) == 0 {
		t.Fatalf("found no release: %v", err)
	}
	for _, release := range releases {
		t.Run(release.Name(), func(t *testing.T) {
			t.Cleanup(func() {
				if t.Failed() {
					t.Logf("This build is incompatible with release %[1]s; see docs/compatibility.md. If that release is "+
						"not published yet, run `scripts/compatibility %[1]s`.", release.Name())
				}
			})
			read(t, filepath.Join(root, release.Name()))
		})
	}
}

// ReadFile returns the content of a file, or fails the test.
func ReadFile(t testing.TB, elem ...string) []byte {
	t.Helper()
	content, err := os.ReadFile(filepath.Join(elem...))
	if err != nil {
		t.Fatal(err)
	}
	return content
}

// WriteFile creates or replaces a file, or fails the test.
func WriteFile(t testing.TB, content []byte, elem ...string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(elem...), content, 0o644); err != nil {
		t.Fatal(err)
	}
}
