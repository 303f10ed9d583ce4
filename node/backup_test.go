package node_test

import (
	"bytes"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/backup"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/encryption"
	"github.com/hydrastore/hydrastore/session"
)

// A backup includes everything acknowledged on any node before the request, despite concurrent writes.
func TestBackup_IncludesAcknowledgedWrites(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, nil)
	operator := contract.Call{Operator: true}
	trusted := func(user string) session.Login { return session.Login{User: user, Trusted: true} }
	var stop atomic.Bool
	var load sync.WaitGroup
	for i := range c.nodes {
		load.Go(func() {
			for j := 0; !stop.Load(); j++ {
				if _, err := c.nodes[i].Login(t.Context(), operator, trusted(fmt.Sprintf("load-%d-%d", i, j))); err != nil {
					t.Errorf("log in beside a backup: %v", err)
					return
				}
			}
		})
	}
	for i := range 12 {
		issued, err := c.nodes[i%3].Login(t.Context(), operator, trusted("ada"))
		if err != nil {
			t.Fatal(err)
		}
		saved, err := c.nodes[(i+1)%3].Backup(t.Context(), operator)
		if err != nil {
			t.Fatal(err)
		}
		var file bytes.Buffer
		err = saved.WriteBackup(&file)
		saved.Release()
		if err != nil {
			t.Fatal(err)
		}
		r, err := backup.NewReader(&file)
		if err != nil {
			t.Fatal(err)
		}
		m := fsm.New(fsm.Options{})
		if err := r.Restore(m, encryption.Keyring{}); err != nil {
			t.Fatal(err)
		}
		if _, ok := m.SessionByKey(issued.Key.Hash()); !ok {
			t.Errorf("backup %d lacks a session that was there before it", i)
		}
	}
	stop.Store(true)
	load.Wait()
}

// Backups require authorization, and their concurrency is limited.
func TestBackup_AuthorizationAndLimit(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1, nil)
	if _, err := c.nodes[0].Backup(t.Context(), contract.Call{}); session.CodeOf(err) != session.CodeUnauthenticated {
		t.Errorf("without a key: %v", err)
	}
	if _, err := c.nodes[0].Restore(t.Context(), c.admin(0), &bytes.Buffer{},
		session.RestoreOptions{Sessions: session.KeepSessions}); session.CodeOf(
		err,
	) != session.CodeForbidden {
		t.Errorf("an admin restores: %v", err)
	}
	var open []contract.Backup
	for {
		b, err := c.nodes[0].Backup(t.Context(), c.admin(0))
		if err != nil {
			if session.CodeOf(err) != session.CodeOverloaded || len(open) != 2 {
				t.Errorf("backup %d: %v", len(open)+1, err)
			}
			break
		}
		open = append(open, b)
	}
	for _, b := range open {
		b.Release()
	}
	b, err := c.nodes[0].Backup(t.Context(), c.admin(0))
	if err != nil {
		t.Fatalf("after the others have ended: %v", err)
	}
	b.Release()
}
