package transport_test

import (
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/hydrastore/hydrastore/cluster/internal/transport"
	"github.com/hydrastore/hydrastore/cluster/internal/transport/transporttest"
	"github.com/hydrastore/hydrastore/internal/testutil"
)

// machine is a state machine that remembers what it applied.
type machine struct {
	mu      sync.Mutex
	applied []string
}

func (m *machine) Apply(log *raft.Log) any {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.applied = append(m.applied, string(log.Data))
	return nil
}

func (m *machine) last() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.applied) == 0 {
		return ""
	}
	return m.applied[len(m.applied)-1]
}

// all returns the applied entries in order.
func (m *machine) all() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return strings.Join(m.applied, "|")
}

func (m *machine) Snapshot() (raft.FSMSnapshot, error) { return nil, raft.ErrNothingNewToSnapshot }
func (m *machine) Restore(io.ReadCloser) error         { return nil }

// member is one raft node of a test.
type member struct {
	*raft.Raft
	addr            raft.ServerAddress
	state           *machine
	log             *raft.InmemStore
	replicatesCalls atomic.Int64 // calls by messages that wait for their follower
}

// replicates is a transport.IsLeaderOfPeerFunc.
func (m *member) replicates(id raft.ServerID, term uint64) bool {
	m.replicatesCalls.Add(1)
	in := func(s raft.Server) bool { return s.ID == id }
	return m.State() == raft.Leader && m.CurrentTerm() == term &&
		slices.ContainsFunc(m.GetConfiguration().Configuration().Servers, in)
}

// start starts a node on memory stores; its id is its address.
func start(t *testing.T, tr raft.Transport, change func(*raft.Config)) *member {
	t.Helper()
	return startOn(t, tr, func(log raft.LogStore) raft.LogStore { return log }, change)
}

// startOn starts a node on a wrapped in-memory log.
func startOn(
	t *testing.T, tr raft.Transport, on func(raft.LogStore) raft.LogStore, change func(*raft.Config),
) *member {
	t.Helper()
	cfg := raft.DefaultConfig()
	cfg.LocalID = raft.ServerID(tr.LocalAddr())
	cfg.Logger = hclog.NewNullLogger()
	if change != nil {
		change(cfg)
	}
	m := &member{addr: tr.LocalAddr(), state: &machine{}, log: raft.NewInmemStore()}
	var runs atomic.Bool
	if guarded, ok := tr.(*transport.Transport); ok {
		guarded.EnableFollowerBackoff(func(id raft.ServerID, term uint64) bool {
			return runs.Load() && m.replicates(id, term)
		})
	}
	log := on(m.log)
	if guarded, ok := tr.(*transport.Transport); ok {
		log = guarded.WrapLog(log)
	}
	node, err := raft.NewRaft(cfg, m.state, log, m.log, raft.NewDiscardSnapshotStore(), tr)
	if err != nil {
		t.Fatal(err)
	}
	m.Raft = node
	runs.Store(true)
	return m
}

// bootstrap makes a cluster of the members, all of them voters.
func bootstrap(t *testing.T, members ...*member) {
	t.Helper()
	var cfg raft.Configuration
	for _, m := range members {
		cfg.Servers = append(cfg.Servers, raft.Server{ID: raft.ServerID(m.addr), Address: m.addr})
	}
	if err := members[0].BootstrapCluster(cfg).Error(); err != nil {
		t.Fatal(err)
	}
}

// threeNodes returns a three-node cluster on an in-memory network.
func threeNodes(t *testing.T, join func(raft.ServerAddress) raft.Transport) []*member {
	t.Helper()
	var members []*member
	for _, addr := range []raft.ServerAddress{"a", "b", "c"} {
		members = append(members, start(t, join(addr), nil))
	}
	bootstrap(t, members...)
	return members
}

func guarded(n *transporttest.Network) func(raft.ServerAddress) raft.Transport {
	return func(addr raft.ServerAddress) raft.Transport { return n.Join(addr) }
}

func stop(t *testing.T, members ...*member) {
	t.Helper()
	for _, m := range members {
		if err := m.Shutdown().Error(); err != nil {
			t.Errorf("shutdown: %v", err)
		}
	}
}

// leader waits for one of the members to lead.
func leader(t *testing.T, members ...*member) *member {
	t.Helper()
	var found *member
	testutil.Eventually(t, "a leader", func() bool {
		for _, m := range members {
			if m.State() == raft.Leader {
				found = m
			}
		}
		return found != nil
	})
	return found
}

// without returns members except one.
func without(members []*member, one *member) []*member {
	var rest []*member
	for _, m := range members {
		if m != one {
			rest = append(rest, m)
		}
	}
	return rest
}

// loopback is a raft.StreamLayer over TCP on the loopback interface.
type loopback struct{ net.Listener }

func listen(t *testing.T) loopback {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return loopback{l}
}

func (loopback) Dial(addr raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	return net.DialTimeout("tcp", string(addr), timeout)
}

// streamTimeout only detects hangs. No test waits for it.
const streamTimeout = 20 * time.Second

// overTCP is a guarded transport on the loopback interface.
func overTCP(t *testing.T) *transport.Transport { return withTimeout(t, streamTimeout) }

// bareTCP is like overTCP, but unguarded and with raft's defaults.
func bareTCP(t *testing.T) *raft.NetworkTransport {
	t.Helper()
	tr := raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream: listen(t), MaxPool: 3, Timeout: streamTimeout, Logger: hclog.NewNullLogger(),
	})
	t.Cleanup(func() { _ = tr.Close() })
	return tr
}
