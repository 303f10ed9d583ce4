//go:build integration

package cli_test

import (
	"testing"

	"github.com/hydrastore/hydrastore/node"
	"github.com/hydrastore/hydrastore/node/storelog/dynamodb/dynamodbtest"
)

// Migrates from Raft to DynamoDB and back.
func TestMigrate_DynamoDB(t *testing.T) {
	t.Parallel()
	server := dynamodbtest.Start(t)
	x := newTerminal(t)
	one, oneNode := startCluster(t, nil)
	all := populate(t, oneNode)
	two, twoNode := startCluster(t, func(c *node.Config) { c.Store = dynamodbtest.Open(t, server.Table(t)) })
	x.must("migrate --from " + one + " --to " + two)
	verifySessions(t, "in DynamoDB", twoNode, all)
	wantMigratedAway(t, oneNode, all[0].key)
	awaitReady(t, twoNode)
	x.must("migrate --drop-target --from " + socketPath(two) + " --to " + one)
	verifySessions(t, "back", oneNode, all)
	wantMigratedAway(t, twoNode, all[0].key)
}
