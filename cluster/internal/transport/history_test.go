package transport_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/hydrastore/hydrastore/cluster/internal/transport/transporttest"
	"github.com/hydrastore/hydrastore/internal/testutil"
)

var (
	histories = flag.Int("histories", testutil.Count(4, 16), "how many random histories are tried")
	firstSeed = flag.Uint64("seed", rand.Uint64N(1<<32), "of the first random history")
)

// Under any faults of networks, disks, leaders and members, all state machines apply the same entries, each once, and
// none before a majority has written it. With -histories 1000 this takes minutes.
func TestTransport_RandomHistories(t *testing.T) {
	t.Parallel()
	for i := range uint64(*histories) {
		t.Run(fmt.Sprintf("seed=%d", *firstSeed+i), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) { newHistory(t, *firstSeed+i).run() })
		})
	}
}

// history is a cluster subjected to random events.
type history struct {
	*testing.T
	*rand.Rand
	network      *transporttest.Network
	servers      []*server
	transferTerm uint64 // latest term in which a transfer was attempted

	mu      sync.Mutex
	entries map[uint64]string  // by index, as first applied
	members raft.Configuration // committed
	changed uint64             // index of members
}

func newHistory(t *testing.T, seed uint64) *history {
	h := &history{
		T: t, Rand: rand.New(rand.NewPCG(seed, 0)),
		network: transporttest.NewNetwork(500 * time.Millisecond), entries: map[uint64]string{},
	}
	var all raft.Configuration
	for _, addr := range []raft.ServerAddress{"a", "b", "c", "d", "e"}[:3+2*h.IntN(2)] {
		s := &server{history: h, addr: addr, votes: raft.NewInmemStore(), log: raft.NewInmemStore()}
		h.servers = append(h.servers, s)
		all.Servers = append(all.Servers, raft.Server{ID: s.id(), Address: addr})
	}
	for _, s := range h.servers {
		s.start()
		t.Cleanup(s.crash)
	}
	if err := h.servers[0].current().BootstrapCluster(all).Error(); err != nil {
		t.Fatal(err)
	}
	return h
}

func (h *history) run() {
	const events = 60
	h.awaitConvergence()
	var (
		writes sync.WaitGroup
		over   atomic.Bool
	)
	writes.Go(func() { h.write(&over) })
	defer writes.Wait()
	defer over.Store(true)
	for range events {
		h.injectEvent()
		time.Sleep(h.upTo(time.Second))
	}
	h.heal()
	over.Store(true)
	writes.Wait()
	h.awaitConvergence()
}

// write sends each entry once, and does not wait for its outcome.
func (h *history) write(over *atomic.Bool) {
	for i := 0; !over.Load(); i++ {
		if lead := h.leader(); lead != nil {
			lead.Apply(fmt.Append(nil, i), 10*time.Millisecond)
		}
		time.Sleep(time.Duration(i%7) * 10 * time.Millisecond)
	}
}

func (h *history) upTo(limit time.Duration) time.Duration {
	return time.Duration(h.Int64N(int64(limit)))
}

// injectEvent causes one random event.
func (h *history) injectEvent() {
	s, other := h.servers[h.IntN(len(h.servers))], h.servers[h.IntN(len(h.servers))]
	events := []func(){
		h.heal,
		h.network.Heal,
		func() { h.network.Cut(s.addr, other.addr) },
		func() { h.network.Isolate(s.addr) },
		func() { h.network.Delay(s.addr, other.addr, h.upTo(300*time.Millisecond)) },
		func() { s.disk.Store(int64(h.upTo(time.Millisecond))) },
		func() { s.disk.Store(int64(h.upTo(50 * time.Millisecond))) },
		func() { s.disk.Store(int64(h.upTo(time.Second))) },
		func() { s.fails.Store(true) },
		func() { s.crash(); time.Sleep(h.upTo(time.Second)); s.start() },
		func() { h.transferLeadership(other) },
		func() { h.forceElection(other) },
		func() { h.heal(); h.removeAndAdd(s, func() {}) },
		func() { h.heal(); h.removeAndAdd(s, s.wipe) },
	}
	events[h.IntN(len(events))]()
}

func (h *history) heal() {
	h.network.Heal()
	for _, s := range h.servers {
		s.disk.Store(0)
	}
}

// transferLeadership acts once per leader, because raft never finishes a second transfer to an unresponsive follower.
func (h *history) transferLeadership(to *server) {
	if lead := h.leader(); lead != nil && lead.CurrentTerm() > h.transferTerm {
		h.transferTerm = lead.CurrentTerm()
		lead.LeadershipTransferToServer(to.id(), to.addr)
	}
}

// forceElection makes another server start an election immediately, as a leader with a hung disk does.
func (h *history) forceElection(to *server) {
	if lead := h.leader(); lead != nil {
		request := &raft.TimeoutNowRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}}
		_ = lead.transport.TimeoutNow(to.id(), to.addr, request, new(raft.TimeoutNowResponse))
	}
}

// removeAndAdd removes a server, calls whileStopped, and adds the server again.
func (h *history) removeAndAdd(s *server, whileStopped func()) {
	h.change(func() bool { return !h.isMember(s) }, func(lead *incarnation) { lead.RemoveServer(s.id(), 0, time.Second) })
	s.crash()
	whileStopped()
	s.start()
	h.change(func() bool { return h.isMember(s) },
		func(lead *incarnation) { lead.AddVoter(s.id(), s.addr, 0, time.Second) })
}

func (h *history) change(done func() bool, do func(lead *incarnation)) {
	testutil.Eventually(h.T, "the members have changed", func() bool {
		if lead := h.leader(); !done() && lead != nil {
			do(lead)
			time.Sleep(time.Second / 2)
		}
		return done()
	})
}

func (h *history) isMember(s *server) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.ContainsFunc(h.members.Servers, func(m raft.Server) bool { return m.ID == s.id() })
}

// leader returns a node that believes it is the leader, or nil.
func (h *history) leader() *incarnation {
	for _, s := range h.servers {
		if node := s.current(); node.leads() {
			return node
		}
	}
	return nil
}

// awaitConvergence waits until all nodes have applied the same entries, and checks them.
func (h *history) awaitConvergence() {
	const last = "last"
	testutil.Eventually(h.T, "one history", func() bool {
		if lead := h.leader(); lead != nil {
			lead.Apply([]byte(last), time.Second)
		}
		time.Sleep(time.Second / 5)
		return !slices.ContainsFunc(h.servers, func(s *server) bool {
			state := s.current().state
			return state.last() != last || state.all() != h.servers[0].current().state.all()
		})
	})
	seen := map[string]bool{}
	for _, entry := range strings.Split(h.servers[0].current().state.all(), "|") {
		if seen[entry] && entry != last {
			h.Errorf("entry %q is there twice", entry)
		}
		seen[entry] = true
	}
}

// check is called for each entry that a node applies. The majority size is the same with and without the server being
// replaced.
func (h *history) check(log *raft.Log) {
	written := 0
	for _, s := range h.servers {
		if s.has(log.Index, log.Term) {
			written++
		}
	}
	if written <= len(h.servers)/2 {
		h.Errorf("entry %d of term %d is applied, and %d of %d servers have written it", log.Index, log.Term, written,
			len(h.servers))
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if first, known := h.entries[log.Index]; known && first != string(log.Data) {
		h.Errorf("entry %d is %q here and %q there", log.Index, log.Data, first)
	}
	h.entries[log.Index] = string(log.Data)
}
