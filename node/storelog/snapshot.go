package storelog

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/session"
)

const (
	// snapshotClaimTimeout is how long a server may take for a snapshot before another one starts its own.
	snapshotClaimTimeout = 10 * time.Minute
	// partsPerRead is the number of snapshot parts per read request.
	partsPerRead = 8
	// maxEntriesFactor forces a snapshot after maxEntriesFactor * SnapshotEntries entries, even if they total less than
	// SnapshotBytes.
	maxEntriesFactor = 8
)

// localSnapshotState is this server's snapshot state.
type localSnapshotState struct {
	writing atomic.Bool
	claim   atomic.Pointer[string] // id of the last snapshot that this server started; nil = none since startup
	bytes   atomic.Int64           // size of the entries applied since the newest snapshot
}

func snapshotPartName(snapshot string, part int) string {
	return fmt.Sprintf("part/%s/%06d", snapshot, part)
}

// loadSnapshot replaces the state with a snapshot.
func (l *Log) loadSnapshot(ctx context.Context, ref snapshotRef) error {
	source := io.Reader(&snapshotPartReader{ctx: ctx, store: l.store, ref: ref})
	if ref.ID == "" {
		empty := fsm.New(fsm.Options{}).Snapshot()
		defer empty.Release()
		var b bytes.Buffer
		if _, err := empty.WriteTo(&b); err != nil {
			return session.ErrInternal("create an empty state", err)
		}
		source = &b
	}
	if err := l.machine.Restore(source); err != nil {
		return fmt.Errorf("load snapshot: %w", err)
	}
	l.position = appliedPosition{number: ref.Number, id: ref.Entry}
	l.hooks.Restored()
	l.applied.store(ref.Number)
	return nil
}

// snapshotPartReader reads a snapshot's parts in order. It returns errMissingRecord if one is missing.
type snapshotPartReader struct {
	ctx   context.Context
	store Store
	ref   snapshotRef
	next  int
	ready []Record
}

func (r *snapshotPartReader) Read(p []byte) (int, error) {
	for len(r.ready) == 0 || len(r.ready[0].Value) == 0 {
		if len(r.ready) > 0 {
			r.ready = r.ready[1:]
			continue
		}
		if r.next == r.ref.Parts {
			return 0, io.EOF
		}
		var names []string
		for ; r.next < r.ref.Parts && len(names) < partsPerRead; r.next++ {
			names = append(names, snapshotPartName(r.ref.ID, r.next))
		}
		var err error
		if r.ready, _, err = r.store.Get(r.ctx, names...); err != nil {
			return 0, err
		}
		for _, part := range r.ready {
			if part.Version == "" {
				return 0, errMissingRecord
			}
		}
	}
	n := copy(p, r.ready[0].Value)
	r.ready[0].Value = r.ready[0].Value[n:]
	return n, nil
}

// snapshotPartWriter splits a snapshot into parts.
type snapshotPartWriter struct {
	ctx   context.Context
	store Store
	ref   *snapshotRef
	part  []byte
}

func (w *snapshotPartWriter) Write(p []byte) (int, error) {
	for rest := p; len(rest) > 0; {
		n := min(len(rest), maxPlaintextBytes-len(w.part))
		w.part, rest = append(w.part, rest[:n]...), rest[n:]
		if len(w.part) == maxPlaintextBytes {
			if err := w.flush(); err != nil {
				return 0, err
			}
		}
	}
	return len(p), nil
}

func (w *snapshotPartWriter) flush() error {
	if len(w.part) == 0 {
		return nil
	}
	if _, err := w.store.Put(w.ctx, snapshotPartName(w.ref.ID, w.ref.Parts), w.part, ""); err != nil {
		return err
	}
	w.ref.Parts++
	w.ref.Bytes += int64(len(w.part))
	w.part = w.part[:0]
	return nil
}

