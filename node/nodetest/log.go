package nodetest

import (
	"bytes"
	"context"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
	"github.com/hydrastore/hydrastore/node/admin"
	"github.com/hydrastore/hydrastore/node/batching"
	"github.com/hydrastore/hydrastore/node/wiring"
	"github.com/hydrastore/hydrastore/session"
)

const (
	nodeID = "n1"
	term   = 1
)

// Log is a single-server, in-memory wiring.Log and admin.Cluster. Each entry has one command.
type Log struct {
	machine   *fsm.Machine
	hook      func(*fsm.ApplyResult)
	outbox    *batching.CommandOutbox
	age       time.Duration
	nowMS     atomic.Int64
	delayMS   atomic.Int64 // added to the time of each entry
	commitNS  atomic.Int64 // see SetCommitTime
	applied   atomic.Uint64
	losses    atomic.Int64  // how often the log has lost entries
	remaining atomic.Int64  // commands that still succeed
	blocked   atomic.Int64  // commands that wait for release
	release   chan struct{} // closed to fail the blocked commands

	flushTouches func(context.Context) error
	readIndexes  atomic.Int64
	workNS       atomic.Int64
	sheds        atomic.Pointer[func(*fsmpb.Command) bool] // nil = none
	afterSubmit  atomic.Pointer[func(*fsmpb.Result)]       // nil = none

	shares     batching.EntryShares
	shareBytes atomic.Int64 // see LimitShares

	entry   sync.Mutex // held while an entry is applied
	members []session.Member
}

var (
	_ wiring.Log    = (*Log)(nil)
	_ admin.Cluster = (*Log)(nil)
)

// newLog returns a log, which continues before if that is not nil.
func newLog(o Options, applied func(*fsm.ApplyResult), before *Log) *Log {
	l := &Log{hook: applied, age: o.Age, release: make(chan struct{})}
	self := session.Member{
		ID: nodeID, Name: "one", PeerAddress: "127.0.0.1:8701", APIAddress: "127.0.0.1:8700", GossipAddress: "127.0.0.1:8702",
		Role: "leader", Healthy: true, State: session.Alive, LastContact: -1, Version: "1",
		FormatLevel: fsm.SupportedFormatLevel,
	}
	l.members = append([]session.Member{self}, o.Others...)
	l.remaining.Store(1 << 62)
	l.outbox = batching.New(batching.Config{
		Limits: batching.Limits{
			QueueCommands: 1 << 10, QueueBytes: 1 << 24, BatchCommands: 1, BatchBytes: 1 << 20, BatchesInFlight: 1,
		},
		Validate: func(c *fsmpb.Command) error { return l.machine.ValidateCommand(c) },
		Classify: func(c *fsmpb.Command) batching.Flow { return batching.FlowOf(c, l.machine) },
		Check:    func(f batching.Flow) error { return batching.CheckFlow(f, l.machine) },
		Deliver:  l.deliver,
	})
	if before == nil {
		l.machine = fsm.New(fsm.Options{Events: true, Self: func() string { return nodeID }})
		l.nowMS.Store(Start().UnixMilli())
		return l
	}
	l.machine = before.machine
	l.nowMS.Store(before.nowMS.Load())
	l.applied.Store(before.applied.Load())
	return l
}

// deliver applies a command as one entry.
func (l *Log) deliver(b *batching.Batch) {
	commands := b.MarkSent()
	l.workNS.Add(int64(commands.Work()))
	if l.remaining.Add(-1) < 0 {
		l.blocked.Add(1)
		<-l.release
		l.blocked.Add(-1)
		commands.Fail(contract.ErrOutcomeUnknown())
		return
	}
	time.Sleep(time.Duration(l.commitNS.Load()))
	batch := batching.AppendEncodedBatch(nil, nodeID, 1, 1, commands.Encoded())
	l.entry.Lock()
	defer l.entry.Unlock()
	applied, err := l.apply(
		batching.AppendEncodedEntry(nil, l.machine.FormatLevel(), l.NowMS()+l.delayMS.Load(), term, [][]byte{batch}),
	)
	if err != nil {
		commands.Fail(err)
		return
	}
	commands.Complete(applied.Index, applied.Batches[0].Results)
}

// apply applies an entry. The caller holds l.entry.
func (l *Log) apply(entry []byte) (*fsm.ApplyResult, error) {
	applied, err := l.machine.Apply(l.applied.Load()+1, term, entry)
	if err != nil {
		return nil, err
	}
	l.hook(applied)
	l.applied.Add(1)
	return applied, nil
}

