package fsm

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hydrastore/hydrastore/session"
)

// A snapshot shares its memory with the state, and retains the old version of whatever changes while it runs. Apply
// bounds that before each entry. See docs/adr/0100-memory-quotas-in-bytes.md.

const (
	// minRetentionBytes is what a snapshot may retain on any node.
	minRetentionBytes = 16 << 20
	// A paced snapshot may retain this part of its limit before it has written a record, because it sorts them first.
	headStartPart = 4
	// recordsPerStep is how often a snapshot reports its progress, and notices that it was canceled.
	recordsPerStep = 256
)

var (
	errSnapshotReleased = errors.New("the snapshot has been released")
	errSnapshotReplaced = session.Errorf(session.CodeUnavailable,
		"the snapshot was canceled, because this node loads a newer state; retry")
	errSnapshotTooSlow = session.Errorf(session.CodeOverloaded,
		"the snapshot was canceled, because the data that changed while it was read no longer fits into this node's "+
			"memory; read it faster, retry when there are fewer writes, or give the nodes more memory (limits.memory)")
)

// snapshotPin holds the memory of one snapshot until that is released or canceled, and nobody reads it any more.
type snapshotPin struct {
	ended  context.Context // its cause is the error of later reads
	cancel context.CancelCauseFunc
	unpin  func() // lets the state reuse the memory; idempotent

	// Only the applying goroutine uses these.
	paced           bool
	fragmentedBytes int64 // of the arena when the snapshot began
	retainedFrom    int64 // state.retainedBytes when the snapshot began
	records         int64 // sessions and plain keys

	written  atomic.Int64  // of records
	progress chan struct{} // capacity 1: written has grown, or a reader has left

	mu      sync.Mutex
	content *snapshotContent // nil once it has ended
	readers int
}

// pin registers a new snapshot with the state.
func (s *state) pin(content *snapshotContent) *snapshotPin {
	generation := s.snapshots.Begin()
	tracker := s.snapshots
	p := &snapshotPin{
		unpin:           func() { tracker.End(generation) },
		fragmentedBytes: s.arena.FragmentedBytes(), retainedFrom: s.retainedBytes(),
		records:  int64(s.sessions.n + s.applications.PlainKeyCount()),
		progress: make(chan struct{}, 1), content: content,
	}
	p.ended, p.cancel = context.WithCancelCause(context.Background())
	s.pins = append(s.pins, p)
	return p
}

// read runs f on the content, unless the snapshot has ended.
func (p *snapshotPin) read(f func(*snapshotContent) error) error {
	p.mu.Lock()
	content := p.content
	p.readers++
	p.mu.Unlock()
	defer p.endRead()
	if content == nil {
		return context.Cause(p.ended)
	}
	return f(content)
}

func (p *snapshotPin) endRead() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.readers--
	p.wakeApply()
	p.unpinIfUnread()
}

// end releases or cancels the snapshot. The first cause stays. It does not wait for readers.
func (p *snapshotPin) end(cause error) {
	p.cancel(cause)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.content = nil
	p.unpinIfUnread()
}

func (p *snapshotPin) unpinIfUnread() {
	if p.content == nil && p.readers == 0 {
		p.unpin()
	}
}

func (p *snapshotPin) hasEnded() bool { return p.ended.Err() != nil }

func (p *snapshotPin) isBeingRead() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.readers > 0
}

// reportProgress records how many sessions and plain keys are written. It returns an error if the snapshot has ended.
func (p *snapshotPin) reportProgress(written int64) error {
	p.written.Store(written)
	p.wakeApply()
	return context.Cause(p.ended)
}

func (p *snapshotPin) wakeApply() {
	select {
	case p.progress <- struct{}{}:
	default:
	}
}

// enforce keeps what the snapshot retains within limitBytes. It waits for a paced snapshot, and cancels any other.
func (p *snapshotPin) enforce(retainedBytes, limitBytes int64) {
	for p.paced && p.isBeingRead() && retainedBytes > p.allowance(limitBytes) {
		select {
		case <-p.progress:
		case <-p.ended.Done():
			return
		}
	}
	if retainedBytes > limitBytes {
		p.end(errSnapshotTooSlow)
	}
}

// allowance returns the part of limitBytes that a paced snapshot has earned by its progress. Writes thus slow down
// evenly, instead of stopping when the limit is reached.
func (p *snapshotPin) allowance(limitBytes int64) int64 {
	headStart := limitBytes / headStartPart
	done := min(1, float64(p.written.Load())/float64(max(1, p.records)))
	return headStart + int64(done*float64(limitBytes-headStart))
}

// boundRetention enforces the limit of each running snapshot: the memory that the budget has left, plus its headroom.
// Before a node has reported its memory, there is none.
func (s *state) boundRetention() {
	s.pins = slices.DeleteFunc(s.pins, (*snapshotPin).hasEnded)
	if len(s.pins) == 0 || s.budget.Bytes() == 0 {
		return
	}
	accounted, _ := s.applications.MemoryBytes()
	freeBytes := s.budget.Bytes() - accounted + s.budget.SnapshotBytes()
	for _, p := range s.pins {
		p.enforce(s.retainedBytes()-p.retainedFrom, max(minRetentionBytes, freeBytes-p.fragmentedBytes))
	}
}

// retainedBytes returns a number that grows by the memory that running snapshots retain. It differs between replicas.
func (s *state) retainedBytes() int64 {
	copied := s.sessions.recs.CopiedBytes + s.users.recs.CopiedBytes
	return s.arena.UnusedBytes() + copied + s.applications.RetainedBytes() + s.discardedBytes
}

// discardContent runs discard, which empties the state, and counts the old content as retained by running snapshots.
func (s *state) discardContent(discard func()) {
	accounted, _ := s.applications.MemoryBytes()
	retained := s.retainedBytes() + accounted
	discard()
	s.discardedBytes += retained - s.retainedBytes()
	s.compaction = compaction{}
}

// cancelSnapshots cancels all running snapshots of a state that is being replaced.
func (s *state) cancelSnapshots() {
	for _, p := range s.pins {
		p.end(errSnapshotReplaced)
	}
}
