package e2e_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

// All three processes are killed at once under load, twice. Acknowledged writes survive, and untouched sessions keep
// their expiry.
func TestRestart_AllNodesKilled(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, nil)
	admin := c.admin()
	service := c.service(admin)
	var untouched []body
	for i := range 60 {
		a := c.must(i%3, http.StatusCreated, trustedLogin(service, "still", fields{"attributes": fields{"i": i}}))
		untouched = append(untouched, a.body)
	}
	down := newOutages(3)
	l := startLoad(
		t,
		loadOptions{service: service, targets: c.apis(), clients: 32, pause: 10 * time.Millisecond, down: down},
	)
	for range testutil.Count(1, 2) {
		l.await(1000)
		for i := range c.nodes {
			down.begin(i)
		}
		for _, s := range c.nodes {
			s.sendKill()
		}
		for _, s := range c.nodes {
			s.awaitExit()
			s.start()
		}
		c.awaitReady()
		for i := range c.nodes {
			down.end(i)
		}
	}
	l.await(100)
	l.report()
	l.verify(c, admin)
	for i, s := range untouched {
		a := c.must(i%3, http.StatusOK, peek(s.Key))
		if !a.body.ExpiresAt.Equal(s.ExpiresAt) || !a.body.CreatedAt.Equal(s.CreatedAt) ||
			a.body.Attributes["i"] != float64(i) {
			t.Errorf("session %d was issued as %+v and is now %+v", i, s, a.body)
		}
	}
}
