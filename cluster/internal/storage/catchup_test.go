package storage_test

import (
	"encoding/binary"
	"io"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/hydrastore/hydrastore/cluster/internal/transport"
	"github.com/hydrastore/hydrastore/cluster/internal/transport/transporttest"
	"github.com/hydrastore/hydrastore/internal/encryption"
)

// A member that was down receives the compacted entries as one snapshot, and the rest as entries.
func TestCatchUp_UsesOneSnapshot(t *testing.T) {
	t.Parallel()
	eachKind(t, func(t *testing.T, kind string) {
		synctest.Test(t, func(t *testing.T) {
			network := transporttest.NewNetwork(time.Second)
			members := startThreeNodes(t, network, func(t *testing.T) stores { return guarded(t, kind) })
			defer stopAll(t, network, members)
			leader := leaderOf(t, members...)
			put(t, leader, 10)
			away := members[0]
			if away == leader {
				away = members[1]
			}
			waitFor(t, "the commands at the member", func() bool { return away.state.count() == 10 })
			network.Isolate(away.addr)
			put(t, leader, 30)
			if err := leader.Raft.Snapshot().Error(); err != nil {
				t.Fatalf("snapshot: %v", err)
			}
			var installs atomic.Int64
			network.Drop(func(m transport.Message) bool {
				if m.Kind == transport.KindSnapshot && m.To == away.addr {
					installs.Add(1)
				}
				return false
			})
			network.Heal()
			put(t, leader, 1) // after the snapshot: it can reach the member as an entry only
			waitFor(t, "all commands at the member", func() bool { return away.state.count() == 41 })
			if got := installs.Load(); got != 1 {
				t.Errorf("%d snapshots were sent, want 1", got)
			}
		})
	})
}

// stores holds the stores of one test node.
type stores struct {
	log       raft.LogStore
	stable    raft.StableStore
	snapshots raft.SnapshotStore
	close     func() error
}

func guarded(t *testing.T, kind string) stores {
	t.Helper()
	s := open(t, withKeys(t, config(t, kind), encryption.NewKey()))
	return stores{s.LogStore(), s.StableStore(), s.SnapshotStore(), s.Close}
}

// member is one raft node.
type member struct {
	*raft.Raft
	addr   raft.ServerAddress
	state  *counter
	stores stores
}

func startThreeNodes(t *testing.T, network *transporttest.Network, open func(*testing.T) stores) []*member {
	t.Helper()
	var members []*member
	var servers raft.Configuration
	for _, addr := range []raft.ServerAddress{"a", "b", "c"} {
		cfg := raft.DefaultConfig()
		cfg.LocalID, cfg.Logger = raft.ServerID(addr), hclog.NewNullLogger()
		cfg.TrailingLogs, cfg.SnapshotInterval = 2, time.Hour
		m := &member{addr: addr, state: &counter{}, stores: open(t)}
		var err error
		m.Raft, err = raft.NewRaft(cfg, m.state, m.stores.log, m.stores.stable, m.stores.snapshots, network.Join(addr))
		if err != nil {
			t.Fatal(err)
		}
		members = append(members, m)
		servers.Servers = append(servers.Servers, raft.Server{ID: cfg.LocalID, Address: addr})
	}
	if err := members[0].BootstrapCluster(servers).Error(); err != nil {
		t.Fatal(err)
	}
	return members
}

func stopAll(t *testing.T, network *transporttest.Network, members []*member) {
	t.Helper()
	network.Partition([]raft.ServerAddress{"a"}, []raft.ServerAddress{"b"}, []raft.ServerAddress{"c"})
	for _, m := range members {
		if err := m.Shutdown().Error(); err != nil {
			t.Errorf("shutdown: %v", err)
		}
	}
	for _, m := range members {
		if err := m.stores.close(); err != nil {
			t.Errorf("close: %v", err)
		}
	}
}

func leaderOf(t *testing.T, members ...*member) (leader *member) {
	t.Helper()
	waitFor(t, "a leader", func() bool {
		for _, m := range members {
			if m.State() == raft.Leader {
				leader = m
			}
		}
		return leader != nil
	})
	return leader
}

func put(t *testing.T, at *member, commands int) {
	t.Helper()
	for range commands {
		if err := at.Apply([]byte("command"), time.Second).Error(); err != nil {
			t.Fatalf("apply: %v", err)
		}
	}
}

// waitFor polls a condition for up to 30 s.
func waitFor(t *testing.T, what string, cond func() bool) {
	t.Helper()
	for deadline := time.Now().Add(30 * time.Second); !cond(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("never happened: %s", what)
		}
	}
}

// counter is a state machine that counts its commands.
type counter struct {
	mu sync.Mutex
	n  uint64
}

func (c *counter) count() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.n
}

func (c *counter) Apply(*raft.Log) any {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.n++
	return nil
}

func (c *counter) Snapshot() (raft.FSMSnapshot, error) { return frozen(c.count()), nil }

func (c *counter) Restore(r io.ReadCloser) error {
	var n uint64
	if err := binary.Read(r, binary.BigEndian, &n); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.n = n
	return nil
}

// frozen is a snapshot of counter.
type frozen uint64

func (f frozen) Persist(sink raft.SnapshotSink) error {
	return binary.Write(sink, binary.BigEndian, uint64(f))
}
func (f frozen) Release() {}
