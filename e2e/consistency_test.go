package e2e_test

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

const (
	passwordUsers = 10
	passwordEvery = 20 // every nth login uses a password; the rest are trusted
	logOutEvery   = 10 // every nth session is logged out
	userPassword  = "Harbor-9-linen-comet"
	workers       = 32
)

// Logs in through HAProxy and checks each key on all three nodes right after the response. Some sessions are logged out
// through HAProxy, and every node must reject them on the next read.
func TestConsistency_ReadAfterWrite(t *testing.T) {
	t.Parallel()
	logIns := testutil.CountFromEnv(t, "HYDRASTORE_E2E_LOGINS", 1_000, 10_000)
	c := startCluster(t, 3, nil)
	address := startHAProxy(t, c)
	admin := c.admin()
	service := c.service(admin)
	for i := range passwordUsers {
		c.must(i%3, http.StatusCreated, newUser(admin, "member"+strconv.Itoa(i), userPassword, "user"))
	}
	var next, bad atomic.Int64
	var wg sync.WaitGroup
	for range workers {
		wg.Go(func() {
			front, nodes := newHTTPConn(address), c.conns()
			defer closeAll(append(nodes, front))
			for {
				n := int(next.Add(1)) - 1
				if n >= logIns {
					return
				}
				if err := logInAndVerify(front, nodes, service, n); err != nil && bad.Add(1) <= maxFailuresShown {
					t.Error(err)
				}
			}
		})
	}
	wg.Wait()
	t.Logf(
		"%d logins, %d of them with passwords, %d logouts; wrong: %d",
		logIns,
		logIns/passwordEvery,
		logIns/logOutEvery,
		bad.Load(),
	)
	for i := range c.nodes {
		if got := c.metric(i, `hydrastore_http_requests_total{method="POST",route="/v1/sessions",status="201"}`); got < float64(
			logIns,
		)/10 {
			t.Errorf("unbalanced: HAProxy sent only %v logins to %s", got, c.nodes[i].name)
		}
	}
}

// logInAndVerify performs login n and its follow-up checks.
func logInAndVerify(front *httpConn, nodes []*httpConn, service string, n int) error {
	r := trustedLogin(service, "user"+strconv.Itoa(n%97), fields{"client_ip": "203.0.113.9"})
	if n%passwordEvery == 0 {
		r = logIn("Member"+strconv.Itoa(n/passwordEvery%passwordUsers), userPassword)
	}
	issued, err := front.expect(http.StatusCreated, r)
	if err != nil {
		return err
	}
	for i := range nodes {
		a, err := nodes[(n+i)%len(nodes)].expect(http.StatusOK, check(issued.body.Key))
		if err != nil {
			return fmt.Errorf("login %d: %w", n, err)
		}
		if a.body.ID != issued.body.ID || a.body.User != issued.body.User || a.body.ClientIP != issued.body.ClientIP {
			return fmt.Errorf("login %d: issued as %+v, read as %+v", n, issued.body, a.body)
		}
	}
	if n%logOutEvery != 0 {
		return nil
	}
	if _, err := front.expect(http.StatusNoContent, logOut(issued.body.Key)); err != nil {
		return err
	}
	for i := range nodes {
		if _, err := nodes[(n+i)%len(nodes)].expect(http.StatusUnauthorized, check(issued.body.Key)); err != nil {
			return fmt.Errorf("logout %d: %w", n, err)
		}
	}
	return nil
}

