// Package audit writes the events of the replicated log as JSON lines to a file or standard output. docs/audit.md
// specifies the format.
//
// A Log never blocks the apply goroutine: entries go into a bounded queue, and one goroutine writes the lines. A
// durable checkpoint in the data directory records the last written entry, so that a restart, which replays the end of
// the log, neither repeats nor loses a line. If lines are lost anyway, a "gap" line in the output reports them.
package audit

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"sync/atomic"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
)

// Values of Config.Nodes.
const (
	AllNodes   = "all"
	LeaderOnly = "leader"
)

// Stdout as Config.File selects standard output.
const Stdout = "-"

// Config configures a Log.
type Config struct {
	// File is the output path; Stdout = standard output, "" = no audit log.
	File string
	// Nodes is AllNodes (the default) or LeaderOnly, with which an entry's lines are written only by the leader that
	// proposed it.
	Nodes string
	// MaxBytes approximately limits the total size of the file and its rotated files; the oldest lines are deleted.
	// Default 0: no limit.
	MaxBytes int64
	// QueueLines bounds the lines waiting to be written. Further lines are dropped, and a "gap" line in the output reports
	// the loss. Default 65,536.
	QueueLines int

	// The remaining fields are set by the node.
	CheckpointFile string    // path of the checkpoint
	Node           string    // this node's name, for gap lines
	Output         io.Writer // replaces standard output in tests
	Logger         *slog.Logger
	// CheckSpace returns an error while the output must not grow. Lines then wait as they do for a full disk. It must not
	// block. Default: no check.
	CheckSpace func() error
}

// DefaultQueueLines is the default of Config.QueueLines.
const DefaultQueueLines = 65_536

// WritesToFile reports whether the audit log is enabled and written to a file.
func (c Config) WritesToFile() bool { return c.File != "" && c.File != Stdout }

// Validate returns an error for the first invalid setting.
func (c Config) Validate() error {
	if c.Nodes != "" && c.Nodes != AllNodes && c.Nodes != LeaderOnly {
		return fmt.Errorf("nodes is %q: use %s or %s", c.Nodes, AllNodes, LeaderOnly)
	}
	return nil
}

const (
	// syncInterval is how often written lines are synced to disk. A machine crash loses none: the checkpoint, and so every
	// snapshot, never passes the last sync, and later entries are replayed.
	syncInterval = time.Second
	// minRetryDelay and maxRetryDelay bound the backoff after a failed write.
	minRetryDelay = 50 * time.Millisecond
	maxRetryDelay = 5 * time.Second
	// flushTimeout is how long a snapshot waits for lines that cannot be written.
	flushTimeout = 10 * time.Second
	// stalledFlushTimeout replaces it until the output recovers. A small store needs a snapshot every few seconds.
	stalledFlushTimeout = 250 * time.Millisecond
	// closeTimeout is how long Close waits for a write in progress after its context is done.
	closeTimeout = time.Second
)

// Log is one node's audit log. RecordAppliedEntry, RecordLeaderChange and RecordSnapshotRestore must be called from the
// apply goroutine; the other methods are safe for concurrent use.
type Log struct {
	config     Config
	queue      *queue
	sink       sink
	checkpoint checkpoint // position written so far; the writer goroutine owns the fields from here to gapLine
	stored     uint64     // the index of the checkpoint on disk
	dirty      bool       // lines were written since

	at            EntryTime    // of the last line
	unsyncedIndex uint64       // the last index written when a sync failed; 0 = none failed
	gapLine       bytes.Buffer // unwritten part of the line that reports the failed sync
	requests      chan writerRequest
	cancel        context.CancelFunc
	done          chan struct{}

	leading bool        // this node is the current leader; owned by the apply goroutine
	stalled atomic.Bool // Flush has timed out, and nothing was flushed since
	metrics metrics
}

