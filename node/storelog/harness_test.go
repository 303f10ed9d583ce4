package storelog_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node/admin"
	"github.com/hydrastore/hydrastore/node/storelog"
	"github.com/hydrastore/hydrastore/node/wiring"
)

// serverRecord is a log with its state machine, without a service.
type serverRecord struct {
	*storelog.Log
	machine *fsm.Machine
	seeds   atomic.Int64 // how often the hook has run
	// applyTime is added to each entry, as on a slow machine. It must not change while the server applies entries.
	applyTime time.Duration
	// onSnapshot is Hooks.Snapshot. It must not change while the server writes a snapshot.
	onSnapshot func()
}

// start starts a server over a store. change may be nil.
func start(t *testing.T, store storelog.Store, change func(*storelog.Config)) *serverRecord {
	t.Helper()
	s := launch(t, store, change)
	s.confirm(t)
	return s
}

// launch is start without waiting for the server to read the log.
func launch(t *testing.T, store storelog.Store, change func(*storelog.Config)) *serverRecord {
	t.Helper()
	s := newServer(t, store, change)
	if err := s.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	return s
}

// newServer returns a server that does nothing in the background.
func newServer(t *testing.T, store storelog.Store, change func(*storelog.Config)) *serverRecord {
	t.Helper()
	c := storelog.DefaultConfig()
	c.Store, c.Logger, c.Poll = store, slog.New(slog.DiscardHandler), 20*time.Millisecond
	c.Fatal = func(err error) { t.Errorf("a server must stop: %v", err) }
	if change != nil {
		change(&c)
	}
	s := &serverRecord{onSnapshot: func() {}}
	s.machine = fsm.New(
		fsm.Options{
			Awaited: func(term uint64, origin string, incarnation uint64) bool {
				return s.NeedsResults(term, origin, incarnation)
			},
		},
	)
	s.Log = storelog.New(c, s.machine, storelog.Hooks{
		Applied: func(*fsm.ApplyResult) { time.Sleep(s.applyTime) }, Restored: func() {},
		Snapshot: func(uint64) { s.onSnapshot() },
		Seed:     func(ctx context.Context) { s.seeds.Add(1); <-ctx.Done() },
	})
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		_ = s.Close(ctx)
	})
	return s
}

// metric returns the value of a counter or gauge, named without the prefix.
func (s *serverRecord) metric(t *testing.T, name string) float64 {
	t.Helper()
	registry := prometheus.NewRegistry()
	registry.MustRegister(s.Collectors()...)
	families, err := registry.Gather()
	for _, f := range families {
		if f.GetName() == "hydrastore_"+name {
			return f.GetMetric()[0].GetCounter().GetValue() + f.GetMetric()[0].GetGauge().GetValue()
		}
	}
	t.Fatalf("no metric %s: %v", name, err)
	return 0
}

// awaitServing waits until the server has caught up and is ready.
func (s *serverRecord) awaitServing(t *testing.T) {
	t.Helper()
	testutil.Eventually(t, "the server to read the log", func() error {
		_, _, err := s.ConfirmRead(t.Context())
		return errors.Join(err, s.Ready())
	})
}

// awaitUnready waits until the server is unready for a reason that contains text.
func (s *serverRecord) awaitUnready(t *testing.T, text string) {
	t.Helper()
	testutil.Eventually(t, "the server to report: "+text, func() error {
		if err := s.Ready(); err == nil || !strings.Contains(err.Error(), text) {
			return fmt.Errorf("it reports %w", err)
		}
		return nil
	})
}

func (s *serverRecord) confirm(t *testing.T) uint64 {
	t.Helper()
	index, _, err := s.ConfirmRead(t.Context())
	if err != nil {
		t.Fatalf("confirm: %v", err)
	}
	return index
}

// policy returns a command that creates a policy whose sessions last an hour.
func policy(name string) *fsmpb.Command { return policyWithLimits(name, time.Hour, 0) }

// policyWithLimits returns a command that creates a policy with an absolute lifetime and a session limit (0 = none).
func policyWithLimits(name string, lifetime time.Duration, limit uint32) *fsmpb.Command {
	idle, absolute, window, grace := int64(0), lifetime.Milliseconds(), int64(-1), int64(0)
	return &fsmpb.Command{Kind: &fsmpb.Command_PutPolicy{PutPolicy: &fsmpb.PutPolicy{
		Name: name, Mode: fsmpb.PutPolicy_MODE_CREATE, Caller: &fsmpb.Caller{System: true},
		IdleMs: &idle, AbsoluteMs: &absolute, TouchWindowMs: &window,
		AttributesWrite: fsmpb.AttributesWriter_ATTRIBUTES_WRITER_SERVICE, MaxSessions: &limit, RotateGraceMs: &grace,
	}}}
}

// login returns a command that creates a session.
func login(user, policy string) *fsmpb.Command {
	hash, id := make([]byte, 32), make([]byte, 16)
	_, _ = rand.Read(hash)
	_, _ = rand.Read(id)
	return &fsmpb.Command{Kind: &fsmpb.Command_CreateSession{CreateSession: &fsmpb.CreateSession{
		KeyHash: hash, Id: id, User: user, Trusted: true, Policy: policy, Caller: &fsmpb.Caller{System: true},
	}}}
}

func (s *serverRecord) submit(t *testing.T, c *fsmpb.Command) uint64 {
	t.Helper()
	result, index, err := s.Submit(t.Context(), c)
	if err != nil || result.Rejection != nil {
		t.Fatalf("submit: %v, %v", result, err)
	}
	return index
}

func (s *serverRecord) knows(policy string) bool {
	_, known := s.machine.Policy(policy)
	return known
}

// state returns the snapshot of a server after it has caught up. There must be no concurrent writes.
func (s *serverRecord) state(t *testing.T) []byte {
	t.Helper()
	s.confirm(t)
	var b bytes.Buffer
	snapshot := s.machine.Snapshot()
	defer snapshot.Release()
	if _, err := snapshot.WriteTo(&b); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

func wantEqual(t *testing.T, servers ...*serverRecord) {
	t.Helper()
	for i, s := range servers[1:] {
		if !bytes.Equal(servers[0].state(t), s.state(t)) {
			t.Errorf("servers 0 and %d have different states at %d and %d", i+1, servers[0].AppliedIndex(), s.AppliedIndex())
		}
	}
}

func named(kind string, n int) string { return fmt.Sprintf("%s%d", kind, n) }

type configuration = storelog.Config

var (
	_ wiring.Log    = (*storelog.Log)(nil)
	_ admin.Cluster = (*storelog.Log)(nil)
)