// compactIfDue starts a snapshot if there are enough entries since the last one and no other server is writing one.
func (l *Log) compactIfDue() {
	h := l.known.Load()
	entries := h.Number - h.Snapshot.Number
	enough := l.snapshots.bytes.Load() >= max(l.config.SnapshotBytes, h.Snapshot.Bytes) ||
		entries >= maxEntriesFactor*l.config.SnapshotEntries
	if entries < l.config.SnapshotEntries || !enough || l.isOtherServerWritingSnapshot(h) ||
		l.snapshots.writing.Swap(true) {
		return
	}
	l.background.Go(func() {
		defer l.snapshots.writing.Store(false)
		began := l.config.Monotonic()
		if err := l.compact(l.ctx); err != nil && l.ctx.Err() == nil {
			l.logger.Warn("failed to write a snapshot, so the log in the store keeps growing; retrying", slog.Any("error", err))
			// back off so that repeated failures do not overload the store
			l.sleep(l.ctx, max(time.Second, 10*(l.config.Monotonic()-began)))
		}
	})
}

// isOtherServerWritingSnapshot reports whether another server is writing a snapshot. The claim of a server that has
// left or given up does not count.
func (l *Log) isOtherServerWritingSnapshot(h *logHead) bool {
	w := h.Writing
	last := l.snapshots.claim.Load()
	switch {
	case w.ID == "", last != nil && *last == w.ID, w.Server == l.self.ID && w.SinceMS < l.clock.firstObservedTimeMS():
		return false
	case len(h.Servers) < maxServers && !slices.ContainsFunc(h.Servers,
		func(s serverRecord) bool { return s.ID == w.Server }):
		return false
	}
	return l.clock.nowMS()-w.SinceMS < snapshotClaimTimeout.Milliseconds()
}

// compact writes a snapshot and deletes what the previous one made obsolete. The steps, and the effect of a crash after
// each:
//
//  1. Put a claim into the head. Other servers wait for snapshotClaimTimeout.
//  2. Write the parts. Nothing refers to them, so they are swept.
//  3. Swap the head if it still has the claim. The new snapshot is in effect.
//  4. Delete the entries up to the previous snapshot and the parts of the one before it. The rest is swept.
func (l *Log) compact(ctx context.Context) error {
	id := newID()
	claimed, err := l.updateHead(ctx, func(next *logHead) bool {
		// Another server may just have finished a snapshot. A second one would delete the entries that others still read.
		if next.Number-next.Snapshot.Number < l.config.SnapshotEntries || l.isOtherServerWritingSnapshot(next) {
			return false
		}
		next.Writing = snapshotWriterLease{ID: id, Server: l.self.ID, SinceMS: l.clock.nowMS()}
		return true
	})
	l.snapshots.claim.Store(&id)
	if !claimed {
		return err
	}
	ref, history, err := l.writeSnapshot(ctx, id)
	if err != nil {
		ref.Parts++ // the failed part may have been written
		l.deleteSnapshotParts(ctx, ref)
		return err
	}
	var old snapshotRef
	var upTo uint64
	published, err := l.updateHead(ctx, func(next *logHead) bool {
		if next.Writing.ID != id || next.History != history {
			return false
		}
		old, upTo = next.Previous, next.Snapshot.Number
		next.Previous, next.Snapshot, next.Writing = next.Snapshot, ref, snapshotWriterLease{}
		return true
	})
	if !published {
		return err
	}
	l.metrics.snapshots.Inc()
	l.deleteEntries(ctx, upTo)
	l.deleteSnapshotParts(ctx, old)
	return l.sweepOrphanRecordsIfDue(ctx)
}

// writeSnapshot writes the current state as parts.
func (l *Log) writeSnapshot(ctx context.Context, id string) (ref snapshotRef, history string, err error) {
	l.applying.Lock()
	ref, history = snapshotRef{ID: id, Number: l.position.number, Entry: l.position.id}, l.ID()
	state := l.machine.Snapshot()
	l.applying.Unlock()
	defer state.Release()
	l.hooks.Snapshot(ref.Number)
	w := &snapshotPartWriter{ctx: ctx, store: l.store, ref: &ref}
	if _, err := state.WriteTo(w); err != nil {
		return ref, history, fmt.Errorf("write snapshot: %w", err)
	}
	if err := w.flush(); err != nil {
		return ref, history, fmt.Errorf("write snapshot: %w", err)
	}
	return ref, history, nil
}
