package storelog

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/batching"
	"github.com/hydrastore/hydrastore/session"
)

const (
	// retryMin and retryMax bound the backoff while the store is unavailable.
	retryMin = 2 * time.Millisecond
	retryMax = 100 * time.Millisecond
)

var (
	// errLostRace means that another server appended an entry first, which makes this one unnecessary.
	errLostRace = errors.New("another server was first")
	// errWithdrawn means that all callers of a batch have given up, and were told that nothing was applied.
	errWithdrawn = errors.New("all commands of the batch were withdrawn")
)

// pendingWrite is an entry that this server is appending.
type pendingWrite struct {
	entry
	id       string
	history  string // in which it was written
	commands batching.Commands
	resolved atomic.Bool
}

// canFollow reports whether the entry can be appended to h: h is recent enough, and has the entry's predecessors.
func (w *pendingWrite) canFollow(h *logHead) bool {
	id, _ := h.entryIDAt(w.after)
	return h.History == w.history && h.Number-w.after <= maxInterleaved && strings.HasSuffix(w.recent, id)
}

// deliverBatch appends one batch. It returns when each command has a result or was withdrawn by its caller.
func (l *Log) deliverBatch(b *batching.Batch) {
	defer l.chargeFlows(b)
	l.pacer.wait(l.ctx, l.applied.Load())
	uncertainBefore := l.uncertainSwaps.Load()
	for pause := retryMin; ; pause = min(2*pause, retryMax) {
		err := l.appendBatch(b, 0)
		if l.uncertainSwaps.Load() != uncertainBefore { // its own, or that of a tick behind which it has waited
			b.MarkInterrupted()
		}
		if err == nil || errors.Is(err, errWithdrawn) {
			return
		}
		b.Requeue()
		switch {
		case l.ctx.Err() != nil:
			b.Fail(contract.ErrStopping())
			return
		case session.CodeOf(err) == session.CodeOverloaded && !l.store.IsThrottled():
			b.Fail(err) // the store is full: waiting does not help
			return
		case !b.HasWaiters():
			return
		}
		sleep(l.ctx, pause)
	}
}

// sleep returns after d or when ctx is done.
func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}

// appendBatch writes a batch to the log and applies it. If b is nil, it appends a tick: an entry that only advances the
// clock and expires up to maxExpiries sessions. A tick is dropped if another entry is appended first. After an error
// the entry is definitely not in the log. Otherwise all commands have their results.
func (l *Log) appendBatch(b *batching.Batch, maxExpiries int) error {
	l.writing.Lock()
	defer l.writing.Unlock()
	l.priority.begin(l.ctx)
	defer l.priority.end(l.ctx)
	h := l.known.Load()
	if h == nil || l.ctx.Err() != nil {
		return contract.ErrStarting("it has not read the log yet")
	}
	if err := l.catchUpErr.Load(); err != nil && needsRepair(*err) {
		return *err
	}
	w, err := l.writeBatchRecord(h, b, maxExpiries)
	if err != nil {
		return err
	}
	defer func() { l.waiting.Delete(w.id) }()
	commands := w.commands
	for uncertain := false; ; {
		// uncertain: a compare-and-set of the head got no response and may have succeeded, or still may
		next := h.cloneForUpdate()
		next.appendEntryID(w.id)
		next.refreshServerRegistration(l.self, l.clock.nowMS())
		err := l.putHead(l.ctx, next, h.version, Record{Name: entryRecordName(w.id)})
		if err == nil {
			l.priority.end(l.ctx) // the others need not wait for apply
			l.applyUpToOwnWrite(w, next)
			return nil
		}
		if !errors.Is(err, ErrChanged) && !isDefiniteFailure(err) {
			uncertain = true
		}
		if !uncertain && !errors.Is(err, ErrChanged) {
			return err // the store is unavailable; the orphaned entry record is deleted later
		}
		if errors.Is(err, ErrChanged) {
			l.metrics.conflicts.Inc()
		}
		if !uncertain && len(commands) > 0 { // a tick is not retried
			l.priority.lost(l.ctx)
		}
		now, err := l.resolveHeadCAS(w, h.Number+1, uncertain)
		if uncertain {
			l.uncertainSwaps.Add(1)
		}
		switch {
		case errors.Is(err, errOutcomeLost):
			commands.Fail(contract.ErrOutcomeUnknown())
			return nil
		case err != nil:
			return err
		case now.committed:
			l.applyUpToOwnWrite(w, now.head)
			return nil
		case now.head.version == h.version:
			if err := l.rewriteLostEntryRecord(w); err != nil && !uncertain {
				return err
			}
			sleep(l.ctx, retryMin) // repeat the same compare-and-set: at most one attempt can succeed
			continue
		}
		uncertain = false // the head has changed, so an earlier compare-and-set can no longer succeed
		if len(commands) == 0 {
			l.deleteUncommittedEntry(w)
			return errLostRace
		}
		if h, err = l.catchUpHeadForAppend(now.head); err != nil {
			return err
		}
		if !w.canFollow(h) {
			l.deleteUncommittedEntry(w)
			fresh, err := l.writeEntryRecord(h, commands, maxExpiries)
			if err != nil {
				return err
			}
			w = fresh
		}
	}
}