// Open opens the output, recovers its position and starts the writer. The caller must call Close.
func Open(c Config) (*Log, error) {
	if c.QueueLines <= 0 {
		c.QueueLines = DefaultQueueLines
	}
	if c.Logger == nil {
		c.Logger = slog.Default()
	}
	t := &Log{config: c, requests: make(chan writerRequest), done: make(chan struct{})}
	var err error
	if t.checkpoint, err = readCheckpoint(c.CheckpointFile); err != nil {
		c.Logger.Error(
			"the audit log's checkpoint is corrupt; lines may be repeated, with the same index and position", "file",
			c.CheckpointFile,
			"error", err,
		)
	}
	if t.sink, err = openSink(c, &t.checkpoint); err != nil {
		return nil, err
	}
	t.queue = newQueue(c.QueueLines, t.checkpoint.position(), &t.metrics)
	if err := t.flush(); err != nil {
		t.sink.close()
		return nil, err
	}
	ctx, cancel := context.WithCancel(context.Background())
	t.cancel = cancel
	go t.run(ctx)
	return t, nil
}

// RecordLeaderChange is called on each leader change. self is true if this node is the new leader.
func (l *Log) RecordLeaderChange(isLeader bool) { l.leading = isLeader }

// RecordAppliedEntry queues the events of an applied entry and takes ownership of them. It never blocks.
func (l *Log) RecordAppliedEntry(index uint64, at EntryTime, events []fsm.Event) {
	if l.config.Nodes == LeaderOnly && !l.leading {
		events = nil
	}
	if beginsGap := l.queue.addEntry(index, at, events); beginsGap {
		l.config.Logger.Error("dropping audit lines, because the output is blocked, failing or too slow",
			"file", l.config.File, "from_index", index)
	}
}

// RecordSnapshotRestore records that a snapshot has replaced all entries up to index.
func (l *Log) RecordSnapshotRestore(index uint64, at EntryTime) {
	if from, skipped := l.queue.recordEntriesSkippedBySnapshot(index, at); skipped {
		l.config.Logger.Warn("the audit log has a gap, because a snapshot replaced the entries whose lines it lacks",
			"file", l.config.File, "from_index", from, "to_index", index)
	}
}

// Flush waits until the lines up to index are synced and checkpointed. It gives up after 10 seconds, because an
// unwritable audit log must not block log compaction. The lines then stay in memory; if the node restarts before
// writing them, a "gap" line reports the loss. Further calls give up sooner, until the output recovers. So does a call
// while Config.CheckSpace fails, because the log then has little space to grow.
func (l *Log) Flush(index uint64) error {
	timeout := flushTimeout
	if l.stalled.Load() || l.config.checkSpace() != nil {
		timeout = stalledFlushTimeout
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	err := l.sendWriterRequest(ctx, writerRequest{kind: requestFlush, index: index})
	l.stalled.Store(errors.Is(err, context.DeadlineExceeded))
	return err
}

// WaitWritten waits until the lines of all entries queued before the call can be read.
func (l *Log) WaitWritten(ctx context.Context) error {
	return l.sendWriterRequest(ctx, writerRequest{kind: requestWrite})
}

// Reopen closes the file and opens it again by name, for log rotation. It has no effect on standard output.
func (l *Log) Reopen(ctx context.Context) error {
	return l.sendWriterRequest(ctx, writerRequest{kind: requestReopen})
}

// Close writes the queued lines until ctx is done and closes the file. It does not wait for Config.CheckSpace to
// succeed. No entry may be added afterwards.
func (l *Log) Close(ctx context.Context) error {
	if noSpace := l.config.checkSpace(); noSpace != nil {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, closeTimeout, noSpace)
		defer cancel()
	}
	err := l.sendWriterRequest(ctx, writerRequest{kind: requestFlush})
	l.cancel()
	select {
	case <-l.done:
	case <-time.After(closeTimeout):
		return errors.New("close the audit log: a write is blocked")
	}
	l.sink.close()
	if err != nil {
		return fmt.Errorf("write the rest of the audit log: %w", err)
	}
	return nil
}

func (c Config) checkSpace() error {
	if c.CheckSpace == nil {
		return nil
	}
	return c.CheckSpace()
}

// stdout returns standard output, or a test's replacement.
func (c Config) stdout() io.Writer {
	if c.Output != nil {
		return c.Output
	}
	return os.Stdout
}