// Advance writes the pending touches, as passing time would. It then advances the log's time and expires the sessions
// that are due.
func (l *Log) Advance(d time.Duration) error {
	if err := l.flushTouches(context.Background()); err != nil {
		return err
	}
	l.entry.Lock()
	defer l.entry.Unlock()
	now := l.nowMS.Add(d.Milliseconds())
	for {
		deadline, found := l.machine.NextDeadlineMS()
		if !found || deadline > now {
			return nil
		}
		if _, err := l.apply(batching.AppendEncodedEntry(nil, l.machine.FormatLevel(), now, term, nil)); err != nil {
			return err
		}
	}
}

// Snapshot returns an unencrypted snapshot of the state.
func (l *Log) Snapshot() ([]byte, error) {
	l.entry.Lock()
	defer l.entry.Unlock()
	snapshot := l.machine.Snapshot()
	defer snapshot.Release()
	var out bytes.Buffer
	_, err := snapshot.WriteTo(&out)
	return out.Bytes(), err
}

// BeginLoad loads a snapshot of the current state, as a follower does that has fallen behind. The load stalls before
// its last byte, until the caller calls finish.
func (l *Log) BeginLoad(t T) (finish func()) {
	t.Helper()
	snapshot, err := l.Snapshot()
	if err != nil {
		t.Fatalf("take a snapshot: %v", err)
	}
	r, w := io.Pipe()
	result := make(chan error, 1)
	go func() {
		l.entry.Lock()
		defer l.entry.Unlock()
		defer r.Close()
		result <- l.machine.Restore(r)
	}()
	last := len(snapshot) - 1
	_, _ = w.Write(snapshot[:last]) // fails only if Restore has
	return sync.OnceFunc(func() {
		_, _ = w.Write(snapshot[last:])
		w.Close()
		if err := <-result; err != nil {
			t.Fatalf("load the snapshot: %v", err)
		}
	})
}

// Stats returns the statistics of the state machine.
func (l *Log) Stats() fsm.Stats { return l.machine.Stats() }

// Stall advances the log's time without an entry, as when the disks of a majority hang.
func (l *Log) Stall(d time.Duration) { l.nowMS.Add(d.Milliseconds()) }

// Delay stamps entries d later than their commands, as during a leader change.
func (l *Log) Delay(d time.Duration) { l.delayMS.Store(d.Milliseconds()) }

// SetCommitTime makes each command take d, which limits the log's capacity. It is meant for testing/synctest.
func (l *Log) SetCommitTime(d time.Duration) { l.commitNS.Store(int64(d)) }

// LoseCommands lets the next allowed commands succeed. Later ones block until release is called, and then fail with
// CodeOutcomeUnknown.
func (l *Log) LoseCommands(allowed int) (release func()) {
	l.remaining.Store(int64(allowed))
	return sync.OnceFunc(func() { close(l.release) })
}

// ShedCommands rejects the matching commands with CodeOverloaded, until stop is called.
func (l *Log) ShedCommands(matches func(*fsmpb.Command) bool) (stop func()) {
	l.sheds.Store(&matches)
	return func() { l.sheds.Store(nil) }
}

// AfterSubmit makes Submit call f with each result before it returns.
func (l *Log) AfterSubmit(f func(*fsmpb.Result)) { l.afterSubmit.Store(&f) }

// LoseEntries changes the log's id, as if it had lost acknowledged entries.
func (l *Log) LoseEntries() { l.losses.Add(1) }

// Waiting returns the numbers of commands that LoseCommands blocks, and that are queued behind them.
func (l *Log) Waiting() (sent, queued int) {
	sent = int(l.blocked.Load())
	_, queued = l.outbox.Backlog()
	return sent, queued
}

// Submit implements wiring.Log.
func (l *Log) Submit(ctx context.Context, c *fsmpb.Command) (*fsmpb.Result, uint64, error) {
	if sheds := l.sheds.Load(); sheds != nil && (*sheds)(c) {
		return nil, 0, fairqueue.ErrOverloaded("writes")
	}
	result, index, err := l.outbox.Submit(ctx, c)
	if after := l.afterSubmit.Load(); after != nil && err == nil {
		(*after)(result)
	}
	return result, index, err
}

