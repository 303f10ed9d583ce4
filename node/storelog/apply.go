package storelog

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/session"
)

const (
	// term is the constant term of all entries: there are no leaders.
	term = 1
	// maxMissingRetries is how many times a missing log entry is attributed to a concurrent compaction before it counts as
	// lost.
	maxMissingRetries = 3
)

// errDiverged means that the store lacks entries that this server has applied.
var errDiverged = errors.New("the store has a different history")

// appliedPosition is how far this server has applied the log.
type appliedPosition struct {
	number  uint64         // of the last entry; 0 = none
	id      string         // of the last entry
	entries []appliedEntry // entries that were applied and may still be in the store, oldest first
}

// appliedEntry holds what is needed to delete an entry, and its size.
type appliedEntry struct {
	number      uint64
	id, version string
	bytes       int64
	work        keyspace.Work
	stateGrowth int64 // in bytes; negative if the state has shrunk
}

// removeEntriesUpTo removes and returns the entries up to a number.
func (p *appliedPosition) removeEntriesUpTo(upTo uint64) []appliedEntry {
	n := 0
	for n < len(p.entries) && p.entries[n].number <= upTo {
		n++
	}
	old := p.entries[:n]
	p.entries = slices.Clone(p.entries[n:])
	return old
}

// readHead reads the head. It creates one if the store has none and this server has never applied an entry. It returns
// errLogLost if the store does not hold the log that this server has applied.
func (l *Log) readHead(ctx context.Context) (*logHead, error) {
	for {
		applied := l.applied.Load() // before the read, so that the head is at least as new
		records, now, err := l.store.Get(ctx, headName)
		if err != nil {
			return nil, err
		}
		l.clock.observe(now)
		var h *logHead
		switch r, known := records[0], l.known.Load(); {
		case known != nil && known.version == r.Version:
			return known, nil
		case r.Version != "":
			if h, err = decodeHead(r); err != nil {
				return nil, err
			}
		}
		if err := l.checkSameLog(h, applied); err != nil {
			l.setCatchUpError(err)
			return nil, err
		}
		if h != nil {
			return h, nil
		}
		first := &logHead{Format: headFormat, Origin: newID(), History: newID(), Key: l.self.Key}
		if err := l.putHead(ctx, first, ""); err != nil && !errors.Is(err, ErrChanged) { // another server may be faster
			return nil, err
		}
	}
}

// catchUp applies the entries up to a head that this server has read or written.
func (l *Log) catchUp(ctx context.Context, h *logHead) error {
	if h == l.known.Load() && h.Number == l.applied.Load() && l.catchUpErr.Load() == nil {
		return nil
	}
	l.applying.Lock()
	defer l.applying.Unlock()
	err := l.catchUpLocked(ctx, h)
	if ctx.Err() == nil {
		l.setCatchUpError(err)
	}
	return err
}

// setCatchUpError records why this server cannot catch up, and logs each new reason once.
func (l *Log) setCatchUpError(err error) {
	before := l.catchUpErr.Load()
	if err == nil {
		l.catchUpErr.Store(nil)
		return
	}
	l.catchUpErr.Store(&err)
	if before == nil || (*before).Error() != err.Error() {
		l.logger.Warn("this server cannot read the log and rejects requests while it retries; check the store",
			slog.Any("error", err))
	}
}

func (l *Log) catchUpLocked(ctx context.Context, h *logHead) (err error) {
	known := l.known.Load()
	if known != nil && h.version == known.version && h.Number == l.position.number {
		return nil
	}
	// Head records can arrive here out of order. If h may not be newer than the known one, reread it from the store: a
	// fresh read is at least as new as the applied state.
	latest := known != nil && (h.Change <= known.Change || h.History != known.History)
	if latest {
		if h, err = l.readHead(ctx); err != nil {
			return err
		}
	}
	l.lag.begin()
	defer func() { l.lag.finish(l.ctx, err) }()
	for misses := 0; ; latest = true {
		err := l.applyUpToHead(ctx, h)
		if latest && errors.Is(err, errDiverged) {
			h, err = l.reloadFromSnapshot(ctx, h)
		}
		switch {
		case err == nil:
			l.recordAppliedHead(h)
			return nil
		case errors.Is(err, errMissingRecord):
			misses++
			h, err = l.readHeadAfterMiss(ctx, h, misses)
		case errors.Is(err, errDiverged), errors.Is(err, ErrChanged):
			h, err = l.readHead(ctx)
		}
		if err != nil {
			return err
		}
	}
}

