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

	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node"
	"github.com/hydrastore/hydrastore/session"
)

var byOperator = session.Call{Operator: true}

func (c *trio) step(i int, s session.MoveStep) session.Moving {
	c.t.Helper()
	m, err := c.nodes[i].Move(c.t.Context(), byOperator, s)
	if err != nil {
		c.t.Fatalf("step %s: %v", s.Kind, err)
	}
	return m
}

// backup gives a backup, made at node i.
func (c *trio) backup(i int) []byte {
	c.t.Helper()
	saved, err := c.nodes[i].Backup(c.t.Context(), byOperator)
	if err != nil {
		c.t.Fatal(err)
	}
	defer saved.Release()
	var file bytes.Buffer
	if err := saved.Save(&file); err != nil {
		c.t.Fatal(err)
	}
	return file.Bytes()
}

// toMove closes the cluster and gives its backup.
func (c *trio) toMove(i int) []byte {
	c.t.Helper()
	c.step(i, session.MoveStep{Kind: session.MoveClose})
	return c.backup(i)
}

// fill brings a backup to a cluster, which serves nobody until the step.
func (c *trio) fill(ctx context.Context, i int, file io.Reader) (finish session.MoveStep, err error) {
	r, err := c.nodes[i].Restore(ctx, byOperator, file, session.RestoreOptions{
		Sessions: session.KeepSessions, Move: session.FillForMove, Replace: true,
	})
	return session.MoveStep{
		Kind: session.MoveFinish, Number: r.Filling, Origin: r.Origin, Users: r.Users, Sessions: r.Sessions,
	}, err
}

func (c *trio) filled(i int, file []byte) session.MoveStep {
	c.t.Helper()
	finish, err := c.fill(c.t.Context(), i, bytes.NewReader(file))
	if err != nil {
		c.t.Fatal(err)
	}
	return finish
}

// wantClosed holds all nodes to it that they serve nobody, and say why, since when, and what an operator can do.
func (c *trio) wantClosed(phase session.MovePhase, when string, says ...string) {
	c.t.Helper()
	for i, n := range c.nodes {
		testutil.Eventually(c.t, fmt.Sprintf("node %d to be %s %s", i+1, phase, when), func() error {
			status, err := n.ClusterStatus(c.t.Context(), byOperator)
			if err != nil || status.Phase != phase || time.Since(status.PhaseSince).Abs() > time.Hour {
				return fmt.Errorf("its status is %s since %v, %w", status.Phase, status.PhaseSince, err)
			}
			_, err = n.Look(c.t.Context(), with(unknownKey(c.t)))
			for what, err := range map[string]error{"a check": err, "ready": n.Ready(false),
				"ready for local reads": n.Ready(true)} {
				if session.CodeOf(err) != session.CodeUnavailable {
					return fmt.Errorf("%s: got %w", what, err)
				}
				for _, text := range append(slices.Clone(says), "has been closed since "+status.PhaseSince.Format(time.RFC3339)) {
					if !strings.Contains(err.Error(), text) {
						return fmt.Errorf("%s: got %w, want that it says %q", what, err, text)
					}
				}
			}
			return nil
		})
	}
}

