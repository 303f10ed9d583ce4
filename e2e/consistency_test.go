//go:build integration

package e2e_test

import (
	"fmt"
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

const (
	passwordUsers = 10
	passwordEvery = 20 // every nth login uses a password; the rest are trusted
	logOutEvery   = 10 // every nth session is logged out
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