// readHeadAfterMiss returns the head for the next attempt, after a record of broken was missing. misses includes that
// attempt. After too many, it returns their cause instead.
func (l *Log) readHeadAfterMiss(ctx context.Context, broken *logHead, misses int) (*logHead, error) {
	h, err := l.readHead(ctx)
	if err != nil {
		return nil, err
	}
	isCompacted := h.Snapshot.ID != broken.Snapshot.ID
	if isCompacted {
		l.lag.observeOvertaken()
	}
	switch {
	case misses <= maxMissingRetries:
		return h, nil
	case isCompacted:
		return nil, errOvertaken()
	}
	l.reportGap(ctx, broken)
	return nil, errGap(l.position.number)
}

func errOvertaken() error {
	return &session.Error{
		Code: session.CodeUnavailable, RetryAfter: time.Second,
		Message: "the other servers compact the log before this server has read it; check its link to the store and its " +
			"processors, or reduce the writes",
	}
}

// recordAppliedHead records a head that is fully applied.
func (l *Log) recordAppliedHead(h *logHead) {
	known := l.known.Load()
	l.known.Store(h)
	if known != nil && known.KeyChange != 0 && h.KeyChange == 0 && h.Key == l.self.Key {
		l.logger.Info("re-encryption finished", "key", l.config.Keys.ID())
	}
	if known != nil && known.Previous.ID != h.Previous.ID {
		l.shares.Reset()
	}
	if known == nil || known.Snapshot.ID == h.Snapshot.ID {
		return
	}
	var bytes, work, stateGrowth int64
	for _, e := range l.position.entries {
		if e.number > h.Snapshot.Number {
			bytes += e.bytes
			work += int64(e.work)
			stateGrowth += e.stateGrowth
		}
	}
	l.snapshots.bytes.Store(bytes)
	l.snapshots.work.Store(work)
	l.snapshots.stateGrowth.Store(stateGrowth)
	if !l.snapshots.writing.Load() { // a snapshot in progress needs the entry ids, to delete those entries
		l.position.removeEntriesUpTo(h.Previous.Number)
	}
}

// applyUpToHead brings the state up to h. It returns errDiverged if h does not continue the applied log.
func (l *Log) applyUpToHead(ctx context.Context, h *logHead) error {
	if h.Number < l.position.number {
		return errDiverged
	}
	l.origin.Store(&h.Origin)
	if l.position.number >= h.Snapshot.Number || l.position.number >= max(1, h.Previous.Number) {
		err := l.applyEntriesUpToHead(ctx, h)
		if !errors.Is(err, errMissingRecord) || l.position.number >= h.Snapshot.Number {
			return err
		}
	}
	var err error
	l.lag.loadSnapshot(ctx, func() { err = l.loadNewestCompleteSnapshot(ctx, h) })
	if err != nil {
		return err
	}
	return l.applyEntriesUpToHead(ctx, h)
}

// loadNewestCompleteSnapshot loads the newest snapshot or, if that lacks a part, the previous one. It never replaces
// the state with an older one.
func (l *Log) loadNewestCompleteSnapshot(ctx context.Context, h *logHead) error {
	err := l.loadSnapshot(ctx, h.Snapshot)
	switch {
	case !errors.Is(err, errMissingRecord) || h.Previous.ID == h.Snapshot.ID:
		return err
	case l.position.number >= h.Previous.Number:
		return nil
	}
	return l.loadSnapshot(ctx, h.Previous)
}

// applyEntriesUpToHead applies the entries after the applied position. It returns errDiverged if h does not continue
// the applied log.
func (l *Log) applyEntriesUpToHead(ctx context.Context, h *logHead) error {
	if id, known := h.entryIDAt(l.position.number); known && id != l.position.id {
		return errDiverged
	}
	var ids []string
	if h.Number > l.position.number {
		var err error
		if ids, err = l.entryIDsFromPosition(ctx, h); err != nil {
			return err
		}
		if l.position.number > 0 {
			if ids[0] != l.position.id {
				return errDiverged
			}
			ids = ids[1:]
		}
	}
	l.history.Store(&h.History)
	return l.applyEntries(ctx, ids)
}

// entryIDsFromPosition returns the ids of the last applied entry, if there is one, and of the later ones up to h.
func (l *Log) entryIDsFromPosition(ctx context.Context, h *logHead) (ids []string, err error) {
	var backlogBytes int
	if h.Number-l.position.number >= recentIDs { // then it reads entries
		backlogBytes = l.bytesToRead(splitIDs(h.Recent))
	}
	l.lag.read(ctx, backlogBytes, func() { ids, err = l.entryIDsFrom(ctx, h, max(1, l.position.number)) })
	return ids, err
}

