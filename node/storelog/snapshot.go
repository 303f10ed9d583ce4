package storelog

import (
	"bytes"
	"context"
	"fmt"
	"io"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/internal/contract"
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

// loadSnapshot replaces the state with a snapshot.
func (l *Log) loadSnapshot(ctx context.Context, ref snapshotRef) error {
	source := io.Reader(&snapshotPartReader{ctx: ctx, store: l.store, ref: ref})
	if ref.ID == "" {
		empty := fsm.New(fsm.Options{}).Snapshot()
		defer empty.Release()
		var b bytes.Buffer
		if _, err := empty.WriteTo(&b); err != nil {
			return contract.ErrInternal("create an empty state", err)
		}
		source = &b
	}
	if err := l.machine.Restore(source); err != nil {
		return fmt.Errorf("load snapshot: %w", err)
	}
	l.position = appliedPosition{number: ref.Number, id: ref.Entry}
	l.snapshots.bytes.Store(0)
	l.snapshots.work.Store(0)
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
	name := snapshotPartName(w.ref.ID, w.ref.Parts)
	if _, err := w.store.Put(w.ctx, name, w.part, "", IgnoreMemoryLimit); err != nil {
		return err
	}
	w.ref.Parts++
	w.ref.Bytes += int64(len(w.part))
	w.part = w.part[:0]
	return nil
}