// Sessions are ended in every possible way while all nodes touch and update them. After the response, no node accepts
// the key, and no in-flight request resurrects the session.
func TestLogout_HoldsOnAllNodes(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, nil)
	admin := c.admin()
	service := c.service(admin)
	ways := map[string]func(s body) (request, int){
		"log out": func(s body) (request, int) { return logOut(s.Key), http.StatusNoContent },
		"by a service": func(s body) (request, int) {
			r := logOut(service)
			r.subject = s.Key
			return r,
				http.StatusNoContent
		},
		"by id": func(s body) (request, int) {
			return remove("/v1/sessions/"+s.ID, admin),
				http.StatusNoContent
		},
		"all of a user": func(s body) (request, int) {
			return remove("/v1/users/"+s.User+"/sessions", admin),
				http.StatusOK
		},
		"by filter": func(s body) (request, int) {
			return remove("/v1/sessions?user="+s.User, admin),
				http.StatusOK
		},
		"by deleting the user": func(s body) (request, int) {
			return remove("/v1/users/"+s.User, admin),
				http.StatusNoContent
		},
		"by disabling the user": func(s body) (request, int) {
			return request{
				method: http.MethodPatch,
				path:   "/v1/users/" + s.User,
				key:    admin,
				body:   fields{"disabled": true},
			}, http.StatusOK
		},
	}
	rounds := testutil.Count(4, 12)
	var wg sync.WaitGroup
	for offset, way := range slices.Sorted(maps.Keys(ways)) {
		wg.Go(func() {
			for round := range rounds {
				user := "u" + strconv.Itoa(offset) + "-" + strconv.Itoa(round)
				if err := c.endWhileUsed(service, admin, user, offset+round, ways[way]); err != nil {
					t.Errorf("%s: %v", way, err)
				}
			}
		})
	}
	wg.Wait()
}

func remove(path, key string) request {
	return request{method: http.MethodDelete, path: path, key: key}
}

// endWhileUsed creates a session, uses it on all nodes, ends it, and checks every node before and after the traffic
// stops.
func (c *cluster) endWhileUsed(service, admin, user string, at int, end func(body) (request, int)) error {
	lines := c.conns()
	defer closeAll(lines)
	if _, err := lines[at%3].expect(http.StatusCreated, newUser(admin, user, userPassword, "user")); err != nil {
		return err
	}
	issued, err := lines[(at+1)%3].expect(http.StatusCreated, trustedLogin(service, user, nil))
	if err != nil {
		return err
	}
	uses := c.use(service, issued.body.Key)
	defer uses.stop()
	uses.await()
	r, want := end(issued.body)
	if _, err := lines[(at+2)%3].expect(want, r); err != nil {
		return err
	}
	uses.ended.Store(true)
	if err := rejectedEverywhere(lines, issued.body.Key); err != nil {
		return err
	}
	if err := uses.stop(); err != nil {
		return err
	}
	return rejectedEverywhere(lines, issued.body.Key)
}

func rejectedEverywhere(lines []*httpConn, key string) error {
	for _, l := range lines {
		if _, err := l.expect(http.StatusUnauthorized, check(key)); err != nil {
			return err
		}
	}
	return nil
}

// sessionTraffic touches and updates one session on every node.
type sessionTraffic struct {
	ended  atomic.Bool // its end was acknowledged
	good   atomic.Int64
	failed chan error
	cancel context.CancelFunc
	wg     sync.WaitGroup
}

func (c *cluster) use(service, key string) *sessionTraffic {
	ctx, cancel := context.WithCancel(c.t.Context())
	u := &sessionTraffic{failed: make(chan error, 2*len(c.nodes)), cancel: cancel}
	for _, s := range c.nodes {
		for _, r := range []request{touch(key), patch(service, key, "", fields{"seen": true})} {
			u.wg.Go(func() {
				l := newHTTPConn(s.api)
				defer l.close()
				for ctx.Err() == nil {
					if err := u.once(l, r); err != nil {
						u.failed <- err
						return
					}
				}
			})
		}
	}
	return u
}

// once sends one request, which must fail if the session had already ended.
func (u *sessionTraffic) once(l *httpConn, r request) error {
	ended := u.ended.Load()
	a, err := l.do(r)
	switch {
	case err != nil:
		return err
	case a.status == http.StatusOK && ended:
		return fmt.Errorf("%s %s at %s succeeds after the end of the session", r.method, r.path, l.address)
	case a.status != http.StatusOK && a.status != http.StatusUnauthorized:
		return fmt.Errorf("%s %s at %s: %d %s", r.method, r.path, l.address, a.status, a.text)
	case a.status == http.StatusOK:
		u.good.Add(1)
	}
	return nil
}

// await waits until the session has been used a few times, or until something failed.
func (u *sessionTraffic) await() {
	for u.good.Load() < 6 && len(u.failed) == 0 {
		time.Sleep(time.Millisecond)
	}
}

// stop stops the traffic and returns the first error. It is idempotent.
func (u *sessionTraffic) stop() error {
	u.cancel()
	u.wg.Wait()
	select {
	case err := <-u.failed:
		return err
	default:
		return nil
	}
}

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