// reloadFromSnapshot discards the applied state, part of which the store has lost, and reloads from the store's
// snapshot. Log positions that clients received before the loss become invalid on all servers. It returns the head that
// replaces h, also with an error. If the store's log has a gap, it keeps the state, which may be the only copy.
func (l *Log) reloadFromSnapshot(ctx context.Context, h *logHead) (*logHead, error) {
	if err := l.readWholeLog(ctx, h); err != nil {
		return h, err
	}
	lostHistory, applied := l.history.Load(), l.position.number
	if h.History == l.ID() {
		next := h.cloneForUpdate()
		next.History = newID()
		if err := l.putHead(ctx, next, h.version); err != nil {
			return h, err
		}
		h = next
	}
	l.history.Store(&h.History)
	if err := l.loadSnapshot(ctx, h.Snapshot); err != nil {
		l.history.Store(lostHistory) // the state is unchanged
		return h, err
	}
	l.logger.Error("the store has lost entries that were acknowledged; this server reloads its state from the store",
		slog.Uint64("applied", applied), slog.Uint64("stored", h.Number))
	l.metrics.losses.Inc()
	select {
	case l.reseed <- struct{}{}:
	default:
	}
	return h, l.applyUpToHead(ctx, h)
}

// putHead replaces the head if it has the expected version and the required records exist.
func (l *Log) putHead(ctx context.Context, h *logHead, expectedVersion string, required ...Record) error {
	if h.Key != l.self.Key {
		h.Key, h.KeyChange = l.self.Key, h.Change
	}
	value, err := h.encode()
	if err != nil {
		return err
	}
	h.version, err = l.store.Put(ctx, headName, value, expectedVersion, Require(required...), IgnoreMemoryLimit)
	return err
}

func (l *Log) applyEntries(ctx context.Context, ids []string) error {
	backlogBytes := l.bytesToRead(ids)
	for len(ids) > 0 {
		group := firstRead(ids)
		var entries []entry
		var err error
		l.lag.read(ctx, backlogBytes, func() { entries, err = l.loadEntries(ctx, group) })
		for i, e := range entries {
			if err := l.lag.apply(ctx, func() error { return l.applyEntry(group[i], e) }); err != nil {
				return err
			}
		}
		if err != nil {
			return err
		}
		ids = ids[len(group):]
	}
	return nil
}

// bytesToRead estimates what loadEntries must read for these ids.
func (l *Log) bytesToRead(ids []string) (total int) {
	for _, id := range ids {
		if _, own := l.waiting.Load(id); !own {
			total += estimateBytes(id)
		}
	}
	return total
}

// loadEntries returns the entries with these ids. This server's pending writes are taken from memory. With an
// error, it returns the entries before the first one that it could not read.
func (l *Log) loadEntries(ctx context.Context, ids []string) ([]entry, error) {
	all := make([]entry, len(ids))
	var missing []string
	var indexes []int
	for i, id := range ids {
		if w, own := l.waiting.Load(id); own {
			all[i] = w.(*pendingWrite).entry
			continue
		}
		missing, indexes = append(missing, id), append(indexes, i)
	}
	if len(missing) == 0 {
		return all, nil
	}
	read, err := l.readEntries(ctx, missing)
	for i, e := range read {
		all[indexes[i]] = e
	}
	if err != nil {
		return all[:indexes[len(read)]], err
	}
	return all, nil
}

// applyEntry applies the next entry and delivers its results to local callers.
func (l *Log) applyEntry(id string, e entry) error {
	if ahead := time.Duration(e.clockMS-l.clock.nowMS()) * time.Millisecond; l.config.MaxAhead > 0 &&
		ahead > l.config.MaxAhead {
		return &session.Error{Code: session.CodeUnavailable, RetryAfter: time.Second, Message: fmt.Sprintf(
			"another server wrote an entry whose time is %v ahead of this server's clock: synchronize the clocks of all "+
				"servers (NTP)",
			ahead.Round(time.Second),
		)}
	}
	began := l.config.Monotonic()
	stateBytes := l.machine.MemoryBytes()
	applied, err := l.machine.Apply(l.position.number+1, term, e.data)
	if err != nil {
		l.config.Fatal(fmt.Errorf("apply the log in the store: %w", err))
		return contract.ErrInternal("apply the log", err)
	}
	l.metrics.applySeconds.Observe((l.config.Monotonic() - began).Seconds())
	l.position.number, l.position.id = applied.Index, id
	record := appliedEntry{
		number: applied.Index, id: id, version: e.version,
		bytes: int64(len(e.data) + len(e.recent)), work: applied.Work, stateGrowth: l.machine.MemoryBytes() - stateBytes,
	}
	l.snapshots.count(record)
	l.position.entries = append(l.position.entries, record)
	l.hooks.Applied(applied)
	l.applied.Store(applied.Index)
	if w, own := l.waiting.Load(id); own {
		w := w.(*pendingWrite)
		w.resolved.Store(true)
		if len(w.commands) > 0 {
			w.commands.Complete(applied.Index, applied.Batches[0].Results)
		}
	}
	return nil
}
