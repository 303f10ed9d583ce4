package node_test

import (
	"testing"

	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

// The budget is 16 MiB, of which applications get 12.
func TestQuota_IdleApplicationLosesItsExcess(t *testing.T) {
	t.Parallel()
	n := startCluster(t, 1, func(_ int, config *node.Config) { config.MemoryBytes = 256 << 20 }).nodes[0]
	usageOfShop := func() session.ApplicationUsage {
		a, _, err := n.GetApplication(t.Context(), byOperator, "shop")
		if err != nil {
			t.Fatal(err)
		}
		return a.Usage
	}
	shop, err := n.CreateApplication(t.Context(), byOperator,
		session.Application{Name: "shop", Eviction: session.EvictVolatileTTL})
	if err != nil {
		t.Fatal(err)
	}
	testutil.Eventually(t, "a budget", func() bool { return usageOfShop().QuotaBytes > 0 })
	nodetest.FillCache(t, n, shop.Key, 15<<19)
	filled := usageOfShop().MemoryBytes
	for i, name := range []string{"blog", "news"} {
		other, err := n.CreateApplication(t.Context(), byOperator, session.Application{Name: name, MaxMemoryBytes: 5 << 20})
		if err != nil {
			t.Fatal(err)
		}
		nodetest.FillCache(t, n, other.Key, (3-i)<<20)
	}
	testutil.Eventually(t, "the evictions", func() bool { return usageOfShop().MemoryBytes < filled })
}
