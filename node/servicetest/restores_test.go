package servicetest_test

import (
	"bytes"
	"encoding/json"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/node/storelog/memory"
	"github.com/hydrastore/hydrastore/session"
)

const olderPassphrase = "an older safe password"

var byOperator = contract.Call{Operator: true}

// A backup is sealed with a passphrase that only the restoring server has. The restore is rejected before anything
// changes. If all servers have it, all return the sealed values.
func TestRestore_ChecksPassphraseOnAllServers(t *testing.T) {
	t.Parallel()
	checkPassphraseOnAllServers(t, map[string]starter{"Raft": raft(3), "memory": inMemory})
}

func checkPassphraseOnAllServers(t *testing.T, logs map[string]starter) {
	key, file := sealedBackup(t)
	for name, start := range logs {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			restoreWhereOneKnows(t, start, file)
		})
		t.Run(name+", all know", func(t *testing.T) {
			t.Parallel()
			on := start(t, withOlderPassphrase)
			if err := restore(t, on.services[0], file); err != nil {
				t.Fatal(err)
			}
			for _, s := range on.services {
				shown, err := s.Peek(t.Context(), contract.Call{Key: key})
				if err != nil || string(shown.Sealed["token"]) != `"sesame"` {
					t.Errorf("after the restore: got %v, %v", shown.Sealed, err)
				}
			}
		})
	}
}

func withOlderPassphrase(c *node.Config) { c.Sealing.Previous = []string{olderPassphrase} }

func restoreWhereOneKnows(t *testing.T, start starter, file []byte) {
	t.Helper()
	var started atomic.Int64
	on := start(t, func(c *node.Config) {
		if started.Add(1) == 1 {
			withOlderPassphrase(c)
		}
	})
	issued, err := on.services[0].Login(t.Context(), byOperator, session.Login{User: "here-before", Trusted: true})
	if err != nil {
		t.Fatal(err)
	}
	err = restore(t, on.services[0], file)
	if session.CodeOf(err) != session.CodeConflict || !strings.Contains(err.Error(),
		"cannot be opened with any passphrase of node") {
		t.Errorf("a restore that another server cannot open: got %v, want a conflict", err)
	}
	for _, s := range on.services {
		if _, err := s.Peek(t.Context(), contract.Call{Key: issued.Key}); err != nil {
			t.Errorf("a session after the rejection: %v", err)
		}
	}
}

// sealedBackup returns a backup with one session, and that session's key.
func sealedBackup(t *testing.T) (session.Key, []byte) {
	t.Helper()
	s := inMemory(t, func(c *node.Config) { c.Sealing.Password = olderPassphrase }).services[0]
	login := session.Login{
		User: "ada", Trusted: true, Sealed: session.Attributes{"token": json.RawMessage(`"sesame"`)},
	}
	var issued session.IssuedSession
	testutil.Eventually(t, "sealed with a key that both servers have", func() bool {
		var err error
		issued, err = s.Login(t.Context(), byOperator, login)
		return err == nil
	})
	return issued.Key, takeBackup(t, s)
}

func takeBackup(t *testing.T, s nodetest.Service) []byte {
	t.Helper()
	saved, err := s.Backup(t.Context(), byOperator)
	if err != nil {
		t.Fatal(err)
	}
	defer saved.Release()
	var file bytes.Buffer
	if err := saved.WriteBackup(&file); err != nil {
		t.Fatal(err)
	}
	return file.Bytes()
}

func restore(t *testing.T, s nodetest.Service, file []byte) error {
	t.Helper()
	_, err := s.Restore(t.Context(), byOperator, bytes.NewReader(file), session.RestoreOptions{
		Sessions: session.KeepSessions,
	})
	return err
}

// A value can grow, by small writes, beyond the size that the store allows for one write.
func TestRestore_ImportsValueAboveTheStoresWriteLimit(t *testing.T) {
	t.Parallel()
	const parts, partBytes = 30, 100_000
	clock := newClock()
	store := memory.New(clock.Wall)
	store.SetLimit(64 << 20)
	e := newEnv(t, overMemory(t, clock, store, func(c *node.Config) { c.MemoryBytes = 1 << 30 }))
	key := e.applicationKey(session.Application{Name: "shop"})
	for range parts {
		_, err := nodetest.Exec(e.s, key, "append", "log", strings.Repeat("x", partBytes))
		e.ok("append", err)
	}
	e.ok("restore", restore(t, e.s, takeBackup(t, e.s)))
	if length, err := nodetest.Exec(e.s, key, "strlen", "log"); err != nil || length.Int != parts*partBytes {
		t.Errorf("got %d bytes, %v; want %d", length.Int, err, parts*partBytes)
	}
}
