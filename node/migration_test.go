package node_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node"
	"github.com/hydrastore/hydrastore/session"
)

var byOperator = contract.Call{Operator: true}

func (c *testCluster) migrate(i int, s session.MigrationStep) session.MigrationStatus {
	c.t.Helper()
	m, err := c.nodes[i].Migrate(c.t.Context(), byOperator, s)
	if err != nil {
		c.t.Fatalf("step %s: %v", s.Kind, err)
	}
	return m
}

// backup returns a backup taken at node i.
func (c *testCluster) backup(i int) []byte {
	c.t.Helper()
	saved, err := c.nodes[i].Backup(c.t.Context(), byOperator)
	if err != nil {
		c.t.Fatal(err)
	}
	defer saved.Release()
	var file bytes.Buffer
	if err := saved.WriteBackup(&file); err != nil {
		c.t.Fatal(err)
	}
	return file.Bytes()
}

// closeAndBackUp closes the cluster and returns its backup.
func (c *testCluster) closeAndBackUp(i int) []byte {
	c.t.Helper()
	c.migrate(i, session.MigrationStep{Kind: session.MigrationClose})
	return c.backup(i)
}

// restoreForMigration loads a backup into a cluster, which rejects requests until the returned step.
func (c *testCluster) restoreForMigration(
	ctx context.Context, i int, file io.Reader,
) (finish session.MigrationStep, err error) {
	r, err := c.nodes[i].Restore(ctx, byOperator, file, session.RestoreOptions{
		Sessions: session.KeepSessions, Migration: session.MigrationRestore, Replace: true,
	})
	return session.MigrationStep{
		Kind: session.MigrationFinish, Number: r.RestoreNumber, Origin: r.Origin, Users: r.Users, Sessions: r.Sessions,
	}, err
}

func (c *testCluster) mustRestoreForMigration(i int, file []byte) session.MigrationStep {
	c.t.Helper()
	finish, err := c.restoreForMigration(c.t.Context(), i, bytes.NewReader(file))
	if err != nil {
		c.t.Fatal(err)
	}
	return finish
}

// wantClosed checks that all nodes reject requests and report why, since when, and what an operator can do.
func (c *testCluster) wantClosed(phase session.MigrationPhase, when string, texts ...string) {
	c.t.Helper()
	for i, n := range c.nodes {
		testutil.Eventually(c.t, fmt.Sprintf("node %d to be %s %s", i+1, phase, when), func() error {
			status, err := n.ClusterStatus(c.t.Context(), byOperator)
			if err != nil || status.Phase != phase || time.Since(status.PhaseSince).Abs() > time.Hour {
				return fmt.Errorf("its status is %s since %v, %w", status.Phase, status.PhaseSince, err)
			}
			_, err = n.Peek(c.t.Context(), with(unknownKey(c.t)))
			for what, err := range map[string]error{"a check": err, "ready": n.Ready(false),
				"ready for local reads": n.Ready(true)} {
				if session.CodeOf(err) != session.CodeUnavailable {
					return fmt.Errorf("%s: got %w", what, err)
				}
				for _, text := range append(slices.Clone(texts), "has been closed since "+status.PhaseSince.Format(time.RFC3339)) {
					if !strings.Contains(err.Error(), text) {
						return fmt.Errorf("%s: got %w, want it to contain %q", what, err, text)
					}
				}
			}
			return nil
		})
	}
}

// The nodes have their own seal key under the id that the source cluster's key had, and one of them cannot open the
// incoming values. The restore does not start until it can.
func TestMigration_SealedValuesOpenOnEveryNode(t *testing.T) {
	t.Parallel()
	old := startCluster(t, 1, withSealing(sealingWith(firstPassphrase)))
	secret := values("token", `"one"`)
	_, user := old.sealedSession(0, secret)
	file := old.closeAndBackUp(0)

	c := startCluster(t, 3, func(i int, config *node.Config) {
		config.Sealing = sealingWith(secondPassphrase, firstPassphrase)
		if i == 2 {
			config.Sealing = sealingWith(secondPassphrase)
		}
	})
	for _, i := range []int{2, 0} {
		_, err := c.restoreForMigration(t.Context(), i, bytes.NewReader(file))
		if session.CodeOf(err) != session.CodeConflict || !strings.Contains(err.Error(), "encryption.passphrase") {
			t.Errorf("at node %d, while node 3 lacks the passphrase: got %v, want a conflict", i+1, err)
		}
		c.awaitReady(i) // nothing was started
	}
	c.restartWith(2, sealingWith(secondPassphrase, firstPassphrase))
	c.awaitReady(2)
	c.migrate(0, c.mustRestoreForMigration(0, file))
	for i := range c.nodes {
		c.awaitReady(i)
		c.wantSealed(i, user, secret)
	}
	// The nodes create a new key for their current passphrase although it already had one, because the newest key seals.
	testutil.Eventually(t, "the present password to seal", func() error {
		resealed, err := c.nodes[1].Reseal(t.Context(), byOperator, "")
		if err == nil && (resealed.Count != 1 || resealed.Left != 0) {
			err = fmt.Errorf("got %+v", resealed)
		}
		return err
	})
	for i := range c.nodes {
		c.restartWith(i, sealingWith(secondPassphrase))
		c.awaitReady(i)
		c.wantSealed(i, user, secret)
	}
}

