//go:build integration

package applications_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

// gitea starts the unmodified Gitea that scripts/ci-deps has installed.
func gitea(_ *testing.T, appDir string) (*exec.Cmd, error) {
	bin := testutil.ToolPath("gitea", "bin")
	for _, program := range []string{filepath.Join(bin, "gitea"), "curl"} {
		if _, err := exec.LookPath(program); err != nil {
			return nil, fmt.Errorf("%w: scripts/ci-deps installs it", err)
		}
	}
	command := exec.Command("sh", filepath.Join("testdata", appDir, "serve.sh"))
	command.Env = append(command.Environ(), "PATH="+bin+":"+os.Getenv("PATH"))
	return command, nil
}

func giteaScenario(t *testing.T, s *site) {
	const loggedIn, credentials = "Signed in as <strong>ann</strong>", "user_name=ann&password=correct-horse"
	b := s.browser(t)
	form := func(path, fields string) string {
		t.Helper()
		token := regexp.MustCompile(`csrfToken: '([^']*)`).FindStringSubmatch(b.wantContains("GET /", "csrfToken: '"))[1]
		return "POST " + path + " _csrf=" + token + "&" + fields
	}
	// The first user is the administrator.
	b.wantContains(form("/user/sign_up", credentials+"&retype=correct-horse&email=ann@example.com"), loggedIn)
	oldCookie := b.copy()
	b.wantStatuses(form("/user/logout", ""), 200)
	oldCookie.wantContains("GET /user/settings", `action="/user/login"`)
	b = oldCookie
	b.wantContains(form("/user/login", credentials), loggedIn)

	for range 2 { // deletes, writes and reads one key; "Cache test successful" also begins the warning about latency
		b.wantContains(form("/-/admin/config/test_cache", ""), "Cache test successful")
	}

	b.wantContains(form("/repo/create", "uid=1&repo_name=shop&auto_init=on&readme=Default"), "Initial commit")
	for _, title := range []string{"apples", "oranges"} {
		b.wantContains(form("/ann/shop/issues/new", "title=Order+"+title), "/ann/shop/issues/")
	}
	testutil.Eventually(t, "the expected state", func() error { // issues reach the search index through a queue
		found := b.wantContains("GET /api/v1/repos/ann/shop/issues?q=oranges", "[")
		if !strings.Contains(found, "Order oranges") || strings.Contains(found, "Order apples") {
			return fmt.Errorf("search: got %s, want the issue about oranges only", found)
		}
		return nil
	})

	for _, names := range [][2]string{{"shop", "store"}, {"store", "market"}} { // each rename takes the same global lock
		b.wantContains(form("/ann/"+names[0]+"/settings", "action=update&repo_name="+names[1]), `href="/ann/`+names[1])
	}
}