// TestWhatIsSealedOpensAtEveryNodeAfterAMove: the nodes have a seal key of their own under the id that the old
// cluster's had, and one of them cannot open what comes. The filling does not begin before it can.
func TestWhatIsSealedOpensAtEveryNodeAfterAMove(t *testing.T) {
	t.Parallel()
	old := startTrio(t, 1, withSealing(sealingWith(firstSafe)))
	secret := values("token", `"one"`)
	_, user := old.sealedSession(0, secret)
	file := old.toMove(0)

	c := startTrio(t, 3, func(i int, config *node.Config) {
		config.Sealing = sealingWith(secondSafe, firstSafe)
		if i == 2 {
			config.Sealing = sealingWith(secondSafe)
		}
	})
	for _, i := range []int{2, 0} {
		_, err := c.fill(t.Context(), i, bytes.NewReader(file))
		if session.CodeOf(err) != session.CodeConflict || !strings.Contains(err.Error(), "encryption.passphrase") {
			t.Errorf("at node %d, while node 3 has not the password: got %v, want a conflict", i+1, err)
		}
		c.awaitReady(i) // nothing was begun
	}
	c.restartWith(2, sealingWith(secondSafe, firstSafe))
	c.awaitReady(2)
	c.step(0, c.filled(0, file))
	for i := range c.nodes {
		c.awaitReady(i)
		c.wantSealed(i, user, secret)
	}
	// The nodes make a new key of their present password, though it had one before the move: the newest seals.
	testutil.Eventually(t, "the present password to seal", func() error {
		resealed, err := c.nodes[1].Reseal(t.Context(), byOperator, "")
		if err == nil && (resealed.Count != 1 || resealed.Left != 0) {
			err = fmt.Errorf("got %+v", resealed)
		}
		return err
	})
	for i := range c.nodes {
		c.restartWith(i, sealingWith(secondSafe))
		c.awaitReady(i)
		c.wantSealed(i, user, secret)
	}
}

// TestAClosedClusterStaysClosed over restarts of all its nodes, in each phase of a move.
func TestAClosedClusterStaysClosed(t *testing.T) {
	t.Parallel()
	old := startTrio(t, 3, nil)
	admin, app := old.admin(0), old.service(0)
	issued, err := old.nodes[0].Login(t.Context(), app, session.Login{User: "ada", Vouched: true})
	if err != nil {
		t.Fatal(err)
	}
	restart := func(c *trio) {
		for i := range c.nodes {
			c.stop(i)
		}
		for i := range c.nodes {
			c.start(i)
		}
	}
	closing := old.step(1, session.MoveStep{Kind: session.MoveClose}).Number
	if status, err := old.nodes[1].ClusterStatus(t.Context(), admin); err != nil || status.Phase != session.MoveClosed {
		t.Errorf("an admin's key at a closed cluster: %s, %v", status.Phase, err)
	}
	restart(old)
	old.wantClosed(session.MoveClosed, "after a restart", "repeat `hydrastore migrate`", "`hydrastore cluster open`")
	file := old.backup(2)

	c := startTrio(t, 3, nil)
	finish := c.filled(0, file)
	restart(c)
	c.wantClosed(session.MoveFilling, "filled, after a restart", "repeat `hydrastore migrate`, which begins it anew")
	if _, err := c.nodes[1].ClusterStatus(t.Context(), with(unknownKey(t))); session.CodeOf(
		err,
	) != session.CodeUnavailable {
		t.Errorf("a key that may be on its way, at a cluster that is filled: %v", err)
	}
	old.step(1, session.MoveStep{Kind: session.MoveLeave, Number: closing, Target: "new"})
	restart(old)
	old.wantClosed(session.MoveMoved, "when it was left", "its sessions were moved to cluster new")
	c.step(1, finish)
	for i, n := range c.nodes {
		c.awaitReady(i)
		if _, err := n.Check(t.Context(), with(issued.Key)); err != nil {
			t.Errorf("node %d: %v", i+1, err)
		}
	}

	if _, err := old.nodes[0].Move(t.Context(), byOperator, session.MoveStep{Kind: session.MoveReopen}); session.CodeOf(
		err,
	) != session.CodeConflict {
		t.Errorf("a cluster that was left is opened: %v", err)
	}
	old.step(0, session.MoveStep{Kind: session.MoveReopen, Force: true})
	for i, n := range old.nodes {
		old.awaitReady(i)
		if _, err := n.Check(t.Context(), with(issued.Key)); err != nil {
			t.Errorf("opened again, node %d: %v", i+1, err)
		}
	}
}