// isDefiniteFailure reports whether a store error guarantees that nothing was written.
func isDefiniteFailure(err error) bool {
	code := session.CodeOf(err)
	return code == session.CodeUnavailable || code == session.CodeOverloaded || code == session.CodeTooLarge
}

// writeBatchRecord writes the entry of a batch, or a tick if b is nil, and marks the commands as sent. Callers can
// withdraw their commands during the write, so that a slow store makes no outcome unknown. The entry is then written
// again, but only once: a series of withdrawals would otherwise hold up all writes of this server.
func (l *Log) writeBatchRecord(h *logHead, b *batching.Batch, maxExpiries int) (*pendingWrite, error) {
	if b == nil {
		return l.writeEntryRecord(h, nil, maxExpiries)
	}
	queued := b.QueuedCommands()
	if len(queued) == 0 {
		return nil, errWithdrawn
	}
	w, err := l.writeEntryRecord(h, queued, 0)
	if err != nil {
		return nil, err
	}
	sent := b.MarkSent()
	if len(sent) == len(queued) {
		return w, nil
	}
	l.deleteUncommittedEntry(w)
	if len(sent) == 0 {
		return nil, errWithdrawn
	}
	return l.writeEntryRecord(h, sent, 0)
}

// writeEntryRecord writes a log entry to the store. The entry is not committed until the log's head record refers to
// it.
func (l *Log) writeEntryRecord(h *logHead, commands batching.Commands, maxExpiries int) (*pendingWrite, error) {
	w := &pendingWrite{history: h.History, commands: commands}
	w.after = h.Number
	w.recent = h.Recent
	w.clockMS = l.clock.nowMS()
	level := l.machine.Summary().FormatLevel
	if len(commands) > 0 {
		l.number++
		batch := batching.AppendEncodedBatch(nil, l.self.ID, 1, l.number, commands.Encoded())
		w.data = batching.AppendEncodedEntry(nil, level, w.clockMS, term, [][]byte{batch})
	} else {
		w.data = batching.AppendEncodedExpiryEntry(nil, level, w.clockMS, term, maxExpiries)
	}
	w.id = newEntryID(len(w.data))
	version, err := l.putEntryRecord(w)
	if err != nil {
		return nil, err
	}
	w.version = version
	l.waiting.Store(w.id, w)
	return w, nil
}

// putEntryRecord creates an entry's record. A tick is written even to a full store: reads wait for it, and the sessions
// that it expires make the next snapshot smaller.
func (l *Log) putEntryRecord(w *pendingWrite) (version string, err error) {
	if len(w.commands) == 0 {
		return l.store.Put(l.ctx, entryRecordName(w.id), w.encode(), "", IgnoreMemoryLimit)
	}
	return l.store.Put(l.ctx, entryRecordName(w.id), w.encode(), "")
}