// In each phase of a migration, the cluster stays closed across restarts of all nodes.
func TestMigration_PhaseSurvivesRestart(t *testing.T) {
	t.Parallel()
	old := startCluster(t, 3, nil)
	admin, app := old.admin(0), old.service(0)
	issued, err := old.nodes[0].Login(t.Context(), app, session.Login{User: "ada", Trusted: true})
	if err != nil {
		t.Fatal(err)
	}
	restart := func(c *testCluster) {
		for i := range c.nodes {
			c.stop(i)
		}
		for i := range c.nodes {
			c.start(i)
		}
	}
	closing := old.migrate(1, session.MigrationStep{Kind: session.MigrationClose}).Number
	if status, err := old.nodes[1].ClusterStatus(t.Context(), admin); err != nil || status.Phase != session.PhaseClosed {
		t.Errorf("an admin's key at a closed cluster: %s, %v", status.Phase, err)
	}
	restart(old)
	old.wantClosed(session.PhaseClosed, "after a restart", "repeat `hydrastore migrate`", "`hydrastore cluster open`")
	file := old.backup(2)

	c := startCluster(t, 3, nil)
	finish := c.mustRestoreForMigration(0, file)
	restart(c)
	c.wantClosed(session.PhaseRestoring, "filled, after a restart", "repeat `hydrastore migrate`, which restarts it")
	if _, err := c.nodes[1].ClusterStatus(t.Context(), with(unknownKey(t))); session.CodeOf(
		err,
	) != session.CodeUnavailable {
		t.Errorf("a key that may be on its way, at a cluster that is filled: %v", err)
	}
	old.migrate(1, session.MigrationStep{Kind: session.MigrationLeave, Number: closing, Target: "new"})
	restart(old)
	old.wantClosed(session.PhaseMigrated, "when it was left", "its sessions were moved to cluster new")
	c.migrate(1, finish)
	for i, n := range c.nodes {
		c.awaitReady(i)
		if _, err := n.Check(t.Context(), with(issued.Key)); err != nil {
			t.Errorf("node %d: %v", i+1, err)
		}
	}

	if _, err := old.nodes[0].Migrate(t.Context(), byOperator,
		session.MigrationStep{Kind: session.MigrationReopen}); session.CodeOf(
		err,
	) != session.CodeConflict {
		t.Errorf("a cluster that was left is opened: %v", err)
	}
	old.migrate(0, session.MigrationStep{Kind: session.MigrationReopen, Force: true})
	for i, n := range old.nodes {
		old.awaitReady(i)
		if _, err := n.Check(t.Context(), with(issued.Key)); err != nil {
			t.Errorf("opened again, node %d: %v", i+1, err)
		}
	}
}

// Earlier index tokens are rejected, and the configured initial records are added to the migrated ones.
func TestMigration_StartsNewHistory(t *testing.T) {
	t.Parallel()
	file := startCluster(t, 1, nil).closeAndBackUp(0)
	c := startCluster(t, 1, func(_ int, config *node.Config) {
		mine := contract.DefaultPolicy()
		mine.Name = "mine"
		config.Policies = append(config.Policies, mine)
	})
	before, err := c.nodes[0].ListPolicies(t.Context(), byOperator)
	if err != nil || len(before.Items) != 2 {
		t.Fatalf("got %+v, %v", before, err)
	}
	c.migrate(0, c.mustRestoreForMigration(0, file))
	c.awaitReady(0)
	_, err = c.nodes[0].Peek(t.Context(), contract.Call{Key: unknownKey(t), MinIndex: before.Index})
	if session.CodeOf(err) != session.CodeHistoryMismatch {
		t.Errorf("a token of before: %v", err)
	}
	testutil.Eventually(t, "the policy of the configuration", func() error {
		_, err := c.nodes[0].GetPolicy(t.Context(), byOperator, "mine")
		return err
	})
}

