package node_test

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node"
	"github.com/hydrastore/hydrastore/session"
)

// A single node with a full disk serves reads, rejects logins with the reason, and recovers when there is space.
func TestFullDisk_SingleNodeServesReads(t *testing.T) {
	t.Parallel()
	const full, empty = 15 << 20, 1 << 30
	var free atomic.Uint64
	free.Store(empty)
	c := startCluster(t, 1, func(_ int, config *node.Config) { config.Cluster.Faults.FreeBytes = free.Load })
	one, app := c.nodes[0], c.service(0)
	stays, goes := c.trustedLogin(app, 0, ""), c.trustedLogin(app, 0, "")
	logIn := func() error {
		_, err := one.Login(t.Context(), app, session.Login{User: "ada", Trusted: true})
		return err
	}

	free.Store(full)
	testutil.Eventually(t, "logins are rejected because of the disk", func() error {
		err := logIn()
		if session.CodeOf(err) != session.CodeUnavailable || !strings.Contains(err.Error(), "15 MiB are free") {
			return fmt.Errorf("got %w", err)
		}
		return nil
	})
	if _, err := one.Peek(t.Context(), with(stays.Key)); err != nil {
		t.Errorf("a check: %v", err)
	}
	if _, err := one.Logout(t.Context(), with(goes.Key)); err != nil {
		t.Errorf("a logout: %v", err)
	}
	if err := one.Ready(false); err != nil {
		t.Errorf("the node should stay ready, because it serves reads: %v", err)
	}

	free.Store(empty)
	testutil.Eventually(t, "logins succeed again", logIn)
}
