package e2e_test

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestRecover loses two of three disks and recovers every session from the third into a new cluster.
func TestRecover(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, nil)
	service := c.service(c.admin())
	var keys []string
	for range 20 {
		keys = append(keys, c.must(0, http.StatusCreated, trustedLogin(service, "ada", nil)).body.Key)
	}
	for _, key := range keys {
		c.must(2, http.StatusOK, check(key)) // the third node has caught up
	}
	file := filepath.Join(t.TempDir(), "left.backup")
	rescue := func(want int, text string) {
		t.Helper()
		out := command{
			environ: []string{"HYDRASTORE_ENCRYPTION_KEYS=" + encryptionKey},
			args:    []string{"recover", "--yes", "--data-dir", c.nodes[2].dir, file},
		}.run(t)
		if out.code != want || !strings.Contains(out.stdout+out.stderr, text) {
			t.Errorf("got %d, want %d with %q\n%s%s", out.code, want, text, out.stdout, out.stderr)
		}
	}
	c.nodes[0].kill()
	rescue(1, "another process uses this data directory")
	c.nodes[2].kill()
	rescue(1, "another cluster member is reachable at "+c.nodes[1].peer)
	c.nodes[1].kill()
	for _, lost := range c.nodes[:2] {
		if err := os.RemoveAll(lost.dir); err != nil {
			t.Fatal(err)
		}
	}
	rescue(0, " written. Start a new cluster")

	fresh := startCluster(t, 3, nil)
	socket := filepath.Join(fresh.nodes[1].dir, "operator.sock")
	out := command{args: []string{"restore", file, "--sessions", "keep", "--socket", socket}}.run(t)
	if out.code != 0 {
		t.Fatalf("restore: %s", out.stderr)
	}
	for i, key := range append(keys, service) {
		fresh.must(i%3, http.StatusOK, check(key))
	}
}
