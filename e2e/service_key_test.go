package e2e_test

import (
	"net/http"
	"testing"
)

// For every request on every node, the error says that the service's key is invalid, not the user's.
func TestServiceKey_RevokedIsDistinguishable(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, nil)
	service := c.service(c.admin())
	user := c.must(0, http.StatusCreated, trustedLogin(service, "ada", nil)).body.Key
	requests := func(i int, key string) map[string]httpResponse {
		t.Helper()
		l := newHTTPConn(c.nodes[i].api)
		defer l.close()
		replies := map[string]httpResponse{}
		for name, r := range map[string]request{
			"check":       {method: http.MethodGet, path: "/v1/session", key: key, subject: user},
			"local check": {method: http.MethodGet, path: "/v1/session?consistency=local", key: key, subject: user},
			"touch":       {method: http.MethodPost, path: "/v1/session/touch", key: key, subject: user},
			"patch":       patch(key, user, "", fields{"cart": 1}),
		} {
			a, err := l.do(r)
			if err != nil {
				t.Fatal(err)
			}
			replies[name] = a
		}
		return replies
	}
	for i := range c.nodes {
		c.must(i, http.StatusOK, check(user)) // the node has applied both logins, for local checks
		for name, a := range requests(i, service) {
			if a.status != http.StatusOK {
				t.Errorf("%s at node %d: %d %s", name, i+1, a.status, a.text)
			}
		}
	}
	c.must(1, http.StatusNoContent, logOut(service))
	for i := range c.nodes {
		c.must(i, http.StatusUnauthorized, check(service)) // the node has applied the logout, for local checks
		for name, a := range requests(i, service) {
			if a.status != http.StatusUnauthorized || a.body.Code != "caller_unauthenticated" {
				t.Errorf("%s at node %d after the service's end: %d %s", name, i+1, a.status, a.text)
			}
		}
	}
	service = c.must(2, http.StatusCreated, logIn("app", servicePassword)).body.Key
	c.must(2, http.StatusNoContent, logOut(user))
	for i := range c.nodes {
		c.must(i, http.StatusUnauthorized, check(user))
		for name, a := range requests(i, service) {
			if a.status != http.StatusUnauthorized || a.body.Code != "unauthenticated" {
				t.Errorf("%s at node %d after the user's end: %d %s", name, i+1, a.status, a.text)
			}
		}
	}
}
