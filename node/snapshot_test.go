package node_test

import (
	"path/filepath"
	"slices"
	"testing"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node"
	"github.com/hydrastore/hydrastore/session"
)

// The transaction has a few hundred bytes, and copies 20 MB.
func TestSnapshot_DueByWorkAlone(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1, func(_ int, config *node.Config) { config.Cluster.SnapshotCommands = 4000 })
	app, err := c.nodes[0].CreateApplication(t.Context(), contract.Call{Operator: true}, session.Application{Name: "shop"})
	if err != nil {
		t.Fatal(err)
	}
	conn, err := c.nodes[0].OpenKeyspace(t.Context(), contract.Call{Key: app.Key}, "")
	if err != nil {
		t.Fatal(err)
	}
	grow := []contract.Command{{Name: "setrange", Args: []string{"k", "1000000", "x"}}}
	if r := conn.Exec(t.Context(), []contract.Transaction{{Commands: slices.Repeat(grow, 20)}}); r[0].Err != nil {
		t.Fatal(r[0].Err)
	}
	testutil.Eventually(t, "a snapshot", func() bool {
		found, _ := filepath.Glob(filepath.Join(c.dirs[0], "snapshots", "*", "state.bin"))
		return len(found) > 0
	})
}