// While a node reads one backup, another one is restored and the cluster is used again. The first restore must not undo
// that.
func TestRestore_OvertakenRestoreIsRejected(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, nil)
	file := c.backup(0)
	for _, mode := range []session.MigrationMode{"", session.MigrationRestore} {
		from := file
		if mode != "" {
			from = startCluster(t, 1, nil).closeAndBackUp(0)
		}
		slow, rest := io.Pipe()
		ended := make(chan error, 1)
		go func() {
			_, err := c.nodes[1].Restore(t.Context(), byOperator, slow, session.RestoreOptions{
				Sessions: session.KeepSessions, Migration: mode, Replace: true,
			})
			ended <- err
		}()
		if _, err := rest.Write(from[:1]); err != nil {
			t.Fatal(err)
		}
		if _, err := c.nodes[2].Restore(t.Context(), byOperator, bytes.NewReader(file),
			session.RestoreOptions{Sessions: session.KeepSessions}); err != nil {
			t.Fatal(err)
		}
		c.awaitReady(2)
		issued, err := c.nodes[2].Login(t.Context(), byOperator, session.Login{User: "ada", Trusted: true})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := rest.Write(from[1:]); err != nil {
			t.Fatal(err)
		}
		if err := errorsOf(rest.Close(), <-ended); session.CodeOf(err) != session.CodeConflict ||
			!strings.Contains(err.Error(), "has begun since") {
			t.Errorf("the restore that was overtaken: %v", err)
		}
		if _, err := c.nodes[0].Check(t.Context(), with(issued.Key)); err != nil {
			t.Errorf("a session that was made since: %v", err)
		}
	}
}

func errorsOf(closed, ended error) error {
	if closed != nil {
		return closed
	}
	return ended
}

// The backup's clock may be slightly ahead.
func TestRestore_WaitsForClock(t *testing.T) {
	t.Parallel()
	old := startCluster(t, 1, nil)
	old.advance(time.Second)
	testutil.Eventually(t, "the time to be in the log", func() error {
		status, err := old.nodes[0].ClusterStatus(t.Context(), byOperator)
		if err == nil && time.Until(status.Time) < 0 {
			_, err = old.nodes[0].Login(t.Context(), byOperator, session.Login{User: "ada", Trusted: true})
			return fmt.Errorf("it is %v: %w", status.Time, err)
		}
		return err
	})
	file := old.closeAndBackUp(0)
	c := startCluster(t, 1, nil)
	c.migrate(0, c.mustRestoreForMigration(0, file))
	c.awaitReady(0)

	old.migrate(0, session.MigrationStep{Kind: session.MigrationReopen})
	old.awaitReady(0)
	old.advance(time.Hour)
	testutil.Eventually(t, "an hour to be in the log", func() error {
		_, err := old.nodes[0].Login(t.Context(), byOperator, session.Login{User: "ada", Trusted: true})
		status, errStatus := old.nodes[0].ClusterStatus(t.Context(), byOperator)
		if err == nil && errStatus == nil && time.Until(status.Time) < time.Minute {
			return fmt.Errorf("it is %v", status.Time)
		}
		return err
	})
	if _, err := c.restoreForMigration(t.Context(), 0,
		bytes.NewReader(old.closeAndBackUp(0))); session.CodeOf(err) != session.CodeInvalid ||
		!strings.Contains(err.Error(), "in the future") {
		t.Errorf("an hour ahead: %v", err)
	}
	c.awaitReady(0)
}

// In a closed cluster, the operator can transfer leadership and remove a lost server.
func TestMigration_MembershipChangesWhileClosed(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, nil)
	admin := c.admin(0)
	c.migrate(0, session.MigrationStep{Kind: session.MigrationClose})
	if _, err := c.nodes[0].TransferLeadership(t.Context(), admin, ""); session.CodeOf(err) != session.CodeUnavailable {
		t.Errorf("an admin over the API: %v", err)
	}
	if _, err := c.nodes[0].TransferLeadership(t.Context(), byOperator, ""); err != nil {
		t.Errorf("hand leadership over: %v", err)
	}
	status, err := c.nodes[2].ClusterStatus(t.Context(), byOperator)
	if err != nil {
		t.Fatal(err)
	}
	c.stop(2)
	testutil.Eventually(t, "the lost server to be removed", func() error {
		_, err := c.nodes[0].RemoveMember(t.Context(), byOperator, status.NodeID)
		return err
	})
	if status, err = c.nodes[0].ClusterStatus(t.Context(), byOperator); err != nil || len(status.Members) != 2 {
		t.Errorf("%d servers are left, %v", len(status.Members), err)
	}
}
