package e2e_test

import (
	"fmt"
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
)

// loginBurst is a set of concurrent logins that share one policy limit.
type loginBurst struct {
	policy string
	limit  fields
	login  func(i int) (user, address string)
}

func loginBursts(mode string) []loginBurst {
	return []loginBurst{
		{"user-" + mode, fields{"max_sessions_per_user": burstLimit, "on_limit": mode}, func(i int) (string, string) {
			return "ada", "198.51.100." + strconv.Itoa(i+1)
		}},
		{"address-" + mode, fields{"max_sessions_per_address": burstLimit, "on_limit": mode}, func(i int) (string, string) {
			return "user" + strconv.Itoa(i), "203.0.113.7"
		}},
		{"total-" + mode, fields{"max_sessions": burstLimit, "on_limit": mode}, func(i int) (string, string) {
			return "guest" + strconv.Itoa(i), "198.51.100." + strconv.Itoa(i+1)
		}},
	}
}

const (
	burstSize  = 100
	burstLimit = 5
)

// In each mode, 100 concurrent logins per kind of limit go to all nodes, and the leader is killed after a tenth have
// completed. Every login on the other nodes gets a response, and exactly the limit remains active.
func TestLimits_HoldAcrossFailover(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, nil)
	admin := c.admin()
	service := c.service(admin)
	for _, mode := range []string{"reject", "evict_oldest", "evict_idle"} {
		c.awaitReady()
		c.floodAndKill(service, admin, loginBursts(mode), mode)
	}
}

func (c *cluster) floodAndKill(service, admin string, crowds []loginBurst, mode string) {
	t := c.t
	var policies []string
	for _, w := range crowds {
		c.must(0, http.StatusOK, request{method: http.MethodPut, path: "/v1/policies/" + w.policy, key: admin, body: w.limit})
		policies = append(policies, w.policy)
	}
	c.must(0, http.StatusOK, allowService(admin, policies...))
	lead := c.leader(admin)
	var responded atomic.Int64
	kill := sync.OnceFunc(c.nodes[lead].sendKill)
	var wg sync.WaitGroup
	for _, w := range crowds {
		for i := range burstSize {
			wg.Go(func() {
				l := newHTTPConn(c.nodes[i%3].api)
				defer l.close()
				user, address := w.login(i)
				reply, err := l.do(trustedLogin(service, user, fields{"policy": w.policy, "client_ip": address}))
				if responded.Add(1) == int64(burstSize*len(crowds)/10) {
					kill()
				}
				if err != nil && i%3 == lead { // the node was killed
					return
				}
				if err := checkLimitResponse(reply, err, mode); err != nil {
					t.Errorf("%s: login at node %d: %v", w.policy, i%3+1, err)
				}
			})
		}
	}
	wg.Wait()
	for _, w := range crowds {
		for _, at := range []int{(lead + 1) % 3, (lead + 2) % 3} {
			list := c.must(
				at,
				http.StatusOK,
				request{method: http.MethodGet, path: "/v1/sessions?limit=1000&policy=" + w.policy, key: admin},
			)
			if n := len(list.body.Items); n != burstLimit {
				t.Errorf("%s: %d sessions live, want %d", w.policy, n, burstLimit)
			}
		}
	}
	c.nodes[lead].start()
}

// checkLimitResponse validates the response to a login that may exceed a limit.
func checkLimitResponse(a httpResponse, err error, mode string) error {
	switch {
	case err != nil:
		return err
	case a.status == http.StatusCreated:
		return nil
	case mode == "reject" && a.status == http.StatusConflict && a.body.Code == "session_limit":
		return nil
	}
	return fmt.Errorf("status %d: %s", a.status, a.text)
}
