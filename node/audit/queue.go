package audit

import (
	"sync"

	"github.com/hydrastore/hydrastore/fsm"
)

// queueItem is a queued unit of output: the events of a log entry, or a notice of missing lines (a gap).
type queueItem struct {
	index  uint64
	at     EntryTime
	events []fsm.Event
	skip   int // the number of leading events already written
	gap    *entryGap
}

// entryGap is a range of entries whose lines are missing.
type entryGap struct {
	from, to uint64
	lines    uint64 // how many are missing; 0 = not known
	reason   string
}

const (
	gapSnapshot = "snapshot"   // the node received a snapshot instead of the entries
	gapFull     = "queue_full" // lines came faster than they could be written
	gapDisk     = "disk"       // a sync failed, so it is unknown which lines are on disk
)

// logPosition marks how far the audit log has been written: through the entry at index if whole is set, otherwise
// through that entry's event number position.
type logPosition struct {
	index    uint64
	position int
	whole    bool
}

// queue holds the items waiting to be written. When it is full, further lines are dropped and counted in a single
// entryGap, until the writer empties the queue.
type queue struct {
	maxLines int
	written  logPosition // position already written at startup; entries up to it are skipped
	metrics  *metrics

	mu      sync.Mutex
	items   []queueItem
	lines   int
	openGap *queueItem // counts dropped lines; while it is set, all new entries are dropped too
	seen    uint64     // the last entry, with or without lines
	wake    chan struct{}
}

func newQueue(limit int, written logPosition, f *metrics) *queue {
	q := &queue{maxLines: limit, written: written, metrics: f, seen: written.index, wake: make(chan struct{}, 1)}
	if !written.whole {
		q.seen-- // the rest of that entry is still to be written
	}
	return q
}

// addEntry adds an entry. Most have no events and cost only a lock. It reports whether the entry is the
// first of a gap.
func (q *queue) addEntry(index uint64, at EntryTime, events []fsm.Event) (beginsGap bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.seen = max(q.seen, index)
	it := queueItem{index: index, at: at, events: events}
	switch w := q.written; {
	case index < w.index, index == w.index && w.whole:
		return false
	case index == w.index:
		it.skip = w.position + 1
	}
	lines := len(events) - it.skip
	if lines <= 0 {
		return false
	}
	switch {
	case q.openGap != nil:
		q.openGap.gap.to, q.openGap.at = index, at
		q.openGap.gap.lines += uint64(lines)
		q.metrics.lost.Add(uint64(lines))
		return false
	case q.lines > 0 && q.lines+lines > q.maxLines:
		q.openGap = &queueItem{
			index: index,
			at:    at,
			gap:   &entryGap{from: index, to: index, lines: uint64(lines), reason: gapFull},
		}
		q.metrics.lost.Add(uint64(lines))
	default:
		q.items = append(q.items, it)
		q.lines += lines
	}
	q.wakeLocked()
	return q.openGap != nil
}

// recordEntriesSkippedBySnapshot queues a notice of missing lines if a restored snapshot skips entries that the queue
// has not seen. It returns the first of them.
func (q *queue) recordEntriesSkippedBySnapshot(index uint64, at EntryTime) (from uint64, skipped bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if index <= q.seen {
		return 0, false
	}
	from = q.seen + 1
	q.seen = index
	if q.openGap != nil { // one gap for both
		q.openGap.gap.to = index
		q.openGap.gap.lines = 0
		q.openGap.gap.reason = gapSnapshot
		q.openGap.at = at
		return from, true
	}
	q.items = append(q.items,
		queueItem{index: index, at: at, gap: &entryGap{from: from, to: index, reason: gapSnapshot}})
	q.lines++
	q.wakeLocked()
	return from, true
}

func (q *queue) wakeLocked() {
	select {
	case q.wake <- struct{}{}:
	default:
	}
}

// takeAll empties the queue. seen is the last entry that the items fully cover.
func (q *queue) takeAll() (items []queueItem, seen uint64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	items = q.items
	q.items = nil
	q.lines = 0
	if q.openGap != nil {
		items = append(items, *q.openGap)
		q.openGap = nil
	}
	return items, q.seen
}

// lineCount returns the number of queued lines.
func (q *queue) lineCount() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.lines
}
