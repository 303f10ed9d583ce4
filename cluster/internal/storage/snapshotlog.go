package storage

import (
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// logPosition is the log position that a snapshot covers.
type logPosition struct{ index, term uint64 }

// snapshotConsistentLog is a raft.LogStore that is consistent with the latest snapshot. Raft checks incoming entries
// against its log and largely ignores the snapshot, which has left followers permanently stuck (hashicorp/raft#697).
// Three rules prevent that, and keep entries that the snapshot replaced from being read again:
//
//  1. If the log lacks the entry at the snapshot's index, a no-op of the snapshot's term is returned for it.
//  2. In that case the log diverges from the snapshot's history. All entries up to the snapshot's index are deleted
//     once the snapshot is complete; otherwise the node, as leader, could replicate them as if committed. Later entries
//     stay, because raft relies on them. Raft finds the conflict there and truncates them itself.
//  3. Compaction up to the snapshot's index keeps the entry at that index. Rule 1 therefore never replaces a real
//     entry, and a replicator that reads during compaction gets the real entry or none.
//
// With these rules raft needs no monotonic store. IsMonotonic returns false, and an append that would leave a gap
// deletes all older entries, so the underlying log never has one. It is safe for concurrent use; appends come from one
// goroutine.
type snapshotConsistentLog struct {
	raft.LogStore
	deletesInSteps bool // from the head, because appends wait meanwhile; see deletionSteps

	mu     sync.RWMutex
	newest logPosition
	masked bool // rule 1 applies at newest

	deleting sync.Mutex // held for one step of a deletion, never while waiting for an append
}

// GetLog implements raft.LogStore.
func (l *snapshotConsistentLog) GetLog(index uint64, log *raft.Log) error {
	err := l.LogStore.GetLog(index, log)
	l.mu.RLock()
	defer l.mu.RUnlock()
	if !l.masked || index != l.newest.index {
		return err
	}
	otherTerm := err == nil && log.Term != l.newest.term
	if errors.Is(err, raft.ErrLogNotFound) || otherTerm {
		*log = raft.Log{Index: index, Term: l.newest.term, Type: raft.LogNoop}
		return nil
	}
	return err
}

// IsMonotonic implements raft.MonotonicLogStore. It always returns false, because raft's handling of monotonic stores
// contradicts the rules above.
func (l *snapshotConsistentLog) IsMonotonic() bool { return false }

// StoreLog implements raft.LogStore.
func (l *snapshotConsistentLog) StoreLog(log *raft.Log) error { return l.StoreLogs([]*raft.Log{log}) }

// StoreLogs implements raft.LogStore. The entries become the end of the log. Existing entries from their first index on
// are deleted. If they would leave a gap, all older entries are deleted.
func (l *snapshotConsistentLog) StoreLogs(logs []*raft.Log) error {
	if len(logs) == 0 {
		return nil
	}
	last, err := l.LogStore.LastIndex()
	if err != nil {
		return fmt.Errorf("read last index: %w", err)
	}
	next := logs[0].Index
	switch {
	case last == 0 || next == last+1:
	case next > last+1:
		err = l.delete(0, last)
	default:
		err = l.delete(next, last)
	}
	if err != nil {
		return err
	}
	return l.LogStore.StoreLogs(logs)
}

// DeleteRange implements raft.LogStore. The range is inclusive, must include one end of the log, and is clamped to the
// log's bounds.
func (l *snapshotConsistentLog) DeleteRange(first, last uint64) error {
	if p := l.snapshotPos(); last == p.index {
		var kept raft.Log
		if err := l.LogStore.GetLog(p.index, &kept); err == nil && kept.Term == p.term {
			last-- // rule 3
		}
	}
	return l.delete(first, last)
}

func (l *snapshotConsistentLog) delete(first, last uint64) error {
	for steps := newDeletionSteps(); ; {
		start := time.Now()
		done, err := l.deletePartOfRange(first, last, steps.entries)
		if done || err != nil {
			return err
		}
		steps.observe(time.Since(start))
	}
}

// deletePartOfRange deletes the oldest step entries of a range at the head of the log, or all of a range at its tail.
func (l *snapshotConsistentLog) deletePartOfRange(first, last, step uint64) (done bool, err error) {
	l.deleting.Lock()
	defer l.deleting.Unlock()
	head, tail, err := logBounds(l.LogStore)
	if err != nil {
		return false, err
	}
	first, last = max(first, head), min(last, tail)
	switch {
	case tail == 0 || first > last:
		return true, nil
	case first != head && last != tail:
		return false, fmt.Errorf(
			"delete log entries %d to %d of %d to %d: the rest would have a gap",
			first,
			last,
			head,
			tail,
		)
	case first == head && l.deletesInSteps && last-first >= step:
		return false, l.LogStore.DeleteRange(first, first+step-1)
	}
	return true, l.LogStore.DeleteRange(first, last)
}

// alignToSnapshot makes the log consistent with a snapshot that is complete on disk. It is called for each finished
// snapshot, and at start for the latest one, to redo work that a crash interrupted.
func (l *snapshotConsistentLog) alignToSnapshot(p logPosition) error {
	var log raft.Log
	err := l.LogStore.GetLog(p.index, &log)
	if err != nil && !errors.Is(err, raft.ErrLogNotFound) {
		return fmt.Errorf("read log entry %d: %w", p.index, err)
	}
	known := err == nil && log.Term == p.term
	l.mu.Lock()
	if p.index < l.newest.index {
		l.mu.Unlock()
		return nil
	}
	// Never substitute a no-op for index 1, because raft reads it without reading its predecessor. Nor is that needed: it
	// holds the initial configuration, which is the same on all members.
	l.newest, l.masked = p, !known && p.index > 1
	l.mu.Unlock()
	if known {
		return nil
	}
	return l.delete(0, p.index) // rule 2
}

// snapshotPos returns the position of the latest snapshot.
func (l *snapshotConsistentLog) snapshotPos() logPosition {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.newest
}

// logBounds returns the first and last index of a log, or zeros if it is empty.
func logBounds(log raft.LogStore) (first, last uint64, err error) {
	if first, err = log.FirstIndex(); err != nil {
		return 0, 0, fmt.Errorf("read first index: %w", err)
	}
	if last, err = log.LastIndex(); err != nil {
		return 0, 0, fmt.Errorf("read last index: %w", err)
	}
	return first, last, nil
}
