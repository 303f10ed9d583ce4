package node_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node"
	"github.com/hydrastore/hydrastore/session"
)

// lostLeader is a three-node cluster whose leader is partitioned after it has applied part of a restore.
type lostLeader struct {
	*testCluster
	leads int
	lost  chan struct{} // closed at the partition
	keys  []session.Key // of the backup
	file  []byte
}

func startLostLeader(t *testing.T) *lostLeader {
	t.Helper()
	var begun, armed atomic.Bool
	c := &lostLeader{lost: make(chan struct{})}
	lose := sync.OnceFunc(func() {
		c.isolate(c.leads)
		close(c.lost)
	})
	c.testCluster = startCluster(t, 3, func(i int, config *node.Config) {
		config.Limits.BatchBytes = 2 << 10 // many entries, so that the partition falls between them
		config.Cluster.Faults.Apply = func() {
			if !armed.Load() || i != c.leads {
				return
			}
			switch recorded := c.nodes[i].SessionCount(); {
			case recorded == 0:
				begun.Store(true)
			case begun.Load():
				lose()
			}
		}
	})
	c.leads = c.leader()
	operator := contract.Call{Operator: true}
	for i := range 60 {
		issued, err := c.nodes[c.leads].Login(
			t.Context(),
			operator,
			session.Login{User: fmt.Sprint("user-", i), Trusted: true},
		)
		if err != nil {
			t.Fatal(err)
		}
		c.keys = append(c.keys, issued.Key)
	}
	saved, err := c.nodes[c.leads].Backup(t.Context(), operator)
	if err != nil {
		t.Fatal(err)
	}
	defer saved.Release()
	var file bytes.Buffer
	if err := saved.WriteBackup(&file); err != nil {
		t.Fatal(err)
	}
	c.file = file.Bytes()
	armed.Store(true)
	return c
}

func (c *lostLeader) restore(ctx context.Context, i int) (session.RestoreResult, error) {
	return c.nodes[i].Restore(
		ctx,
		contract.Call{Operator: true},
		bytes.NewReader(c.file),
		session.RestoreOptions{Sessions: session.KeepSessions},
	)
}

// wantAllRestored checks for all sessions of the backup, also on the old leader.
func (c *lostLeader) wantAllRestored(r session.RestoreResult) {
	c.t.Helper()
	if r.Sessions != len(c.keys) {
		c.t.Errorf("restored %d sessions, want %d", r.Sessions, len(c.keys))
	}
	c.heal()
	for i := range c.nodes {
		for _, key := range c.keys {
			testutil.Eventually(c.t, "a session of the backup", func() error {
				_, err := c.nodes[i].Peek(c.t.Context(), contract.Call{Key: key})
				return err
			})
		}
	}
}

// A follower runs the restore and continues with the next leader.
func TestRestore_SurvivesLeaderChange(t *testing.T) {
	t.Parallel()
	c := startLostLeader(t)
	restored, err := c.restore(t.Context(), (c.leads+1)%3)
	if err != nil {
		t.Fatal(err)
	}
	select {
	case <-c.lost:
	default:
		t.Fatal("the leader was not lost")
	}
	c.wantAllRestored(restored)
}

// Two restores are requested before either starts. One proceeds and the other is rejected. A third one requested later
// replaces the first.
func TestRestore_Concurrent(t *testing.T) {
	t.Parallel()
	for _, third := range []bool{false, true} {
		t.Run(fmt.Sprintf("third=%v", third), func(t *testing.T) {
			t.Parallel()
			testRestoresAtOnce(t, third)
		})
	}
}

