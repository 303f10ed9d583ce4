package transport_test

import (
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/hydrastore/hydrastore/cluster/internal/transport"
)

// server is a node of a history. It can crash, which its log, its term and its vote survive.
type server struct {
	*history
	addr  raft.ServerAddress
	votes *raft.InmemStore
	disk  atomic.Int64 // how long a write takes; time.Duration
	fails atomic.Bool  // the next write as a leader

	mu   sync.Mutex
	log  *raft.InmemStore
	node *life
}

// life is what a server is between a start and a crash.
type life struct {
	*raft.Raft // set before started is closed
	started    chan struct{}
	crashed    chan struct{}
	state      *machine
	transport  *transport.Transport
}

func (l *life) leads() bool {
	select {
	case <-l.started:
		return l.State() == raft.Leader
	default:
		return false
	}
}

func (l *life) hasCrashed() bool {
	select {
	case <-l.crashed:
		return true
	default:
		return false
	}
}

func (s *server) id() raft.ServerID { return raft.ServerID(s.addr) }

func (s *server) now() *life {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.node
}

func (s *server) start() {
	tr := s.network.Join(s.addr)
	l := &life{started: make(chan struct{}), crashed: make(chan struct{}), state: &machine{}, transport: tr}
	tr.WaitForFollowers(func(id raft.ServerID, term uint64) bool {
		return l.leads() && l.CurrentTerm() == term && slices.ContainsFunc(l.GetConfiguration().Configuration().Servers,
			func(m raft.Server) bool { return m.ID == id })
	})
	cfg := raft.DefaultConfig()
	cfg.LocalID, cfg.Logger, cfg.MaxAppendEntries = s.id(), hclog.NewNullLogger(), 4
	node, err := raft.NewRaft(cfg, checked{l.state, s.history, l}, tr.StoringEarly(diskLog{s.log, s, l}),
		ballot{s.votes, l}, raft.NewDiscardSnapshotStore(), tr)
	if err != nil {
		s.Fatal(err)
	}
	l.Raft = node
	close(l.started)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.node = l
}

func (s *server) crash() {
	l := s.now()
	close(l.crashed)
	if err := l.Shutdown().Error(); err != nil {
		s.Error(err)
	}
}

// empty takes away the log of a server that has crashed.
func (s *server) empty() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.log = raft.NewInmemStore()
}

// has reports whether a server has written an entry.
func (s *server) has(index, term uint64) bool {
	s.mu.Lock()
	log := s.log
	s.mu.Unlock()
	var entry raft.Log
	return log.GetLog(index, &entry) == nil && entry.Term == term
}

var errCrashed = errors.New("the server has crashed")

// diskLog loses what it has not written when its server crashes.
type diskLog struct {
	*raft.InmemStore
	server *server
	life   *life
}

// StoreLogs implements raft.LogStore.
func (d diskLog) StoreLogs(logs []*raft.Log) error {
	select {
	case <-time.After(time.Duration(d.server.disk.Load())):
	case <-d.life.crashed:
		return errCrashed
	}
	if logs[0].Type == raft.LogCommand && d.life.leads() && d.server.fails.Swap(false) {
		return errors.New("the disk is broken")
	}
	return d.InmemStore.StoreLogs(logs)
}

// ballot keeps term and vote.
type ballot struct {
	*raft.InmemStore
	life *life
}

// SetUint64 implements raft.StableStore.
func (b ballot) SetUint64(key []byte, value uint64) error {
	switch {
	case !b.life.hasCrashed():
		return b.InmemStore.SetUint64(key, value)
	case string(key) == "CurrentTerm":
		return nil // raft has a panic after an error
	default:
		return errCrashed
	}
}

// checked is a state machine that checks what it is given, and tells followers of commits.
type checked struct {
	*machine
	history *history
	life    *life
}

// Apply implements raft.FSM.
func (c checked) Apply(log *raft.Log) any {
	c.history.check(log)
	if c.life.leads() {
		c.life.transport.TellCommit(c.life.CurrentTerm(), log.Index)
	}
	return c.machine.Apply(log)
}

// StoreConfiguration implements raft.ConfigurationStore.
func (c checked) StoreConfiguration(index uint64, members raft.Configuration) {
	c.history.mu.Lock()
	defer c.history.mu.Unlock()
	if index > c.history.changed {
		c.history.members, c.history.changed = members, index
	}
}
