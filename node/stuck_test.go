package node_test

import (
	"context"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// The leader's apply goroutine blocks while it holds the state's lock.
func TestStuckLeader_YieldsAndIsNotReady(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, nil)
	lead := c.leader()
	other := (lead + 1) % 3
	app, err := c.nodes[lead].CreateApplication(t.Context(), operator, session.Application{Name: "shop"})
	if err != nil {
		t.Fatal(err)
	}
	conn, err := c.nodes[other].OpenKeyspace(t.Context(), contract.Call{Key: app.Key}, "")
	if err != nil {
		t.Fatal(err)
	}
	locked, release := context.WithCancel(t.Context())
	defer release()
	c.nodes[lead].OnKeyspaceEvent("shop", func() { <-locked.Done() })
	publish := contract.Transaction{Commands: []contract.Command{{Name: "publish", Args: []string{"channel", "x"}}}}
	if err := conn.Exec(t.Context(), []contract.Transaction{publish})[0].Err; err != nil {
		t.Fatal(err)
	}
	if _, err := c.nodes[other].Login(t.Context(), operator, session.Login{User: "ada", Trusted: true}); err != nil {
		t.Fatalf("a login at another node: %v", err)
	}
	advanceTogether(c.clocks, 2*waitTimeout)
	for _, forLocalReads := range []bool{false, true} {
		if err := c.nodes[lead].Ready(forLocalReads); err == nil || !strings.Contains(err.Error(), "stuck or far behind") {
			t.Errorf("the stuck node reports %v", err)
		}
	}
	c.awaitReady(other)
	release()
	c.awaitReady(lead)
}
