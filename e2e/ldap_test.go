//go:build integration

package e2e_test

import (
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/hydrastore/hydrastore/internal/auth/slapdtest"
	"github.com/hydrastore/hydrastore/internal/testutil"
)

// startSlapd starts a real LDAP server for the duration of the test.
func startSlapd(t *testing.T) *slapdtest.Server {
	t.Helper()
	_, err := slapdtest.Path()
	testutil.RequireExternal(t, err)
	s, err := slapdtest.Start(t.Context(), t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Stop)
	return s
}

// withLDAP makes every node authenticate the groups staff and ops against slapd, over TLS.
func withLDAP(s *slapdtest.Server) func(int, fields) {
	return func(_ int, settings fields) {
		settings["authenticator"] = fields{
			"order": []string{"local", "openldap"},
			"openldap": fields{
				"servers": []string{
					s.URL(),
				}, "ca_file": s.CAFile(), "user_pattern": slapdtest.UserPattern, "base_dn": slapdtest.BaseDN,
				"allowed_groups": []string{"staff", "ops"}, "group_policies": []string{"ops=night", "staff=day"},
				"group_roles": []string{"ops=admin"}, "timeout": "3s",
			},
		}
		settings["policies"] = fields{"night": fields{"idle_timeout_s": 60}, "day": fields{"idle_timeout_s": 120}}
	}
}

func TestLDAP_Recheck(t *testing.T) {
	t.Parallel()
	s, passwordFile := startSlapd(t), filepath.Join(t.TempDir(), "search.password")
	if err := os.WriteFile(passwordFile, []byte(slapdtest.SearchPassword+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	c := startCluster(t, 3, func(i int, settings fields) {
		withLDAP(s)(i, settings)
		maps.Copy(settings["authenticator"].(fields)["openldap"].(fields),
			fields{"search_dn": slapdtest.SearchDN, "search_password_file": passwordFile, "recheck_interval": "1s"})
		settings["policies"] = fields{"night": fields{}, "day": fields{}}
	})
	c.admin()
	ada := c.must(0, http.StatusCreated, logIn("ada", "ada"+slapdtest.Password)).body.Key
	bob := c.must(1, http.StatusCreated, logIn("bob", "bob"+slapdtest.Password)).body.Key
	if err := s.DeleteUser("ada"); err != nil {
		t.Fatal(err)
	}
	conn := newHTTPConn(c.nodes[2].api)
	defer conn.close()
	testutil.Eventually(t, "the end of the deleted user's session", func() error {
		_, err := conn.expect(http.StatusUnauthorized, check(ada))
		return err
	})
	c.must(2, http.StatusOK, check(bob))
}

// Covers right and wrong passwords, group changes, and a slow or dead LDAP server. Local users are unaffected.
func TestLDAP_Login(t *testing.T) {
	t.Parallel()
	s := startSlapd(t)
	c := startCluster(t, 3, withLDAP(s))
	admin := c.admin()
	ada := logIn("Ada", "ada"+slapdtest.Password)
	issued := c.must(0, http.StatusCreated, ada).body
	if got := c.must(1, http.StatusOK, check(issued.Key)).body; got.User != "ada" || got.Policy != "night" {
		t.Errorf("at another node: got %q under %q", got.User, got.Policy)
	}
	c.must(2, http.StatusOK, clusterStatus(issued.Key)) // requires the admin role
	for i := range 3 {
		c.must(i, http.StatusUnauthorized, logIn("ada", "bob"+slapdtest.Password))
		c.must(i, http.StatusUnauthorized, logIn("o,neil", "o,neil"+slapdtest.Password)) // in no group
		c.must(i, http.StatusUnauthorized, logIn("аdа", "ada"+slapdtest.Password))       // with two Cyrillic letters
	}

	if err := s.RemoveFromGroup("ops", "ada"); err != nil {
		t.Fatal(err)
	}
	if got := c.must(2, http.StatusCreated, ada).body; got.Policy != "day" || got.Number != 2 {
		t.Errorf("out of the group: got policy %q, number %d", got.Policy, got.Number)
	} else {
		c.must(0, http.StatusForbidden, clusterStatus(got.Key))
	}
	if err := s.RemoveFromGroup("staff", "ada"); err != nil {
		t.Fatal(err)
	}
	c.must(2, http.StatusUnauthorized, ada)
	c.must(0, http.StatusOK, check(issued.Key)) // without a search account, groups are evaluated at login

	bob := logIn("bob", "bob"+slapdtest.Password)
	if err := testutil.Pause(s.Process()); err != nil {
		t.Fatal(err)
	}
	slow := c.must(1, http.StatusServiceUnavailable, bob)
	// The request's own timeout would not name the directory.
	if !strings.Contains(slow.body.Detail, "directory") || slow.header.Get("Retry-After") == "" {
		t.Errorf("a silent directory: detail %q, Retry-After %q", slow.body.Detail, slow.header.Get("Retry-After"))
	}
	c.admin()
	s.Stop()
	c.must(1, http.StatusServiceUnavailable, bob)
	c.must(1, http.StatusUnauthorized, logIn(adminName, "bob"+slapdtest.Password))
	c.must(1, http.StatusOK, check(issued.Key))
	if err := s.Resume(t.Context()); err != nil {
		t.Fatal(err)
	}
	c.must(1, http.StatusCreated, bob)

	disabled := request{
		method: http.MethodPost,
		path:   "/v1/users",
		key:    admin,
		body:   fields{"user": "bob", "disabled": true},
	}
	c.must(0, http.StatusCreated, disabled)
	c.must(2, http.StatusUnauthorized, bob)
	for _, n := range c.nodes {
		n.signal(syscall.SIGTERM) // the node flushes its log before it exits
		n.awaitExit()
		if strings.Contains(n.log(), slapdtest.Password) {
			t.Errorf("the log of %s holds a password", n.name)
		}
	}
}
