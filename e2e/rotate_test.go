package e2e_test

import (
	"net/http"
	"sync"
	"testing"
	"time"
)

func rotate(key string) request {
	return request{method: http.MethodPost, path: "/v1/session/rotate", key: key}
}

// Twenty clients rotate one key concurrently on three nodes while the leader is killed. All responses contain the same
// new key. Using the old key after the grace period revokes the session.
func TestRotation_ConcurrentAcrossNodes(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, nil)
	admin := c.admin()
	service := c.service(admin)
	policy := request{
		method: http.MethodPut,
		path:   "/v1/policies/rotating",
		key:    admin,
		body:   fields{"rotate_grace_s": 60},
	}
	c.must(0, http.StatusOK, policy)
	c.must(0, http.StatusOK, allowService(admin, "rotating"))
	old := c.must(1, http.StatusCreated, trustedLogin(service, "ada", fields{"policy": "rotating"})).body.Key

	var mu sync.Mutex
	var wg sync.WaitGroup
	successors := map[string]int{}
	lead := c.leader(admin)
	for i := range 20 {
		wg.Go(func() {
			l := newHTTPConn(c.nodes[i%3].api)
			defer l.close()
			reply, err := l.do(rotate(old))
			if err != nil && i%3 == lead { // the node was killed
				return
			}
			if err != nil || reply.status != http.StatusOK {
				t.Errorf("rotation at node %d: status %d, %v", i%3+1, reply.status, err)
				return
			}
			mu.Lock()
			defer mu.Unlock()
			successors[reply.body.Key]++
		})
		if i == 10 {
			wg.Go(c.nodes[lead].sendKill)
		}
	}
	wg.Wait()
	if len(successors) != 1 {
		t.Fatalf("%d successors", len(successors))
	}
	next := ""
	for next = range successors {
		break
	}
	alive := []int{(lead + 1) % 3, (lead + 2) % 3}
	for _, i := range alive {
		c.must(i, http.StatusOK, check(next))
		c.must(i, http.StatusOK, check(old))
	}
	policy.body = fields{"rotate_grace_s": 1}
	c.must(alive[0], http.StatusOK, policy)
	last := c.must(alive[1], http.StatusOK, rotate(next)).body.Key // also shortens the first key's grace period
	time.Sleep(3 * time.Second)                                    // longer than the grace period, in real time
	c.must(alive[0], http.StatusOK, check(last))
	c.must(alive[1], http.StatusUnauthorized, check(old))
	for _, i := range alive {
		c.must(i, http.StatusUnauthorized, check(last))
	}
}
