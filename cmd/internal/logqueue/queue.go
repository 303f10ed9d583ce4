// Package logqueue puts a bounded queue in front of the log output, so that logging never blocks.
//
// A goroutine that logs only formats its line and appends it to the queue. One goroutine writes the queue in batches,
// which also saves a system call per request. If the output is blocked or fails, lines are dropped and counted, and a
// line reports their number once the output works again. Lines are never reordered.
package logqueue

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// MaxDelay is how long a line below the level warn waits for more lines. A process that is killed loses these lines.
	MaxDelay = 50 * time.Millisecond
	// CloseTimeout is how long Close waits for the output.
	CloseTimeout = 2 * time.Second
	// MaxBytes bounds the queued lines: about 20,000 request lines. The batch that is being written can be as large.
	MaxBytes = 4 << 20

	// reservedBytes is the part of MaxBytes that only warnings and errors may use, so that request lines cannot displace
	// the line that explains a failure.
	reservedBytes = 512 << 10
	// batchBytes is the size from which lines are written without delay. It is the capacity of a pipe on Linux.
	batchBytes = 64 << 10
)

// Queue holds the lines of a log until they are written. It is safe for concurrent use.
type Queue struct {
	out        io.Writer
	newHandler func(io.Writer) slog.Handler
	dropped    atomic.Uint64

	mu    sync.Mutex
	lines []byte

	delay   *time.Timer   // runs from the first line of a batch
	wake    chan struct{} // capacity 1; ends the delay
	closing chan struct{}
	closed  chan struct{}

	// Owned by the writing goroutine.
	reported uint64 // the part of dropped that the output has been told about
	midLine  bool   // a failed write has left an incomplete line
}

// New starts a queue that writes to out. newHandler returns a handler that formats each record as one line and one
// write, as those of package slog do. The caller must call Close.
func New(out io.Writer, newHandler func(io.Writer) slog.Handler) *Queue {
	q := &Queue{
		out: out, newHandler: newHandler, delay: time.NewTimer(MaxDelay),
		wake: make(chan struct{}, 1), closing: make(chan struct{}), closed: make(chan struct{}),
	}
	q.delay.Stop()
	go q.run()
	return q
}

// Logger returns a logger that writes to the queue.
func (q *Queue) Logger() *slog.Logger {
	return slog.New(&handler{routine: q.newHandler(routineWriter{q}), urgent: q.newHandler(q)})
}

// Write queues whole lines like a warning: they are written without delay. It never blocks or fails.
func (q *Queue) Write(lines []byte) (int, error) {
	q.add(lines, MaxBytes)
	q.wakeWriter()
	return len(lines), nil
}

// routineWriter queues the lines below the level warn.
type routineWriter struct{ queue *Queue }

func (w routineWriter) Write(line []byte) (int, error) {
	w.queue.add(line, MaxBytes-reservedBytes)
	return len(line), nil
}

// Dropped returns the number of lines that did not fit into the queue or that the output rejected.
func (q *Queue) Dropped() uint64 { return q.dropped.Load() }

// Close writes the queued lines. It returns after CloseTimeout if the output is blocked. Later lines are discarded.
// Call it only once.
func (q *Queue) Close() {
	close(q.closing)
	select {
	case <-q.closed:
	case <-time.After(CloseTimeout):
	}
}

// add appends lines, or drops them if the queue would exceed limitBytes.
func (q *Queue) add(lines []byte, limitBytes int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.lines) == 0 {
		q.delay.Reset(MaxDelay)
	}
	if len(q.lines)+len(lines) > limitBytes {
		q.dropped.Add(countLines(lines))
		return
	}
	q.lines = append(q.lines, lines...)
	if len(q.lines) >= batchBytes {
		q.wakeWriter()
	}
}

func (q *Queue) wakeWriter() {
	select {
	case q.wake <- struct{}{}:
	default:
	}
}

// run writes batches until the queue is closed. Two buffers alternate, so that a steady log does not allocate.
func (q *Queue) run() {
	defer close(q.closed)
	var spare []byte
	for closing := false; !closing; {
		select {
		case <-q.delay.C:
		case <-q.wake:
		case <-q.closing:
			closing = true
		}
		batch, dropped := q.swap(spare)
		q.writeBatch(batch, dropped)
		spare = batch[:0]
		if cap(spare) > 4*batchBytes {
			spare = nil
		}
	}
}

// swap replaces the queued lines with an empty buffer. It returns them, and the number of lines dropped so far.
func (q *Queue) swap(empty []byte) (batch []byte, dropped uint64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.delay.Stop()
	batch, q.lines = q.lines, empty
	return batch, q.dropped.Load()
}

// writeBatch writes a batch, and then reports the dropped lines that have not been reported yet.
func (q *Queue) writeBatch(batch []byte, dropped uint64) {
	if unwritten := q.write(batch); len(unwritten) > 0 {
		q.dropped.Add(countLines(unwritten))
		return
	}
	if dropped == q.reported {
		return
	}
	if unwritten := q.write(q.formatReport(dropped - q.reported)); len(unwritten) == 0 {
		q.reported = dropped
	}
}

// write returns the part of lines that the output did not accept. The error is of no use: there is nowhere to log it.
func (q *Queue) write(lines []byte) (unwritten []byte) {
	if len(lines) == 0 {
		return nil
	}
	if q.midLine {
		if _, err := io.WriteString(q.out, "\n"); err != nil {
			return lines
		}
	}
	n, _ := q.out.Write(lines)
	q.midLine = n > 0 && lines[n-1] != '\n'
	return lines[n:]
}

// formatReport returns the line that reports dropped lines. It is an error, so that every log level shows it.
func (q *Queue) formatReport(dropped uint64) []byte {
	var line bytes.Buffer
	slog.New(q.newHandler(&line)).LogAttrs(context.Background(), slog.LevelError,
		"log lines were dropped, because the log output was blocked or failed", slog.Uint64("lines", dropped))
	return line.Bytes()
}

func countLines(text []byte) uint64 { return uint64(bytes.Count(text, []byte{'\n'})) }
