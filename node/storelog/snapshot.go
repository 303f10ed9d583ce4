package storelog

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/spool"
)

func snapshotPartName(snapshot string, part int) string {
	return fmt.Sprintf("part/%s/%06d", snapshot, part)
}

// parts returns the records of a snapshot, with only their names.
func (ref snapshotRef) parts() []Record {
	parts := make([]Record, ref.Parts)
	for i := range parts {
		parts[i].Name = snapshotPartName(ref.ID, i)
	}
	return parts
}

// loadSnapshot replaces the state with a snapshot. After an error the state is unchanged, or the process must exit.
func (l *Log) loadSnapshot(ctx context.Context, ref snapshotRef) error {
	source, err := openSnapshot(ctx, l.store, ref)
	if err != nil {
		return err
	}
	defer l.loading.End()
	if l.position.number == 0 {
		err = l.restore(source, ref)
	} else {
		err = l.replaceState(source, ref)
	}
	if err != nil {
		return fmt.Errorf("load snapshot: %w", err)
	}
	l.position = appliedPosition{number: ref.Number, id: ref.Entry}
	l.snapshots.bytes.Store(0)
	l.snapshots.work.Store(0)
	l.snapshots.stateGrowth.Store(0)
	l.hooks.Restored()
	l.applied.Store(ref.Number)
	return nil
}

// openSnapshot returns a reader of a snapshot. A log without one begins with the empty state.
func openSnapshot(ctx context.Context, store Store, ref snapshotRef) (io.Reader, error) {
	if ref.ID != "" {
		return &snapshotPartReader{ctx: ctx, store: store, ref: ref}, nil
	}
	empty := fsm.New(fsm.Options{}).Snapshot()
	defer empty.Release()
	var b bytes.Buffer
	if _, err := empty.WriteTo(&b); err != nil {
		return nil, contract.ErrInternal("create an empty state", err)
	}
	return &b, nil
}

// replaceState first copies the snapshot to disk. Restore discards the state, which may be the only copy, and the store
// may fail or delete the snapshot at any time.
func (l *Log) replaceState(source io.Reader, ref snapshotRef) error {
	spooled, err := spool.New(l.config.SpoolDir, func(w io.Writer) error { return fsm.CopySnapshot(w, source) })
	if err != nil {
		return err
	}
	defer spooled.Close()
	verified, err := spooled.Open()
	if err != nil {
		return err
	}
	return l.restore(verified, ref)
}

func (l *Log) restore(source io.Reader, ref snapshotRef) error {
	l.loading.Begin(l.logger, "loading a snapshot", ref.Bytes)
	err := l.machine.Restore(l.loading.Reader(source))
	if errors.Is(err, fsm.ErrStateLost) {
		l.config.Fatal(fmt.Errorf("load a snapshot from the store: %w", err))
	}
	return err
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
		if err := r.fetch(); err != nil {
			return 0, err
		}
	}
	n := copy(p, r.ready[0].Value)
	r.ready[0].Value = r.ready[0].Value[n:]
	return n, nil
}

// fetch reads the next parts into ready. A throttled store gets requests for one part each.
func (r *snapshotPartReader) fetch() error {
	return retryIfThrottled(r.ctx, r.store, func() error {
		count := min(partsPerRead, r.ref.Parts-r.next)
		if r.store.IsThrottled() {
			count = 1
		}
		names := make([]string, count)
		for i := range names {
			names[i] = snapshotPartName(r.ref.ID, r.next+i)
		}
		parts, _, err := r.store.Get(r.ctx, names...)
		if err != nil {
			return err
		}
		if slices.ContainsFunc(parts, func(part Record) bool { return part.Version == "" }) {
			return errMissingRecord
		}
		r.ready = parts
		r.next += count
		return nil
	})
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
	pauseIfThrottled(w.ctx, w.store, int64(len(w.part)))
	name := snapshotPartName(w.ref.ID, w.ref.Parts)
	err := retryIfThrottled(w.ctx, w.store, func() error {
		_, err := w.store.Put(w.ctx, name, w.part, "", IgnoreMemoryLimit)
		return err
	})
	if err != nil {
		return err
	}
	w.ref.Parts++
	w.ref.Bytes += int64(len(w.part))
	w.part = w.part[:0]
	return nil
}
