//go:build integration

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

// A real browser logs in and is bound to its device. After the leader is killed, it refreshes its cookie on another
// node. A copy of its cookie expires and is reported. Logout ends the session.
func TestDeviceBinding_Browser(t *testing.T) {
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
	c.must(third, http.StatusOK, presentedBy(admin, peek(copied))) // a stolen cookie works for a few seconds

	b.to.Store(&c.nodes[other].api)
	c.nodes[leader].kill()
	b.wantLoggedIn("after the death of the leader", "/v1/session")
	if next := b.awaitRefresh(refreshPath, "/v1/session"); next == copied || next == "" {
		t.Errorf("the refresh did not issue a new cookie")
	}
	testutil.Eventually(t, "the copied cookie to end", func() error {
		a := c.send(third, presentedBy(admin, peek(copied)))
		if a.status != http.StatusUnauthorized {
			return fmt.Errorf("status %d", a.status)
		}
		return nil
	})
	testutil.Eventually(t, "the audit log to report the copy", func() error {
		if !bytes.Contains(c.nodes[other].auditText(), []byte(`"key_rejected"`)) {
			return fmt.Errorf("it does not")
		}
		return nil
	})
	b.wantLoggedIn("after the theft", "/v1/session")

	if a := b.do(http.MethodDelete, "/v1/session", ""); a.Status != http.StatusNoContent {
		t.Errorf("log out: %+v", a)
	}
	if a := b.do(http.MethodGet, "/v1/session", ""); a.Status != http.StatusUnauthorized {
		t.Errorf("after logout: %+v", a)
	}
	b.awaitDevice(refreshPath, http.StatusUnauthorized)
}

// wantLoggedIn checks that the browser is logged in. It retries, because a request may hit an election or an expiring
// cookie.
func (b *chromium) wantLoggedIn(when, path string) {
	b.t.Helper()
	testutil.Eventually(b.t, when, func() error {
		if a := b.do(http.MethodGet, path, ""); a.Status != http.StatusOK {
			return fmt.Errorf("%d %s", a.Status, a.Text)
		}
		return nil
	})
}

// The application in docs/device-bound.md works as written.
func TestDeviceBinding_DocumentedApp(t *testing.T) {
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
	address := testutil.ReserveAddress(t)
	_, port, err := net.SplitHostPort(address)
	if err != nil {
		t.Fatal(err)
	}
	startProcess(t, c.dir, "shop", environment("NODE_PATH="+packages, "PORT="+port,
		"HYDRASTORE_URL=http://"+c.nodes[0].api, "HYDRASTORE_KEY="+c.service(c.admin())), node, "shop.cjs")
	testutil.Eventually(t, "the application", func() error {
		l := newHTTPConn(address)
		defer l.close()
		_, err := l.expect(http.StatusUnauthorized, request{method: http.MethodGet, path: "/me"})
		return err
	})
	b := startChromium(t, c.dir, address)
	if a := b.do(http.MethodPost, "/login", `{"user":"ada"}`); a.Status != http.StatusNoContent {
		t.Fatalf("log in: %+v", a)
	}
	first := b.awaitDevice("/device/register", http.StatusOK)
	b.wantLoggedIn("after the registration", "/me")
	if next := b.awaitRefresh("/device/refresh", "/me"); next == first || next == "" {
		t.Errorf("the refresh did not issue a new cookie")
	}
	if a := b.do(http.MethodPost, "/logout", ""); a.Status != http.StatusNoContent {
		t.Errorf("log out: %+v", a)
	}
	if a := b.do(http.MethodGet, "/me", ""); a.Status != http.StatusUnauthorized {
		t.Errorf("after logout: %+v", a)
	}
}

// expressPackages returns the directory in which scripts/ci-deps installed Express.
func expressPackages(t *testing.T) string {
	t.Helper()
	packages := testutil.ToolPath("applications", "node", "express", "node_modules")
	_, err := os.Stat(filepath.Join(packages, "express"))
	testutil.RequireExternal(t, err)
	return packages
}
