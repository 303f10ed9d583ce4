package node_test

import (
	"strconv"
	"testing"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

func TestQuota_IdleApplicationLosesItsExcess(t *testing.T) {
	t.Parallel()
	n := startCluster(t, 1, func(_ int, config *node.Config) { config.MemoryBytes = 1 << 30 }).nodes[0]
	shop, err := n.CreateApplication(t.Context(), byOperator, session.Application{Name: "shop", Framework: "express"})
	if err != nil {
		t.Fatal(err)
	}
	usage := func() session.ApplicationUsage {
		a, _, err := n.GetApplication(t.Context(), byOperator, "shop")
		if err != nil {
			t.Fatal(err)
		}
		return a.Usage
	}
	nodetest.SaveSession(t, n, shop.Key, "0", "ann")
	for id := 1; usage().MemoryBytes < contract.MinQuotaBytes+10_000; id++ {
		nodetest.SaveSession(t, n, shop.Key, strconv.Itoa(id), "")
	}
	lower := session.ApplicationChange{MaxMemoryBytes: new(int64(contract.MinQuotaBytes))}
	if _, _, err := n.UpdateApplication(t.Context(), byOperator, "shop", lower); err != nil {
		t.Fatal(err)
	}
	testutil.Eventually(t, "the evictions", func() bool { return usage().MemoryBytes <= contract.MinQuotaBytes })
	if got := usage().UserSessions; got != 1 {
		t.Errorf("got %d sessions of users, want 1", got)
	}
}