func testRestoresAtOnce(t *testing.T, third bool) {
	t.Helper()
	var slow atomic.Int32 // the node that pauses in its restore; 0 = none yet
	begun, goOn := make(chan struct{}), make(chan struct{})
	stop := sync.OnceFunc(func() {
		close(begun)
		<-goOn
	})
	var c *testCluster
	c = startCluster(t, 3, func(i int, config *node.Config) {
		config.Cluster.Faults.Apply = func() {
			if int(slow.Load()) == i+1 && c.nodes[i].SessionCount() == 0 {
				stop()
			}
		}
	})
	leads := c.leader()
	issued, err := c.nodes[leads].Login(t.Context(), byOperator, session.Login{User: "ada", Trusted: true})
	if err != nil {
		t.Fatal(err)
	}
	file := c.backup(leads)
	restore := func(i int, file io.Reader, sessions session.RestoredSessions) <-chan error {
		ended := make(chan error, 1)
		go func() {
			_, err := c.nodes[i].Restore(t.Context(), byOperator, file, session.RestoreOptions{Sessions: sessions})
			ended <- err
		}()
		return ended
	}
	late, rest := io.Pipe()
	second := restore(leads, late, session.DropSessions)
	if _, err := rest.Write(file[:1]); err != nil {
		t.Fatal(err)
	}
	other := (leads + 1) % 3
	testutil.Eventually(t, "the other node has the session", func() error {
		if c.nodes[other].SessionCount() == 0 {
			return errors.New("it has none")
		}
		return nil
	})
	slow.Store(int32(other + 1))
	first := restore(other, bytes.NewReader(file), session.KeepSessions)
	<-begun
	if _, err := rest.Write(file[1:]); err != nil {
		t.Error(err)
	}
	err = errorsOf(rest.Close(), <-second)
	if session.CodeOf(err) != session.CodeConflict || !strings.Contains(err.Error(), "has begun since") {
		t.Errorf("the second restore: got %v, want a conflict", err)
	}
	if third {
		if err := <-restore(leads, bytes.NewReader(file), session.KeepSessions); err != nil {
			t.Errorf("the third restore: %v", err)
		}
	}
	close(goOn)
	if err := <-first; third != (err != nil) || (third && !strings.Contains(err.Error(), "restore aborted")) {
		t.Errorf("the first restore: %v", err)
	}
	if _, err := c.nodes[leads].Check(t.Context(), with(issued.Key)); err != nil {
		t.Errorf("a session that the first restore keeps: %v", err)
	}
}

// The restoring node is the leader and is lost. The others reject requests, give the reason and accept the next
// restore.
func TestRestore_RetryAfterFailure(t *testing.T) {
	t.Parallel()
	c := startLostLeader(t)
	ended := make(chan error, 1)
	go func() {
		_, err := c.restore(t.Context(), c.leads)
		ended <- err
	}()
	select {
	case <-c.lost:
	case err := <-ended:
		t.Fatalf("ended before the leader was lost: %v", err)
	}
	c.nodes[c.leads].Manager.Close() // as at a shutdown
	if err := <-ended; err == nil || !strings.Contains(err.Error(), "rejects requests until one succeeds. Repeat it") {
		t.Errorf("the lost leader returned %v", err)
	}

	other := (c.leads + 1) % 3
	testutil.Eventually(t, "another leader", func() error {
		_, err := c.nodes[other].Peek(t.Context(), contract.Call{Key: c.keys[0]})
		if session.CodeOf(err) == session.CodeUnavailable && strings.Contains(err.Error(), "repeat `hydrastore restore`") {
			return nil
		}
		return fmt.Errorf("a check was served: %w", err)
	})
	if _, err := c.nodes[other].Backup(t.Context(), contract.Call{Operator: true}); session.CodeOf(
		err,
	) != session.CodeUnavailable {
		t.Errorf("a backup of half a state: %v", err)
	}
	restored, err := c.restore(t.Context(), other)
	if err != nil {
		t.Fatal(err)
	}
	c.wantAllRestored(restored)
}

func TestRestore_ContinuesWithoutItsCaller(t *testing.T) {
	t.Parallel()
	c := startLostLeader(t)
	caller, disconnect := context.WithCancel(t.Context())
	go func() {
		<-c.lost
		disconnect()
	}()
	restored, err := c.restore(caller, (c.leads+1)%3)
	if err != nil {
		t.Fatal(err)
	}
	c.wantAllRestored(restored)
}

func TestRestore_DoesNotWaitForSealKeysOfFailedNode(t *testing.T) {
	t.Parallel()
	var fail atomic.Pointer[func(node int)]
	c := startCluster(t, 3, func(i int, config *node.Config) {
		withSealing(sealingWith(firstPassphrase))(i, config)
		config.Cluster.Faults.Apply = func() {
			if f := fail.Load(); f != nil {
				(*f)(i)
			}
		}
	})
	leader := c.leader()
	follower := (leader + 1) % 3
	sealed := values("token", "7")
	_, user := c.sealedSession(leader, sealed)
	file := c.backup(leader)
	isolate := sync.OnceFunc(func() { c.isolate(follower) })
	fail.Store(new(func(node int) {
		if node == leader && c.nodes[leader].SessionCount() == 0 { // the restore has dropped the state
			isolate()
		}
	}))
	c.mustRestore(leader, file)
	c.wantSealed(leader, user, sealed)
	c.heal()
	testutil.Eventually(t, "the follower to open the value", func() error {
		_, err := c.nodes[follower].Peek(t.Context(), user)
		return err
	})
	c.wantSealed(follower, user, sealed)
}
