package fsm_test

import (
	"bytes"
	"context"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hydrastore/hydrastore/cluster"
	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node/raftlog"
	"github.com/hydrastore/hydrastore/node/storelog"
	"github.com/hydrastore/hydrastore/node/storelog/memory"
)

// One random history goes through each kind of log. After each command all results and snapshots must be identical.
func TestLogs_AgreeOnOneHistory(t *testing.T) {
	t.Parallel()
	seed := rand.Uint64()
	// Rarely, a log writes a clock-only entry at a time of its own choosing. Indexes, and thus versions, then differ, so
	// the history is retried.
	for range 10 {
		if sameThroughAll(t, seed) {
			return
		}
	}
	t.Errorf("seed %d: the logs count their entries differently", seed)
}

// sameThroughAll returns false when the logs count their entries differently.
func sameThroughAll(t *testing.T, seed uint64) bool {
	clock, h := &manualClock{}, newHistory(seed)
	logs, limit := startLogs(t, clock), 0
	for step := range testutil.Count(100, 300) {
		removeEndedSessions(t, logs)
		clock.passed.Add(max(0, h.advance()))
		alignLogs(t, logs)
		c := h.command()
		if c.GetHoldLease() != nil {
			continue // the state names the server that holds it
		}
		if login := c.GetCreateSession(); login != nil {
			login.NodeOnly = false // likewise
		}
		want, index := logs[0].submit(t, c)
		state := logs[0].snapshotAt(t, index)
		for _, l := range logs[1:] {
			got, at := l.submit(t, c)
			if at != index {
				return false
			}
			if !proto.Equal(got, want) {
				t.Fatalf("seed %d, step %d: %v\n%s returns %v\n%s returns %v", seed, step, c, l.name, got, logs[0].name, want)
			}
			if !bytes.Equal(l.snapshotAt(t, index), state) {
				t.Fatalf("seed %d, step %d: after %v the states of %s and %s differ", seed, step, c, l.name, logs[0].name)
			}
		}
		limit = max(limit, logs[0].machine.Stats().Sessions)
		noteVersions(h, &fsm.ApplyResult{Batches: []fsm.BatchResult{{Results: []*fsmpb.Result{want}}}})
	}
	if limit == 0 {
		t.Errorf("seed %d: the history has made no session", seed)
	}
	return true
}

// manualClock advances only when a test sets it.
type manualClock struct{ passed atomic.Int64 } // ms

func (c *manualClock) Wall() time.Time { return time.UnixMilli(start + c.passed.Load()) }
func (c *manualClock) Monotonic() time.Duration {
	return time.Duration(c.passed.Load()) * time.Millisecond
}

// replica is a machine with its own log.
type replica struct {
	name    string
	machine *fsm.Machine
	log     interface {
		Submit(context.Context, *fsmpb.Command) (*fsmpb.Result, uint64, error)
		NeedsResults(term uint64, origin string, incarnation uint64) bool
		Start(context.Context) error
		Close(context.Context) error
	}
	snapshots sync.Map // log index to []byte
}

// recordSnapshots returns the Applied hook. The test's goroutine cannot take snapshots, because a tick can follow its
// command at any time.
func (f *replica) recordSnapshots(t *testing.T) func(*fsm.ApplyResult) {
	return func(applied *fsm.ApplyResult) {
		s := f.machine.Snapshot()
		defer s.Release()
		var out bytes.Buffer
		if _, err := s.WriteTo(&out); err != nil {
			t.Errorf("%s: %v", f.name, err)
		}
		f.snapshots.Store(applied.Index, out.Bytes())
	}
}

func (f *replica) snapshotAt(t *testing.T, index uint64) []byte {
	t.Helper()
	snapshot, found := f.snapshots.Load(index)
	if !found {
		t.Fatalf("%s has not applied entry %d", f.name, index)
	}
	return snapshot.([]byte)
}

