package e2e_test

import (
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	goredis "github.com/redis/go-redis/v9"

	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/session"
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

// TestBackup restores one cluster's backup into another. All keys stay valid.
func TestBackup(t *testing.T) {
	t.Parallel()
	c, other := startCluster(t, 3, nil), startCluster(t, 1, nil)
	service := c.service(c.admin())
	file := filepath.Join(t.TempDir(), "all.backup")
	key := c.must(0, http.StatusCreated, trustedLogin(service, "ada", nil)).body.Key
	for _, args := range [][]string{
		{"backup", file, "--socket", filepath.Join(c.nodes[2].dir, "operator.sock")},
		{"restore", file, "--sessions", "keep", "--socket", filepath.Join(other.nodes[0].dir, "operator.sock")},
	} {
		if out := (command{args: args}).run(t); out.code != 0 {
			t.Fatalf("%v: %s", args, out.stderr)
		}
	}
	other.must(0, http.StatusOK, check(key))
	other.must(0, http.StatusOK, check(service))
	c.must(1, http.StatusOK, check(key))
}

func TestRestore_KeepsApplicationKeysAndListsRegainedAccess(t *testing.T) {
	t.Parallel()
	c := (&cluster{t: t, dir: shortDir(t), redis: true}).bootstrap(1)
	run := func(line string) string {
		t.Helper()
		out := command{args: words(line + " --socket n1/operator.sock"), dir: c.dir, stdin: adminPassword + "\n"}.run(t)
		if out.code != 0 {
			t.Fatalf("%s: %s", line, out.stderr)
		}
		return out.stdout
	}
	admin := c.admin()
	for _, user := range words("deleted demoted disabled leaked locked unchanged") {
		c.must(0, http.StatusCreated, newUser(admin, user, servicePassword, "admin"))
	}
	shop := goredis.NewClient(c.addApplication("shop"))
	defer shop.Close()
	const name = "sess:0123456789abcdef0123456789abcdef"
	if err := shop.Set(t.Context(), name, annsSession(""), 0).Err(); err != nil {
		t.Fatal(err)
	}
	c.addApplication("blog")
	for _, line := range []string{
		"user disable locked", "backup file", "user delete deleted", "user set demoted --role user", "user disable disabled",
		"user passwd leaked --new-password-file -", "user disable blog",
	} {
		run(line)
	}
	_, got, _ := strings.Cut(run("restore file --sessions drop"), "regain access:\n")
	want := `^  blog: application key \S+\n  blog: enabled\n  deleted: recreated\n  demoted: more roles\n` +
		`  disabled: enabled\n  leaked: older password\n$`
	if !regexp.MustCompile(want).MatchString(got) {
		t.Errorf("got\n%s\nwant %s", got, want)
	}
	c.must(0, http.StatusUnauthorized, check(admin))
	if err := shop.Get(t.Context(), name).Err(); !errors.Is(err, goredis.Nil) {
		t.Errorf("got %v, want a valid application key and no session", err)
	}
}

func TestBackup_IsAuditedOnEveryNode(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, withAudit)
	key, err := session.ParseKey(c.admin())
	if err != nil {
		t.Fatal(err)
	}
	backup, err := c.client(0, key).Backup(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer backup.Close()
	want := regexp.MustCompile(`"event":"backup_started".*"actor":"admin".*"actor_ip":"127.0.0.1"`)
	for _, s := range c.nodes {
		testutil.Eventually(t, "the audit event", func() error {
			if !want.Match(s.auditText()) {
				return errors.New("not written")
			}
			return nil
		})
	}
}