// rewriteLostEntryRecord writes an entry's record again if a failover has lost it.
func (l *Log) rewriteLostEntryRecord(w *pendingWrite) error {
	version, err := l.putEntryRecord(w)
	if errors.Is(err, ErrChanged) {
		return nil // it exists
	}
	if err == nil {
		l.applying.Lock() // loadEntries may be reading the entry
		defer l.applying.Unlock()
		w.version = version
	}
	return err
}

// deleteUncommittedEntry deletes an entry that will not be committed. If that fails, sweepOrphanRecords deletes it
// later.
func (l *Log) deleteUncommittedEntry(w *pendingWrite) {
	l.waiting.Delete(w.id)
	_ = l.store.Delete(l.ctx, entryRecordName(w.id), w.version)
}

// errOutcomeLost means that it can no longer be determined whether an entry was committed.
var errOutcomeLost = errors.New("the entry's position in the log was compacted or lost, or this server is stopping")

// headCASResult is the result of a compare-and-set on the log's head record.
type headCASResult struct {
	head      *logHead
	committed bool
}

// resolveHeadCAS determines whether the entry w was committed at log position number. If uncertain is set, it
// retries until the store responds.
func (l *Log) resolveHeadCAS(w *pendingWrite, number uint64, uncertain bool) (headCASResult, error) {
	for pause := retryMin; ; pause = min(2*pause, retryMax) {
		h, err := l.readHead(l.ctx)
		if err == nil && (!uncertain || h.Number < number) {
			return headCASResult{head: h}, nil
		}
		if err == nil {
			var ids []string
			if ids, err = l.entryIDsFrom(l.ctx, h, number); err == nil {
				return headCASResult{h, ids[0] == w.id}, nil
			}
		}
		switch {
		case !uncertain:
			return headCASResult{}, err
		case needsRepair(err), l.ctx.Err() != nil:
			return headCASResult{}, errOutcomeLost
		}
		sleep(l.ctx, pause)
	}
}

// catchUpHeadForAppend returns the head record on which to base an append. If h extends the log that this server has
// applied, it returns h without applying the entries in between. Otherwise the server catches up first.
func (l *Log) catchUpHeadForAppend(h *logHead) (*logHead, error) {
	known := l.known.Load()
	last, _ := known.entryIDAt(known.Number)
	if id, found := h.entryIDAt(known.Number); found && id == last && h.History == known.History {
		return h, nil
	}
	if err := l.catchUp(l.ctx, h); err != nil {
		return nil, err
	}
	return l.known.Load(), nil
}

// applyUpToOwnWrite applies the log up to a committed entry.
func (l *Log) applyUpToOwnWrite(w *pendingWrite, h *logHead) {
	for pause := retryMin; l.ctx.Err() == nil && !w.resolved.Load(); pause = min(2*pause, retryMax) {
		if err := l.catchUp(l.ctx, h); err == nil || needsRepair(err) {
			break
		}
		sleep(l.ctx, pause)
	}
	if !w.resolved.Load() { // a snapshot skipped the entry, the log is broken, or this server is stopping
		w.commands.Fail(contract.ErrOutcomeUnknown())
	}
}

// updateHead changes the head without appending an entry. change returns false if no update is needed. After an error
// the update may have been made, except after errMissingRecord: one of the required records does not exist.
func (l *Log) updateHead(
	ctx context.Context, change func(next *logHead) bool, required ...Record,
) (changed bool, err error) {
	l.writing.Lock()
	defer l.writing.Unlock()
	l.priority.begin(ctx)
	defer l.priority.end(l.ctx)
	for rejected := ""; ; {
		h, err := l.readHead(ctx)
		if err != nil {
			return false, err
		}
		if len(required) > 0 && h.version == rejected { // so the head's version was not the reason
			return false, errMissingRecord
		}
		if err := l.catchUp(ctx, h); err != nil {
			return false, err
		}
		h = l.known.Load()
		next := h.cloneForUpdate()
		if !change(next) {
			return false, nil
		}
		switch err := l.putHead(ctx, next, h.version, required...); {
		case err == nil:
			return true, l.catchUp(ctx, next)
		case !errors.Is(err, ErrChanged):
			return false, err
		}
		rejected = h.version
		l.priority.lost(ctx)
	}
}
