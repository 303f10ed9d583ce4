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
