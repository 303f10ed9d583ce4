package e2e_test

import (
	"net/http"
	"strconv"
	"testing"
	"time"
)

// After three wrong passwords on three different nodes, all nodes return Retry-After. Other users can log in meanwhile,
// and so can this user afterwards.
func TestThrottle_WrongPasswords(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, func(_ int, settings fields) {
		settings["throttle"] = fields{"window": "30s", "per_user": 3, "per_address": 30}
	})
	admin := c.admin()
	c.must(0, http.StatusCreated, newUser(admin, "ada", userPassword, "user"))
	c.must(0, http.StatusCreated, newUser(admin, "bob", userPassword, "user"))
	for i := range 3 {
		c.must(i, http.StatusUnauthorized, logIn("ada", "not-this-password"))
	}
	wait := 0
	for i := range 3 {
		rejected := c.must(i, http.StatusTooManyRequests, logIn("ada", userPassword))
		seconds, err := strconv.Atoi(rejected.header.Get("Retry-After"))
		if err != nil || seconds < 1 || seconds > 10 || rejected.body.Code != "throttled" {
			t.Errorf(
				"node %d: code %q, Retry-After %q; want throttled and 1 to 10 s",
				i+1,
				rejected.body.Code,
				rejected.header.Get("Retry-After"),
			)
		}
		wait = max(wait, seconds)
		c.must(i, http.StatusCreated, logIn("bob", userPassword))
	}
	time.Sleep(time.Duration(wait) * time.Second) // as Retry-After requests
	c.must(1, http.StatusCreated, logIn("ada", userPassword))
}
