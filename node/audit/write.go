package audit

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"
)

// metrics are the counters behind Metrics.
type metrics struct {
	written atomic.Uint64
	lost    atomic.Uint64
	failed  atomic.Uint64
}

// Metrics are a Log's counters since it was opened, and its current queue length.
type Metrics struct {
	Written, Lost, Failed uint64 // lines written, lines lost, writes that failed and were retried
	Waiting               int    // lines
}

// Metrics returns the current values.
func (t *Log) Metrics() Metrics {
	return Metrics{
		Written: t.metrics.written.Load(),
		Lost:    t.metrics.lost.Load(),
		Failed:  t.metrics.failed.Load(),
		Waiting: t.queue.lineCount(),
	}
}

// writerRequest is a command for the writer goroutine.
type writerRequest struct {
	kind  int
	index uint64
	done  chan error // capacity 1
}

const (
	requestFlush = iota
	requestWrite
	requestReopen
)

var errClosed = errors.New("the audit log is closed")

func (t *Log) sendWriterRequest(ctx context.Context, r writerRequest) error {
	r.done = make(chan error, 1)
	select {
	case t.requests <- r:
	case <-t.done:
		return errClosed
	case <-ctx.Done():
		return ctx.Err()
	}
	select {
	case err := <-r.done:
		return err
	case <-t.done:
		return errClosed
	case <-ctx.Done():
		return ctx.Err()
	}
}

// run writes until ctx ends.
func (t *Log) run(ctx context.Context) {
	defer close(t.done)
	flushes := time.NewTicker(syncInterval)
	defer flushes.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-t.queue.wake:
			t.drainQueue(ctx)
		case <-flushes.C:
			if t.dirty && t.retry(ctx, t.flush) {
				t.rotate()
			}
		case r := <-t.requests:
			t.drainQueue(ctx)
			r.done <- t.handleWriterRequest(ctx, r)
		}
	}
}

// handleWriterRequest executes a request.
func (t *Log) handleWriterRequest(ctx context.Context, r writerRequest) error {
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case r.kind == requestWrite, r.kind == requestFlush && r.index != 0 && t.stored >= r.index:
		return nil
	}
	if err := t.flush(); err != nil || r.kind == requestFlush {
		return err
	}
	if err := t.sink.reopen(); err != nil {
		return err
	}
	return t.flush() // the checkpoint now refers to the new file
}

// flush syncs the output and stores the checkpoint.
func (t *Log) flush() error {
	if err := t.sink.flush(&t.checkpoint); err != nil {
		if t.checkpoint.Index > t.stored {
			t.unsyncedIndex = t.checkpoint.Index
		}
		return err
	}
	if t.unsyncedIndex != 0 {
		if err := t.writeFsyncFailureMarker(); err != nil {
			return err
		}
	}
	if err := t.checkpoint.save(t.config.CheckpointFile, true); err != nil {
		return err
	}
	t.stored, t.dirty = t.checkpoint.Index, false
	return nil
}

// writeFsyncFailureMarker writes a "gap" line, which reports that the lines written before a failed sync may be
// missing. The kernel may have dropped them and still report success for the next sync.
func (t *Log) writeFsyncFailureMarker() error {
	if t.gapLine.Len() == 0 {
		t.appendLines(&t.gapLine,
			queueItem{clockMS: t.clockMS, gap: &missingEntryRange{from: t.stored + 1, to: t.unsyncedIndex, reason: gapDisk}})
	}
	if err := t.write(&t.gapLine); err != nil {
		return err
	}
	if err := t.sink.flush(&t.checkpoint); err != nil {
		return err
	}
	t.unsyncedIndex = 0
	return nil
}

// drainQueue writes all queued items.
func (t *Log) drainQueue(ctx context.Context) {
	items, seen := t.queue.takeAll()
	var text bytes.Buffer
	lines := uint64(0)
	for i, it := range items {
		t.appendLines(&text, it)
		lines += uint64(max(1, len(it.events)-it.skip)) // a gap is one line
		if i < len(items)-1 && text.Len() < writeChunkBytes {
			continue
		}
		t.dirty = true
		if !t.retry(ctx, func() error { return t.write(&text) }) {
			return
		}
		t.checkpoint.Index, t.clockMS = it.index, it.clockMS
		t.metrics.written.Add(lines)
		text.Reset()
		lines = 0
	}
	t.checkpoint.Index = max(t.checkpoint.Index, seen)
	if len(items) > 0 && t.sink.checkpointEveryWrite() {
		t.retry(ctx, func() error { return t.checkpoint.save(t.config.CheckpointFile, false) })
	}
}

// writeChunkBytes is the approximate size of one write.
const writeChunkBytes = 64 << 10

// write writes and consumes text, so that a retry does not repeat a partial write.
func (t *Log) write(text *bytes.Buffer) error {
	n, err := t.sink.Write(text.Bytes())
	text.Next(n)
	return err
}

// retry calls do with backoff until it succeeds or ctx is done. The queue fills meanwhile.
func (t *Log) retry(ctx context.Context, do func() error) (done bool) {
	for pause, logged := minRetryDelay, false; ; pause = min(2*pause, maxRetryDelay) {
		err := do()
		if err == nil {
			if logged {
				t.config.Logger.Info("the audit log is being written again")
			}
			return true
		}
		t.metrics.failed.Add(1)
		if !logged {
			t.config.Logger.Error(
				"cannot write the audit log; retrying, and dropping lines if the queue fills",
				slog.String("file", t.config.File),
				slog.Any("error", err),
			)
			logged = true
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return false
		}
	}
}
