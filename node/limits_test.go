package node_test

import (
	"errors"
	"fmt"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node"
	"github.com/hydrastore/hydrastore/session"
)

const (
	scenarioLimit  = 5
	scenarioLogins = 100
)

// limitScenario is a set of concurrent logins against one limit.
type limitScenario struct {
	policy  string
	onLimit session.OnLimit
	limits  session.LimitsChange
	login   func(i int) session.Login
	in, out atomic.Int64
}

func limitScenarios() (all []*limitScenario) {
	five := scenarioLimit
	shared := netip.MustParseAddr("198.51.100.1")
	own := func(i int) netip.Addr { return netip.AddrFrom4([4]byte{203, 0, 113, byte(i)}) }
	for _, onLimit := range []session.OnLimit{session.OnLimitReject, session.OnLimitOldest, session.OnLimitIdle} {
		name := func(what string) string {
			return what + "-" + map[session.OnLimit]string{"reject": "r", "evict_oldest": "o", "evict_idle": "i"}[onLimit]
		}
		all = append(
			all,
			&limitScenario{
				policy:  name("user"),
				limits:  session.LimitsChange{MaxSessionsPerUser: &five, OnLimit: &onLimit},
				onLimit: onLimit,
				login:   func(i int) session.Login { return session.Login{User: name("one"), ClientAddress: own(i)} },
			},
			&limitScenario{
				policy:  name("address"),
				limits:  session.LimitsChange{MaxSessionsPerAddress: &five, OnLimit: &onLimit},
				onLimit: onLimit,
				login: func(i int) session.Login {
					return session.Login{User: fmt.Sprint(name("many"), i), ClientAddress: shared}
				},
			},
			&limitScenario{policy: name("total"), limits: session.LimitsChange{MaxSessions: &five, OnLimit: &onLimit},
				onLimit: onLimit,
				login: func(i int) session.Login {
					return session.Login{User: fmt.Sprint(name("all"), i), ClientAddress: own(i)}
				}},
		)
	}
	return all
}

// For each kind of limit and each on_limit action, 100 concurrent logins go through all nodes while the leader is
// partitioned. Afterwards every node has exactly as many sessions as the limit allows.
func TestLimits_ExactDuringLeaderLoss(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, func(_ int, config *node.Config) {
		config.Limits.BatchCommands = 8          // many entries, so that the partition falls between them
		config.RequestTimeout = 10 * time.Second // callers at the partitioned leader then try another node
	})
	app, admin, all := c.service(0), c.admin(1), limitScenarios()
	leader := c.leader()
	for i, crowd := range all {
		if _, err := c.nodes[i%3].PutPolicy(t.Context(), admin, crowd.policy,
			session.PolicyChange{LimitsChange: crowd.limits}); err != nil {
			t.Fatal(err)
		}
	}
	c.grantPolicies(0)
	var work sync.WaitGroup
	var responded, midpoint atomic.Int64
	for _, crowd := range all {
		for i := range scenarioLogins {
			work.Go(func() {
				l := crowd.login(i)
				l.Trusted, l.Policy = true, crowd.policy
				c.loginUntilDecided(crowd, i, app, l)
				if responded.Add(1) == scenarioLogins {
					c.isolate(leader)
					midpoint.Store(responded.Load())
				}
			})
		}
	}
	work.Wait()
	c.heal()
	for i := range c.nodes {
		c.awaitReady(i)
	}
	if midpoint.Load() == int64(len(all)*scenarioLogins) {
		t.Error("the leader was cut off when all was over")
	}
	t.Logf("the leader was partitioned after %d of %d responses", midpoint.Load(), len(all)*scenarioLogins)
	for i, crowd := range all {
		list, err := c.nodes[i%3].ListSessions(
			t.Context(),
			admin,
			session.Filter{Policy: crowd.policy},
			session.PageRequest{Limit: 1000},
		)
		if err != nil {
			t.Fatal(err)
		}
		in, out := crowd.in.Load(), crowd.out.Load()
		if len(list.Items) != scenarioLimit {
			t.Errorf(
				"%s: %d sessions exist with a limit of %d; %d logins succeeded, %d were rejected",
				crowd.policy,
				len(list.Items),
				scenarioLimit,
				in,
				out,
			)
		}
		if crowd.onLimit.Evicts() && (in != scenarioLogins || out != 0) {
			t.Errorf("%s: %d logins succeeded and %d were rejected, although the policy evicts", crowd.policy, in, out)
		}
		// A login with an unknown outcome may have succeeded and been retried.
		if !crowd.onLimit.Evicts() && (in > scenarioLimit || in+out != scenarioLogins) {
			t.Errorf("%s: %d logins succeeded, %d were rejected", crowd.policy, in, out)
		}
	}
}

