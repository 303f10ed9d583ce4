package e2e_test

import (
	"errors"
	"net/http"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	goredis "github.com/redis/go-redis/v9"

	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/session"
)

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
