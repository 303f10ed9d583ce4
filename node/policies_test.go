package node_test

import (
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/session"
)

// Once a policy change is acknowledged, it applies to existing sessions and logins on every node.
func TestPatchPolicy_AppliesOnEveryNode(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, nil)
	app := c.service(0)
	c.policy(0, "web", session.PolicyChange{IdleTimeout: ptr(time.Hour), TouchWindow: ptr(time.Duration(0))})
	active := c.trustedLogin(app, 1, "web")
	for round := range testutil.Count(9, 30) {
		idle := time.Duration(round+1) * time.Minute
		if _, err := c.nodes[round%3].PatchPolicy(t.Context(), contract.Call{Operator: true}, "web",
			session.PolicyChange{IdleTimeout: &idle}); err != nil {
			t.Fatal(err)
		}
		for _, other := range []int{(round + 1) % 3, (round + 2) % 3} {
			got, err := c.nodes[other].Peek(t.Context(), with(active.Key))
			if err != nil {
				t.Fatalf("round %d: node %d: %v", round, other+1, err)
			}
			if got.IdleTimeout != idle || got.ExpiresAt.Sub(got.LastUsedAt) != idle {
				t.Errorf(
					"round %d: at node %d the session has %v and ends %v after its use, want %v",
					round,
					other+1,
					got.IdleTimeout,
					got.ExpiresAt.Sub(got.LastUsedAt),
					idle,
				)
			}
			if fresh := c.trustedLogin(app, other, "web"); fresh.IdleTimeout != idle {
				t.Errorf("round %d: a login at node %d has %v, want %v", round, other+1, fresh.IdleTimeout, idle)
			}
		}
	}
}
