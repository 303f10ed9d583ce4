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
func (l *Log) Metrics() Metrics {
	return Metrics{
		Written: l.metrics.written.Load(),
		Lost:    l.metrics.lost.Load(),
		Failed:  l.metrics.failed.Load(),
		Waiting: l.queue.lineCount(),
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

func (l *Log) sendWriterRequest(ctx context.Context, r writerRequest) error {
	r.done = make(chan error, 1)
	select {
	case l.requests <- r:
	case <-l.done:
		return errClosed
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	select {
	case err := <-r.done:
		return err
	case <-l.done:
		return errClosed
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// run writes until ctx ends.
func (l *Log) run(ctx context.Context) {
	defer close(l.done)
	flushes := time.NewTicker(syncInterval)
	defer flushes.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-l.queue.wake:
			l.drainQueue(ctx)
		case <-flushes.C:
			if l.dirty && l.retry(ctx, l.flush) {
				l.rotate()
			}
		case r := <-l.requests:
			l.drainQueue(ctx)
			r.done <- l.handleWriterRequest(ctx, r)
		}
	}
}

// handleWriterRequest executes a request.
func (l *Log) handleWriterRequest(ctx context.Context, r writerRequest) error {
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case r.kind == requestWrite, r.kind == requestFlush && r.index != 0 && l.stored >= r.index:
		return nil
	}
	if err := l.flush(); err != nil || r.kind == requestFlush {
		return err
	}
	if err := l.sink.reopen(); err != nil {
		return err
	}
	return l.flush() // the checkpoint now refers to the new file
}

// flush syncs the output and stores the checkpoint.
func (l *Log) flush() error {
	if err := l.sink.flush(&l.checkpoint); err != nil {
		if l.checkpoint.Index > l.stored {
			l.unsyncedIndex = l.checkpoint.Index
		}
		return err
	}
	if l.unsyncedIndex != 0 {
		if err := l.writeFsyncFailureMarker(); err != nil {
			return err
		}
	}
	if err := l.checkpoint.save(l.config.CheckpointFile, true); err != nil {
		return err
	}
	l.stored, l.dirty = l.checkpoint.Index, false
	l.stalled.Store(false)
	return nil
}

// writeFsyncFailureMarker writes a "gap" line, which reports that the lines written before a failed sync may be
// missing. The kernel may have dropped them and still report success for the next sync.
func (l *Log) writeFsyncFailureMarker() error {
	if l.gapLine.Len() == 0 {
		l.appendLines(&l.gapLine,
			queueItem{at: l.at, gap: &entryGap{from: l.stored + 1, to: l.unsyncedIndex, reason: gapDisk}})
	}
	if err := l.write(&l.gapLine); err != nil {
		return err
	}
	if err := l.sink.flush(&l.checkpoint); err != nil {
		return err
	}
	l.unsyncedIndex = 0
	return nil
}

// drainQueue writes all queued items.
func (l *Log) drainQueue(ctx context.Context) {
	items, seen := l.queue.takeAll()
	var text bytes.Buffer
	lines := uint64(0)
	for i, it := range items {
		l.appendLines(&text, it)
		lines += uint64(max(1, len(it.events)-it.skip)) // a gap is one line
		if i < len(items)-1 && text.Len() < writeChunkBytes {
			continue
		}
		l.dirty = true
		if !l.retry(ctx, func() error { return l.write(&text) }) {
			return
		}
		l.checkpoint.Index, l.at = it.index, it.at
		l.metrics.written.Add(lines)
		text.Reset()
		lines = 0
	}
	l.checkpoint.Index = max(l.checkpoint.Index, seen)
	if len(items) > 0 && l.sink.checkpointEveryWrite() {
		l.retry(ctx, func() error { return l.checkpoint.save(l.config.CheckpointFile, false) })
	}
}

// writeChunkBytes is the approximate size of one write.
const writeChunkBytes = 64 << 10

// write writes and consumes text, so that a retry does not repeat a partial write.
func (l *Log) write(text *bytes.Buffer) error {
	if err := l.config.checkSpace(); err != nil {
		return err
	}
	n, err := l.sink.Write(text.Bytes())
	text.Next(n)
	return err
}

// retry calls do with backoff until it succeeds or ctx is done. The queue fills meanwhile.
func (l *Log) retry(ctx context.Context, do func() error) (done bool) {
	for pause, logged := minRetryDelay, false; ; pause = min(2*pause, maxRetryDelay) {
		err := do()
		if err == nil {
			if logged {
				l.config.Logger.Info("the audit log is being written again")
			}
			return true
		}
		l.metrics.failed.Add(1)
		if !logged {
			l.config.Logger.Error(
				"cannot write the audit log; retrying, and dropping lines if the queue fills",
				slog.String("file", l.config.File),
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