// TestAMoveBeginsANewHistory: index tokens of before are refused, and the cluster has what its configuration asks for
// beside what came.
func TestAMoveBeginsANewHistory(t *testing.T) {
	t.Parallel()
	file := startTrio(t, 1, nil).toMove(0)
	c := startTrio(t, 1, func(_ int, config *node.Config) {
		mine := session.DefaultPolicy()
		mine.Name = "mine"
		config.Policies = append(config.Policies, mine)
	})
	before, err := c.nodes[0].ListPolicies(t.Context(), byOperator)
	if err != nil || len(before.Items) != 2 {
		t.Fatalf("got %+v, %v", before, err)
	}
	c.step(0, c.filled(0, file))
	c.awaitReady(0)
	_, err = c.nodes[0].Look(t.Context(), session.Call{Key: unknownKey(t), MinIndex: before.Index})
	if session.CodeOf(err) != session.CodeHistoryMismatch {
		t.Errorf("a token of before: %v", err)
	}
	testutil.Eventually(t, "the policy of the configuration", func() error {
		_, err := c.nodes[0].GetPolicy(t.Context(), byOperator, "mine")
		return err
	})
}

// TestARestoreThatIsOvertakenUndoesNothing: while a node reads one backup, another one is restored, and the cluster is
// in use again.
func TestARestoreThatIsOvertakenUndoesNothing(t *testing.T) {
	t.Parallel()
	c := startTrio(t, 3, nil)
	file := c.backup(0)
	for _, move := range []session.RestoreMove{"", session.FillForMove} {
		from := file
		if move != "" {
			from = startTrio(t, 1, nil).toMove(0)
		}
		slow, rest := io.Pipe()
		ended := make(chan error, 1)
		go func() {
			_, err := c.nodes[1].Restore(t.Context(), byOperator, slow, session.RestoreOptions{
				Sessions: session.KeepSessions, Move: move, Replace: true,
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
		issued, err := c.nodes[2].Login(t.Context(), byOperator, session.Login{User: "ada", Vouched: true})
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

// TestARestoreWaitsForALateClock: the clock of the backup's cluster may be a little ahead.
func TestARestoreWaitsForALateClock(t *testing.T) {
	t.Parallel()
	old := startTrio(t, 1, nil)
	old.advance(time.Second)
	testutil.Eventually(t, "the time to be in the log", func() error {
		status, err := old.nodes[0].ClusterStatus(t.Context(), byOperator)
		if err == nil && time.Until(status.Time) < 0 {
			_, err = old.nodes[0].Login(t.Context(), byOperator, session.Login{User: "ada", Vouched: true})
			return fmt.Errorf("it is %v: %w", status.Time, err)
		}
		return err
	})
	file := old.toMove(0)
	c := startTrio(t, 1, nil)
	c.step(0, c.filled(0, file))
	c.awaitReady(0)

	old.step(0, session.MoveStep{Kind: session.MoveReopen})
	old.awaitReady(0)
	old.advance(time.Hour)
	testutil.Eventually(t, "an hour to be in the log", func() error {
		_, err := old.nodes[0].Login(t.Context(), byOperator, session.Login{User: "ada", Vouched: true})
		status, errStatus := old.nodes[0].ClusterStatus(t.Context(), byOperator)
		if err == nil && errStatus == nil && time.Until(status.Time) < time.Minute {
			return fmt.Errorf("it is %v", status.Time)
		}
		return err
	})
	if _, err := c.fill(t.Context(), 0, bytes.NewReader(old.toMove(0))); session.CodeOf(err) != session.CodeInvalid ||
		!strings.Contains(err.Error(), "still to come") {
		t.Errorf("an hour ahead: %v", err)
	}
	c.awaitReady(0)
}

// TestAClosedClusterCanLoseAMember: its operator hands leadership over and removes a server that is lost.
func TestAClosedClusterCanLoseAMember(t *testing.T) {
	t.Parallel()
	c := startTrio(t, 3, nil)
	admin := c.admin(0)
	c.step(0, session.MoveStep{Kind: session.MoveClose})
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