// loginUntilAdmitted retries a login that the node has shed, as a slow machine does with some of so many.
func (c *testCluster) loginUntilAdmitted(node int, app contract.Call, l session.Login) error {
	for end := time.Now().Add(waitTimeout); ; {
		_, err := c.nodes[node].Login(c.t.Context(), app, l)
		if session.CodeOf(err) != session.CodeOverloaded || time.Now().After(end) {
			return err
		}
		time.Sleep(time.Second) // its RetryAfter
	}
}

// loginUntilDecided tries the nodes in turn until the login succeeds or the limit rejects it.
func (c *testCluster) loginUntilDecided(crowd *limitScenario, i int, app contract.Call, l session.Login) {
	for k := i; ; k++ {
		err := c.loginUntilAdmitted(k%3, app, l)
		switch session.CodeOf(err) {
		case "":
			crowd.in.Add(1)
			return
		case session.CodeSessionLimit:
			crowd.out.Add(1)
			return
		case session.CodeNoQuorum, session.CodeOutcomeUnknown, session.CodeUnavailable:
		default:
			c.t.Errorf("%s: login %d: %v", crowd.policy, i, err)
			return
		}
		if k > i+9 {
			c.t.Errorf("%s: login %d has no result: %v", crowd.policy, i, err)
			return
		}
	}
}

func TestPatchLimits_AppliesOnEveryNode(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, nil)
	app, admin := c.service(0), c.admin(0)
	status, err := c.nodes[0].ClusterStatus(t.Context(), admin)
	if err != nil {
		t.Fatal(err)
	}
	limit := status.Sessions + 1
	set, err := c.nodes[1].PatchLimits(t.Context(), admin, session.ClusterLimitsChange{MaxSessions: &limit})
	if err != nil || set.MaxSessions != limit || set.OnLimit != session.OnLimitReject || set.Version == 0 {
		t.Fatalf("set %+v, %v", set, err)
	}
	if got, err := c.nodes[2].GetLimits(t.Context(), admin); err != nil || got.ClusterLimits != set.ClusterLimits {
		t.Errorf("another node returns %+v, %v", got, err)
	}
	if _, err := c.nodes[2].Login(t.Context(), app, session.Login{User: "ada", Trusted: true}); err != nil {
		t.Error(err)
	}
	_, err = c.nodes[0].Login(t.Context(), app, session.Login{User: "bob", Trusted: true})
	var e *session.Error
	if session.CodeOf(err) != session.CodeSessionLimit || !errors.As(err, &e) || e.Field != "cluster" {
		t.Errorf("a login over the limit: %v", err)
	}
	stale, oldest := set.Version-1, session.OnLimitOldest
	if _, err := c.nodes[0].PatchLimits(t.Context(), admin, session.ClusterLimitsChange{OnLimit: &oldest,
		IfMatch: &stale}); session.CodeOf(
		err,
	) != session.CodeVersionMismatch {
		t.Errorf("a change of another version: %v", err)
	}
	if _, err := c.nodes[0].GetLimits(t.Context(), app); session.CodeOf(err) != session.CodeForbidden {
		t.Errorf("a service looks at the limits: %v", err)
	}
}