func (f *replica) submit(t *testing.T, c *fsmpb.Command) (*fsmpb.Result, uint64) {
	t.Helper()
	r, index, err := f.log.Submit(t.Context(), c)
	if err != nil {
		t.Fatalf("%s: %v", f.name, err)
	}
	return r, index
}

// removeEndedSessions must precede an advance of the clock. A tick could otherwise remove revoked sessions from one log
// at an earlier time than from the others, and the state records that time.
func removeEndedSessions(t *testing.T, logs []*replica) {
	t.Helper()
	hasRemovalDue := func(l *replica) bool {
		deadline, exists := l.machine.NextDeadlineMS()
		return exists && deadline <= l.machine.ClockMS()
	}
	for slices.ContainsFunc(logs, hasRemovalDue) {
		alignLogs(t, logs)
	}
}

// alignLogs advances the clock of all machines, and pads the logs that have fewer entries.
func alignLogs(t *testing.T, logs []*replica) {
	t.Helper()
	indexes := make([]uint64, len(logs))
	for first := true; first || slices.Min(indexes) < slices.Max(indexes); first = false {
		limit := slices.Max(indexes)
		for i, l := range logs {
			if first || indexes[i] < limit {
				_, indexes[i] = l.submit(t, &fsmpb.Command{Kind: &fsmpb.Command_NoOp{NoOp: &fsmpb.NoOp{}}})
			}
		}
	}
}

func startLogs(t *testing.T, clock *manualClock) []*replica {
	t.Helper()
	logs := []*replica{overRaft(t, clock), overStore(t, "a store in memory", memory.New(clock.Wall), clock)}
	logs = append(logs, overExternalStores(t, clock)...)
	for _, l := range logs {
		if err := l.log.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = l.log.Close(context.Background()) })
	}
	return logs
}

// newReplica returns a replica without a log.
func newReplica(name string) *replica {
	f := &replica{name: name}
	f.machine = fsm.New(
		fsm.Options{HashSeed: rand.Uint64(), Awaited: func(term uint64, origin string, incarnation uint64) bool {
			return f.log.NeedsResults(term, origin, incarnation)
		}},
	)
	return f
}

func overStore(t *testing.T, name string, store storelog.Store, clock *manualClock) *replica {
	t.Helper()
	f, c := newReplica(name), storelog.DefaultConfig()
	c.Store, c.Monotonic, c.RequestTimeout, c.Logger = store, clock.Monotonic, time.Minute, slog.New(slog.DiscardHandler)
	c.Poll = time.Hour // so it writes only what the test sends
	c.Fatal = func(err error) { t.Errorf("%s: %v", name, err) }
	f.log = storelog.New(c, f.machine, storelog.Hooks{
		Applied: f.recordSnapshots(t), Restored: func() {}, Snapshot: func(uint64) {}, Seed: func(context.Context) {},
	})
	return f
}

func overRaft(t *testing.T, clock *manualClock) *replica {
	t.Helper()
	f, c := newReplica("Raft"), cluster.DefaultConfig()
	c.Dir, c.PeerListen, c.GossipListen, c.Logger = t.TempDir(), "127.0.0.1:0", "127.0.0.1:0", slog.New(
		slog.DiscardHandler,
	)
	c.FormatLevel, c.Fatal = fsm.SupportedFormatLevel, func(err error) { t.Errorf("Raft: %v", err) }
	limits := storelog.DefaultConfig().Limits
	limits.BatchesInFlight = 1
	log := raftlog.New(raftlog.Config{
		Cluster: c, RequestTimeout: time.Minute, Clock: clock, Logger: c.Logger,
		Limits: raftlog.Limits{Limits: limits, InboxBatches: 16},
	})
	f.log = log
	err := log.Open(f.machine, raftlog.Hooks{
		Applied: f.recordSnapshots(t), Restored: func() {}, Established: func(bool) {}, Leading: func(context.Context) {},
		Snapshot: func(uint64) {},
	})
	if err != nil {
		t.Fatal(err)
	}
	return f
}