// Admit implements wiring.Log.
func (l *Log) Admit(ctx context.Context, f batching.Flow) error { return l.outbox.Admit(ctx, f) }

// LimitShares makes CheckSpace fail, and TakeShare give each flow a share of that many bytes, as a log does that is
// short of space. 0 ends that. Submit is not affected.
func (l *Log) LimitShares(bytes int64) { l.shareBytes.Store(bytes) }

// TakeShare implements wiring.Log.
func (l *Log) TakeShare(f batching.Flow, bytes int64) bool {
	limit := l.shareBytes.Load()
	return limit == 0 || l.shares.Take(f, bytes, limit)
}

// CheckSpace implements wiring.Log.
func (l *Log) CheckSpace() error {
	if l.shareBytes.Load() != 0 {
		return contract.ErrNoSpace
	}
	return nil
}

// RunAtBarrier implements wiring.Log.
func (l *Log) RunAtBarrier(_ context.Context, f func()) error {
	l.entry.Lock()
	defer l.entry.Unlock()
	f()
	return nil
}

// ConfirmRead implements wiring.Log.
func (l *Log) ConfirmRead(context.Context) (uint64, int64, error) {
	l.readIndexes.Add(1)
	return l.AppliedIndex(), l.NowMS(), nil
}

// ReadIndexes returns the number of calls of ConfirmRead.
func (l *Log) ReadIndexes() int64 { return l.readIndexes.Load() }

// DeclaredWork returns the sum of batching.WithWork over the commands that were sent.
func (l *Log) DeclaredWork() time.Duration { return time.Duration(l.workNS.Load()) }

// Staleness implements wiring.Log.
func (l *Log) Staleness() (time.Duration, bool) { return l.age, true }

// AppliedIndex implements wiring.Log.
func (l *Log) AppliedIndex() uint64 { return l.applied.Load() }

// WaitApplied implements wiring.Log.
func (l *Log) WaitApplied(context.Context, uint64) error { return nil }

// NowMS implements wiring.Log.
func (l *Log) NowMS() int64 { return l.nowMS.Load() }

// ID implements wiring.Log.
func (l *Log) ID() string { return "memory" + string(rune('0'+l.losses.Load())) }

// WaitReason implements wiring.Log.
func (l *Log) WaitReason() string { return "" }

// NodeID returns the server's id.
func (l *Log) NodeID() string { return nodeID }

// Members implements admin.Cluster.
func (l *Log) Members() []session.Member {
	l.entry.Lock()
	defer l.entry.Unlock()
	members := slices.Clone(l.members)
	members[0].Applied = l.AppliedIndex()
	return members
}

// Status implements admin.Cluster.
func (l *Log) Status(context.Context) session.ClusterStatus {
	return session.ClusterStatus{
		ClusterID: "c1", NodeID: nodeID, LeaderID: nodeID, Term: term, CommitIndex: l.AppliedIndex(),
		Applied: l.AppliedIndex(),
		Healthy: true, Members: l.Members(),
	}
}

// AddMember implements admin.Cluster by adding a non-voter to the member list.
func (l *Log) AddMember(_ context.Context, address string) error {
	l.entry.Lock()
	defer l.entry.Unlock()
	l.members = append(l.members, session.Member{ID: "n" + address, PeerAddress: address, Role: session.NonVoter})
	return nil
}

// RemoveMember implements admin.Cluster by deleting from the member list.
func (l *Log) RemoveMember(_ context.Context, id string) error {
	l.entry.Lock()
	defer l.entry.Unlock()
	at := slices.IndexFunc(l.members, func(m session.Member) bool { return m.ID == id })
	if at < 0 {
		return session.Errorf(session.CodeNotFound, "there is no such member")
	}
	l.members = slices.Delete(l.members, at, at+1)
	return nil
}

// TransferLeadership implements admin.Cluster and does nothing.
func (l *Log) TransferLeadership(context.Context, string) error { return nil }

// AwaitWaiting waits until the given numbers of commands are in flight and queued.
func (l *Log) AwaitWaiting(t T, sent, queued int) {
	t.Helper()
	for end := time.Now().Add(waitTimeout); ; time.Sleep(pollInterval) {
		gotSent, gotQueued := l.Waiting()
		if gotSent == sent && gotQueued == queued {
			return
		}
		if time.Now().After(end) {
			t.Fatalf("%d commands are in flight and %d queued, want %d and %d", gotSent, gotQueued, sent, queued)
		}
	}
}
