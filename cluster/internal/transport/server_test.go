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

// server is a node of a history. Its log, term and vote survive crashes.
type server struct {
	*history
	addr  raft.ServerAddress
	votes *raft.InmemStore
	disk  atomic.Int64 // how long a write takes; time.Duration
	fails atomic.Bool  // fail the next write as leader

	mu   sync.Mutex
	log  *raft.InmemStore
	node *incarnation
}

// incarnation is a server's state between a start and a crash.
type incarnation struct {
	*raft.Raft // set before started is closed
	started    chan struct{}
	crashed    chan struct{}
	state      *machine
	transport  *transport.Transport
}

func (l *incarnation) leads() bool {
	select {
	case <-l.started:
		return l.State() == raft.Leader
	default:
		return false
	}
}

func (l *incarnation) hasCrashed() bool {
	select {
	case <-l.crashed:
		return true
	default:
		return false
	}
}

func (s *server) id() raft.ServerID { return raft.ServerID(s.addr) }

func (s *server) current() *incarnation {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.node
}

func (s *server) start() {
	tr := s.network.Join(s.addr)
	l := &incarnation{started: make(chan struct{}), crashed: make(chan struct{}), state: &machine{}, transport: tr}
	tr.EnableFollowerBackoff(func(id raft.ServerID, term uint64) bool {
		return l.leads() && l.CurrentTerm() == term && slices.ContainsFunc(l.GetConfiguration().Configuration().Servers,
			func(m raft.Server) bool { return m.ID == id })
	})
	cfg := raft.DefaultConfig()
	cfg.LocalID, cfg.Logger, cfg.MaxAppendEntries = s.id(), hclog.NewNullLogger(), 4
	node, err := raft.NewRaft(cfg, checkingFSM{l.state, s.history, l}, tr.WrapLog(diskLog{s.log, s, l}),
		voteStore{s.votes, l}, raft.NewDiscardSnapshotStore(), tr)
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
	l := s.current()
	close(l.crashed)
	if err := l.Shutdown().Error(); err != nil {
		s.Error(err)
	}
}

// wipe empties the disk of a crashed server. Like a node with an empty data directory, it gets a new id. With the old
// id it could elect a member that has missed its removal (findings/raft-old-majority.sh).
func (s *server) wipe() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.addr += "+"
	s.log = raft.NewInmemStore()
	s.votes = raft.NewInmemStore()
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

// diskLog loses unfinished writes when its server crashes.
type diskLog struct {
	*raft.InmemStore
	server *server
	life   *incarnation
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

// voteStore stores the term and vote.
type voteStore struct {
	*raft.InmemStore
	life *incarnation
}

// SetUint64 implements raft.StableStore.
func (b voteStore) SetUint64(key []byte, value uint64) error {
	switch {
	case !b.life.hasCrashed():
		return b.InmemStore.SetUint64(key, value)
	case string(key) == "CurrentTerm":
		return nil // raft panics on an error
	default:
		return errCrashed
	}
}

// checkingFSM checks the entries it applies and notifies followers of commits.
type checkingFSM struct {
	*machine
	history *history
	life    *incarnation
}

// Apply implements raft.FSM.
func (c checkingFSM) Apply(log *raft.Log) any {
	c.history.check(log)
	if c.life.leads() {
		c.life.transport.NotifyCommit(c.life.CurrentTerm(), log.Index)
	}
	return c.machine.Apply(log)
}

// StoreConfiguration implements raft.ConfigurationStore.
func (c checkingFSM) StoreConfiguration(index uint64, members raft.Configuration) {
	c.history.mu.Lock()
	defer c.history.mu.Unlock()
	if index > c.history.changed {
		c.history.members, c.history.changed = members, index
	}
}
