package e2e_test

import (
	"bytes"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

const (
	registerPath = "/.hydrastore/device/register"
	refreshPath  = "/.hydrastore/device/refresh"
)

// TestABrowserIsBoundToItsDevice: a real browser logs in and is bound. It gets its next cookie by proof from another
// node after the leader was killed. A copy of its cookie ends by itself, and is reported. After the log-out the browser
// is out.
func TestABrowserIsBoundToItsDevice(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, func(i int, settings fields) {
		withAudit(i, settings)
		settings["api"].(fields)["cookie"] = fields{"name": "session", "device_max_age": "5s"}
		settings["policies"] = fields{"default": fields{"device_bound": "offer"}}
	})
	admin := c.admin()
	c.must(0, http.StatusCreated, newUser(admin, "ada", servicePassword, "user"))
	leader := c.leader(admin)
	other, third := (leader+1)%3, (leader+2)%3
	b := startChromium(t, c.dir, c.nodes[leader].api)
	login := fmt.Sprintf(`{"user":"ada","password":%q}`, servicePassword)
	if a := b.do(http.MethodPost, "/v1/sessions", login); a.Status != http.StatusCreated {
		t.Fatalf("log in: %+v", a)
	}
	copied := b.awaitDevice(registerPath, http.StatusOK)
	c.must(third, http.StatusOK, look(copied)) // a thief has some seconds

	b.to.Store(&c.nodes[other].api)
	c.nodes[leader].kill()
	b.wantIn("after the death of the leader", "/v1/session")
	if next := b.awaitNext(refreshPath, "/v1/session"); next == copied || next == "" {
		t.Errorf("the proof brought no other cookie")
	}
	testutil.Eventually(t, "the copied cookie to end", func() error {
		a := c.ask(third, look(copied))
		if a.status != http.StatusUnauthorized {
			return fmt.Errorf("it answers %d", a.status)
		}
		return nil
	})
	testutil.Eventually(t, "the audit trail to tell of the copy", func() error {
		if !bytes.Contains(c.nodes[other].auditText(), []byte(`"key_refused"`)) {
			return fmt.Errorf("it does not")
		}
		return nil
	})
	b.wantIn("after the theft", "/v1/session")

	if a := b.do(http.MethodDelete, "/v1/session", ""); a.Status != http.StatusNoContent {
		t.Errorf("log out: %+v", a)
	}
	if a := b.do(http.MethodGet, "/v1/session", ""); a.Status != http.StatusUnauthorized {
		t.Errorf("after the log-out: %+v", a)
	}
	b.awaitDevice(refreshPath, http.StatusUnauthorized)
}

// wantIn wants that the browser is logged in. A request may find no leader, or come at the last moment of a cookie.
func (b *chromium) wantIn(when, path string) {
	b.t.Helper()
	testutil.Eventually(b.t, when, func() error {
		if a := b.do(http.MethodGet, path, ""); a.Status != http.StatusOK {
			return fmt.Errorf("%d %s", a.Status, a.Text)
		}
		return nil
	})
}

// TestPageBindsAnApplicationsSessions: the application in docs/device-bound.md works as it stands there.
func TestPageBindsAnApplicationsSessions(t *testing.T) {
	t.Parallel()
	node, packages := testutil.RequireProgram(t, "node"), expressPackages(t)
	page, err := os.ReadFile("../docs/device-bound.md")
	if err != nil {
		t.Fatal(err)
	}
	_, code, _ := strings.Cut(string(page), "```js\n")
	code, _, _ = strings.Cut(code, "```")
	c := startCluster(t, 1, func(_ int, settings fields) {
		settings["api"].(fields)["cookie"] = fields{"device_max_age": "5s"}
		settings["policies"] = fields{"default": fields{"device_bound": "offer"}}
	})
	if err := os.WriteFile(filepath.Join(c.dir, "shop.cjs"), []byte(code), 0o600); err != nil {
		t.Fatal(err)
	}
	address := freeAddress(t)
	_, port, err := net.SplitHostPort(address)
	if err != nil {
		t.Fatal(err)
	}
	startProcess(t, c.dir, "shop", environment("NODE_PATH="+packages, "PORT="+port,
		"HYDRASTORE_URL=http://"+c.nodes[0].api, "HYDRASTORE_KEY="+c.service(c.admin())), node, "shop.cjs")
	testutil.Eventually(t, "the application", func() error {
		l := newLine(address)
		defer l.close()
		_, err := l.expect(http.StatusUnauthorized, request{method: http.MethodGet, path: "/me"})
		return err
	})
	b := startChromium(t, c.dir, address)
	if a := b.do(http.MethodPost, "/login", `{"user":"ada"}`); a.Status != http.StatusNoContent {
		t.Fatalf("log in: %+v", a)
	}
	first := b.awaitDevice("/device/register", http.StatusOK)
	b.wantIn("after the registration", "/me")
	if next := b.awaitNext("/device/refresh", "/me"); next == first || next == "" {
		t.Errorf("the proof brought no other cookie")
	}
	if a := b.do(http.MethodPost, "/logout", ""); a.Status != http.StatusNoContent {
		t.Errorf("log out: %+v", a)
	}
	if a := b.do(http.MethodGet, "/me", ""); a.Status != http.StatusUnauthorized {
		t.Errorf("after the log-out: %+v", a)
	}
}

// expressPackages is where scripts/ci-deps has installed Express.
func expressPackages(t *testing.T) string {
	t.Helper()
	packages := testutil.ToolPath("applications", "node", "express", "node_modules")
	_, err := os.Stat(filepath.Join(packages, "express"))
	testutil.RequireExternal(t, err)
	return packages
}
