package cluster_test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/cluster"
	"github.com/hydrastore/hydrastore/cluster/internal/storage"
	"github.com/hydrastore/hydrastore/internal/testutil"
)

// snapshotDamage lists ways to damage a snapshot's directory.
var snapshotDamage = map[string]func(t *testing.T, dir string){
	"flipped bit": func(t *testing.T, dir string) {
		state := testutil.ReadFile(t, dir, "state.bin")
		state[len(state)/2] ^= 1
		testutil.WriteFile(t, state, dir, "state.bin")
	},
	"truncated metadata": func(t *testing.T, dir string) { testutil.WriteFile(t, []byte("{"), dir, "meta.json") },
	"deleted": func(t *testing.T, dir string) {
		if err := os.RemoveAll(dir); err != nil {
			t.Fatal(err)
		}
	},
}

// snapshotAfter has n apply some entries and write a snapshot, whose directory it returns. A node retains 64 entries.
func snapshotAfter(t *testing.T, entries int, n *node, nodes ...*node) (dir string) {
	t.Helper()
	var index uint64
	for v := range entries {
		index = write(t, uint64(v), nodes...)
	}
	if err := errors.Join(n.WaitApplied(t.Context(), index), n.Snapshot(t.Context())); err != nil {
		t.Fatal(err)
	}
	s := n.StorageStats().LastSnapshot
	dirs, err := filepath.Glob(filepath.Join(n.cfg.Dir, "snapshots", fmt.Sprintf("%d-%d-*", s.Term, s.Index)))
	if err != nil || len(dirs) != 1 {
		t.Fatalf("snapshots at index %d: %q, %v", s.Index, dirs, err)
	}
	return dirs[0]
}

// startAlone starts a node without peers that has the given log store.
func startAlone(t *testing.T, logStore string, verifyInterval time.Duration) *node {
	t.Helper()
	cfg := testConfig(t)
	cfg.BootstrapExpect, cfg.LogStore, cfg.SnapshotVerifyInterval = 1, logStore, verifyInterval
	return open(t, nil, cfg).start()
}

// restartWithValues restarts a stopped node, and checks that it has lost none of its values.
func restartWithValues(t *testing.T, n *node) {
	t.Helper()
	want := n.sm.len()
	n.reopen()
	leaderOf(t, n.start())
	if got := n.sm.len(); got != want {
		t.Errorf("%d values after the restart, want %d", got, want)
	}
}

func TestDamagedSnapshot_ReplacedWhenFollowerNeedsIt(t *testing.T) {
	t.Parallel()
	for name, damage := range snapshotDamage {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			nodes, leader := startConfigured(t, func(*node) {})
			away := others(nodes, leader)[0]
			away.kill()
			rest := others(nodes, away)
			for _, n := range rest { // either may be the leader by the time the follower returns
				damage(t, snapshotAfter(t, 80, n, rest...))
			}
			away.reopen()
			away.start()
			testutil.Eventually(t, "the follower to catch up", func() bool { return away.sm.len() > 160 })
		})
	}
}

func TestDamagedSnapshot_ReplacedBeforeItIsNeeded(t *testing.T) {
	t.Parallel()
	for name, damage := range snapshotDamage {
		t.Run(name+", periodically", func(t *testing.T) {
			t.Parallel()
			n := startAlone(t, storage.LogStoreBoltDB, 50*time.Millisecond)
			dir := snapshotAfter(t, 80, n, n)
			damaged := n.StorageStats().LastSnapshot
			damage(t, dir)
			testutil.Eventually(t, "a new snapshot", func() bool {
				stats := n.StorageStats()
				return stats.DamagedSnapshots > 0 && stats.LastSnapshot != damaged
			})
			n.kill()
			restartWithValues(t, n)
		})
		t.Run(name+", at shutdown", func(t *testing.T) {
			t.Parallel()
			n := startAlone(t, storage.LogStoreBoltDB, time.Hour)
			damage(t, snapshotAfter(t, 80, n, n))
			if err := n.Shutdown(t.Context()); err != nil {
				t.Fatal(err)
			}
			restartWithValues(t, n)
		})
	}
}

func TestDamagedSnapshot_AtStartup(t *testing.T) {
	t.Parallel()
	for _, logStore := range []string{storage.LogStoreBoltDB, storage.LogStoreWAL} {
		for name, damage := range snapshotDamage {
			stopWithDamage := func(t *testing.T, entriesBetweenSnapshots int) *node {
				n := startAlone(t, logStore, time.Hour)
				snapshotAfter(t, 80, n, n)
				dir := snapshotAfter(t, entriesBetweenSnapshots, n, n)
				n.kill()
				damage(t, dir)
				return n
			}
			t.Run(logStore+", "+name+", log reaches the older snapshot", func(t *testing.T) {
				t.Parallel()
				restartWithValues(t, stopWithDamage(t, 10))
			})
			t.Run(logStore+", "+name+", log is compacted", func(t *testing.T) {
				t.Parallel()
				c, err := cluster.Open(stopWithDamage(t, 80).cfg, new(register))
				if err == nil {
					err = errors.Join(c.Start(t.Context()), c.Shutdown(t.Context()))
				}
				if !errors.Is(err, storage.ErrDamaged) || !strings.Contains(err.Error(), "with an empty data directory") {
					t.Errorf("got %v, want ErrDamaged and how to replace the node", err)
				}
			})
		}
	}
}

func TestDamagedLog_FollowerGetsSnapshotInstead(t *testing.T) {
	t.Parallel()
	const entries = 1100 // more than the log's cache holds
	nodes, leader := startConfigured(t, func(*node) {})
	away := others(nodes, leader)[0]
	away.kill()
	rest := others(nodes, away)
	const marker = 0x1122334455667788
	for v := range 200 { // the leader may already have read these for the follower
		write(t, uint64(v), rest...)
	}
	write(t, marker, rest...)
	for v := range entries {
		write(t, uint64(v), rest...)
	}
	for _, n := range rest { // either may be the leader by the time the follower returns
		damageEntry(t, n, number(marker))
	}
	away.reopen()
	away.start()
	testutil.Eventually(t, "the follower to catch up", func() bool { return away.sm.len() > entries })
}

// damageEntry gives the entry with some data a field of the wrong type, in the BoltDB file of a running node.
func damageEntry(t *testing.T, n *node, data []byte) {
	t.Helper()
	const fieldName, msgpackTrue = "Data", 0xc3
	content := testutil.ReadFile(t, n.cfg.Dir, "raft.db")
	file, err := os.OpenFile(filepath.Join(n.cfg.Dir, "raft.db"), os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	if !bytes.Contains(content, data) {
		t.Fatal("the log lacks the entry")
	}
	for bytes.Contains(content, data) { // free pages hold copies
		content = content[:bytes.LastIndex(content, data)]
		value := bytes.LastIndex(content, []byte(fieldName)) + len(fieldName)
		if _, err := file.WriteAt([]byte{msgpackTrue}, int64(value)); err != nil {
			t.Fatal(err)
		}
	}
}
