package fsm_test

import (
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/session"
)

// Limits never reject an application's write. Its anonymous sessions are evicted first, oldest first.
func TestLimits_EvictAnonymousFirst(t *testing.T) {
	t.Parallel()
	a := newShop(t, fsm.Options{})
	policy := timers(session.DefaultPolicyName, 1_800_000, 0, 0)
	// with the default on_limit, which rejects
	policy.MaxSessions, policy.MaxSessionsPerUser = ptr(uint32(5)), ptr(uint32(2))
	a.must(putPolicy(policy))
	save := func(n int, text, user string) {
		t.Helper()
		a.clock++
		a.done(setText(n, text, user))
	}
	save(1, "ann", "shop/ann")
	save(2, "anonymous", "")
	save(3, "ann", "shop/ann")
	save(4, "anonymous", "")
	save(5, "ann", "shop/ann") // her third
	a.wantText(1, "")
	save(6, "bob", "shop/bob")
	save(7, "bob", "shop/bob") // the sixth of all
	a.wantText(2, "")
	save(8, "anonymous", "")
	a.wantText(4, "")
	save(9, "cid", "shop/cid")
	a.wantText(8, "")
	save(10, "dora", "shop/dora") // no anonymous session is left
	a.wantText(3, "")
	if got := a.usage().Incidents; len(got) != 1 || got[0].Kind != session.IncidentEvicted || got[0].Count != 5 {
		t.Errorf("got the incidents %+v, want five evictions", got)
	}
	save(1, "late", "shop/ann")
	a.wantText(1, "") // evicted for good
}
