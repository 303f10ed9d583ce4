package node_test

import (
	"bytes"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/backup"
	"github.com/hydrastore/hydrastore/internal/encryption"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node"
	"github.com/hydrastore/hydrastore/session"
)

// sizedSnapshot claims a size that a test would take too long to fill.
type sizedSnapshot struct {
	fsm.Snapshot
	bytes int64
}

func (s sizedSnapshot) MemoryBytes() int64 { return s.bytes }

// withMemoryBytes returns a copy of a backup whose header states that size.
func withMemoryBytes(t *testing.T, file []byte, size int64) *bytes.Buffer {
	t.Helper()
	m := fsm.New(fsm.Options{})
	r, err := backup.NewReader(bytes.NewReader(file))
	if err == nil {
		err = r.Restore(m, encryption.Keyring{})
	}
	if err != nil {
		t.Fatal(err)
	}
	if r.Info.MemoryBytes != m.MemoryBytes() {
		t.Fatalf("the backup states %d bytes, want %d", r.Info.MemoryBytes, m.MemoryBytes())
	}
	state := m.Snapshot()
	defer state.Release()
	var resized bytes.Buffer
	if err := backup.Write(&resized, r.Info.Cluster, sizedSnapshot{state, size}, encryption.Keyring{}); err != nil {
		t.Fatal(err)
	}
	return &resized
}

func TestRestore_RejectsBackupThatExceedsMemory(t *testing.T) {
	t.Parallel()
	const memory = 1 << 30
	c := startCluster(t, 1, func(_ int, config *node.Config) { config.MemoryBytes = memory })
	service := c.service(0)
	file := c.backup(0)
	restore := func(size int64, o session.RestoreOptions) error {
		_, err := c.nodes[0].Restore(t.Context(), byOperator, withMemoryBytes(t, file, size), o)
		return err
	}
	namesLimit := func(err error) bool { return err != nil && strings.Contains(err.Error(), "limits.memory") }
	testutil.Eventually(t, "the node's report of its memory", func() bool {
		check := session.RestoreOptions{Sessions: session.KeepSessions, Migration: session.MigrationCheck}
		return namesLimit(restore(memory+1, check))
	})
	later := c.trustedLogin(service, 0, session.DefaultPolicyName)
	if err := restore(memory+1, session.RestoreOptions{Sessions: session.KeepSessions}); !namesLimit(err) {
		t.Errorf("got %v, want an error that names limits.memory", err)
	}
	if _, err := c.nodes[0].Peek(t.Context(), with(later.Key)); err != nil {
		t.Errorf("after the rejected restore: %v", err)
	}
	if err := restore(memory, session.RestoreOptions{Sessions: session.KeepSessions}); err != nil {
		t.Errorf("above the budget only: %v", err)
	}
	if err := restore(memory+1, session.RestoreOptions{Sessions: session.DropSessions}); err != nil {
		t.Errorf("without its sessions: %v", err)
	}
}
