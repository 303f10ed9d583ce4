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
	// snapshotPatience is how long a server may take for a snapshot before another one begins its own.
	snapshotPatience = 10 * time.Minute
	// partsAtOnce is how many parts of a snapshot one question asks for.
	partsAtOnce = 8
	// mostEntries is by how much the entries may exceed SnapshotEntries while they have less than SnapshotBytes.
	mostEntries = 8
)

// snapshots is what this server does with snapshots.
type snapshots struct {
	writing atomic.Bool
	claim   atomic.Pointer[string] // the last one of this server since its start; nil = none
	bytes   atomic.Int64           // of the entries since the newest one, as this server has seen them
}

func partName(snapshot string, part int) string { return fmt.Sprintf("part/%s/%06d", snapshot, part) }

// load replaces the state by a snapshot.
func (l *Log) load(ctx context.Context, ref snapshotRef) error {
	source := io.Reader(&partReader{ctx: ctx, store: l.store, ref: ref})
	if ref.ID == "" {
		empty := fsm.New(fsm.Options{}).Snapshot()
		defer empty.Release()
		var b bytes.Buffer
		if _, err := empty.WriteTo(&b); err != nil {
			return session.ErrInternal("begin an empty state", err)
		}
		source = &b
	}
	if err := l.machine.Restore(source); err != nil {
		return fmt.Errorf("load snapshot: %w", err)
	}
	l.place = place{number: ref.Number, id: ref.Entry}
	l.hooks.Restored()
	l.applied.store(ref.Number)
	return nil
}

// partReader reads a snapshot's parts in a row. errGone: a part is not there.
type partReader struct {
	ctx   context.Context
	store Store
	ref   snapshotRef
	next  int
	ready []Record
}

func (r *partReader) Read(p []byte) (int, error) {
	for len(r.ready) == 0 || len(r.ready[0].Value) == 0 {
		if len(r.ready) > 0 {
			r.ready = r.ready[1:]
			continue
		}
		if r.next == r.ref.Parts {
			return 0, io.EOF
		}
		var names []string
		for ; r.next < r.ref.Parts && len(names) < partsAtOnce; r.next++ {
			names = append(names, partName(r.ref.ID, r.next))
		}
		var err error
		if r.ready, _, err = r.store.Get(r.ctx, names...); err != nil {
			return 0, err
		}
		for _, part := range r.ready {
			if part.Version == "" {
				return 0, errGone
			}
		}
	}
	n := copy(p, r.ready[0].Value)
	r.ready[0].Value = r.ready[0].Value[n:]
	return n, nil
}

// partWriter cuts a snapshot into parts.
type partWriter struct {
	ctx   context.Context
	store Store
	ref   *snapshotRef
	part  []byte
}

func (w *partWriter) Write(p []byte) (int, error) {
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

func (w *partWriter) flush() error {
	if len(w.part) == 0 {
		return nil
	}
	if _, err := w.store.Put(w.ctx, partName(w.ref.ID, w.ref.Parts), w.part, ""); err != nil {
		return err
	}
	w.ref.Parts++
	w.ref.Bytes += int64(len(w.part))
	w.part = w.part[:0]
	return nil
}

// compactIfWorthwhile begins a snapshot when there are enough entries since the last one, and nobody else writes one.
func (l *Log) compactIfWorthwhile() {
	h := l.known.Load()
	entries := h.Number - h.Snapshot.Number
	enough := l.snapshots.bytes.Load() >= max(l.config.SnapshotBytes, h.Snapshot.Bytes) ||
		entries >= mostEntries*l.config.SnapshotEntries
	if entries < l.config.SnapshotEntries || !enough || l.taken(h) || l.snapshots.writing.Swap(true) {
		return
	}
	l.background.Go(func() {
		defer l.snapshots.writing.Store(false)
		began := l.config.Monotonic()
		if err := l.compact(l.life); err != nil && l.life.Err() == nil {
			l.logger.Warn("no snapshot was written, so the log in the store keeps growing; trying again", slog.Any("error", err))
			l.pause(l.life, max(time.Second, 10*(l.config.Monotonic()-began))) // what fails again must not load the store
		}
	})
}

// taken reports whether another server writes a snapshot. Who has gone, or has given up, writes none.
func (l *Log) taken(h *head) bool {
	w := h.Writing
	last := l.snapshots.claim.Load()
	switch {
	case w.ID == "", last != nil && *last == w.ID, w.Server == l.self.ID && w.SinceMS < l.clock.beganMS():
		return false
	case len(h.Servers) < maxServers && !slices.ContainsFunc(h.Servers, func(s server) bool { return s.ID == w.Server }):
		return false
	}
	return l.clock.nowMS()-w.SinceMS < snapshotPatience.Milliseconds()
}

// compact writes a snapshot, and deletes what the one before it has made superfluous. The steps, and what a server
// leaves behind that stops after them:
//
//  1. It puts its claim into the head. Others wait for snapshotPatience.
//  2. It writes the parts. Nothing refers to them; they are swept.
//  3. It swaps the head, if that still has its claim. The new snapshot counts.
//  4. It deletes the entries up to the previous snapshot, and the parts of the one before that. What is left is swept.
func (l *Log) compact(ctx context.Context) error {
	id := newID()
	claimed, err := l.changeHead(ctx, func(next *head) bool {
		if l.taken(next) {
			return false
		}
		next.Writing = claim{ID: id, Server: l.self.ID, SinceMS: l.clock.nowMS()}
		return true
	})
	l.snapshots.claim.Store(&id)
	if !claimed {
		return err
	}
	ref, history, err := l.writeSnapshot(ctx, id)
	if err != nil {
		ref.Parts++ // the last one may be there
		l.deleteParts(ctx, ref)
		return err
	}
	var old snapshotRef
	var upTo uint64
	published, err := l.changeHead(ctx, func(next *head) bool {
		if next.Writing.ID != id || next.History != history {
			return false
		}
		old, upTo = next.Previous, next.Snapshot.Number
		next.Previous, next.Snapshot, next.Writing = next.Snapshot, ref, claim{}
		return true
	})
	if !published {
		return err
	}
	l.metrics.snapshots.Inc()
	l.deleteEntries(ctx, upTo)
	l.deleteParts(ctx, old)
	return l.sweepIfDue(ctx)
}

// writeSnapshot writes the parts of the state as it stands.
func (l *Log) writeSnapshot(ctx context.Context, id string) (ref snapshotRef, history string, err error) {
	l.following.Lock()
	ref, history = snapshotRef{ID: id, Number: l.place.number, Entry: l.place.id}, l.ID()
	state := l.machine.Snapshot()
	l.following.Unlock()
	defer state.Release()
	l.hooks.Snapshot(ref.Number)
	w := &partWriter{ctx: ctx, store: l.store, ref: &ref}
	if _, err := state.WriteTo(w); err != nil {
		return ref, history, fmt.Errorf("write snapshot: %w", err)
	}
	if err := w.flush(); err != nil {
		return ref, history, fmt.Errorf("write snapshot: %w", err)
	}
	return ref, history, nil
}
