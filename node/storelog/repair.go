package storelog

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// errLogLost means that the store is empty or holds another log than the one that this server has applied.
var errLogLost = errors.New("the store has lost the log")

// needsRepair reports whether an error is caused by the content of the store, so that retrying alone does not help.
func needsRepair(err error) bool {
	return errors.Is(err, errLogLost) || errors.Is(err, errMissingRecord)
}

// errGap returns the error of a server that cannot get past a missing record.
func errGap(applied uint64) error {
	return &session.Error{
		Code: session.CodeUnavailable, RetryAfter: time.Second, Err: errMissingRecord,
		Message: fmt.Sprintf("the store has lost a part of the log, and this server has stopped after entry %d; waiting "+
			"for another server to write a snapshot; if none is ready, run hydrastore cluster repair on the server with the "+
			"highest entry", applied),
	}
}

// checkSameLog returns errLogLost if continuing from h would replace this server's state, or the state that it had
// before a restart, with an empty or unrelated one. h is nil if the store has no head.
func (l *Log) checkSameLog(h *logHead, applied uint64) error {
	lost := &session.Error{Code: session.CodeUnavailable, RetryAfter: time.Second, Err: errLogLost}
	switch {
	case applied > 0 && (h == nil || h.Number == 0 || h.Origin != *l.origin.Load()):
		lost.Message = fmt.Sprintf("the store is empty or holds another log, and this server has the data up to entry %d "+
			"in memory; do not restart it; run hydrastore cluster repair on the server with the highest entry", applied)
	case h == nil && l.hasMarkerFile():
		lost.Message = "the store is empty, although this server has used it before; run hydrastore cluster repair on a " +
			"server that has not been restarted, or delete " + l.config.MarkerFile + " to start with no data"
	default:
		return nil
	}
	return lost
}

func (l *Log) hasMarkerFile() bool {
	_, err := os.Stat(l.config.MarkerFile)
	return err == nil
}

// writeMarkerFile creates Config.MarkerFile once this server has applied an entry.
func (l *Log) writeMarkerFile() {
	if l.marked || l.config.MarkerFile == "" || l.applied.Load() == 0 {
		return
	}
	l.marked = true
	if err := os.WriteFile(l.config.MarkerFile, nil, 0o600); err != nil {
		l.logger.Warn("after a restart this server would accept an empty store", "error", err)
	}
}

// reportGap sets logHead.Gap, unless the snapshot of broken has been replaced meanwhile. It also ends the current
// claim, whose server may be unable to catch up. After a failure the next attempt to catch up calls it again.
func (l *Log) reportGap(ctx context.Context, broken *logHead) {
	priority := newHeadPriority(l.store)
	priority.begin(ctx)
	defer priority.end(l.ctx)
	for {
		h, err := l.readHead(ctx)
		if err != nil || h.Gap || h.Snapshot.ID != broken.Snapshot.ID {
			return
		}
		next := h.cloneForUpdate()
		next.Gap, next.Writing = true, snapshotClaim{}
		if err = l.putHead(ctx, next, h.version); err == nil {
			l.metrics.gaps.Inc()
		}
		if !errors.Is(err, ErrChanged) {
			return
		}
		priority.lost(ctx)
	}
}

// closeGapBeforeStop writes a snapshot if a new server could not read the log. The last server calls it, because it
// holds the only copy of the records that the store may have lost.
func (l *Log) closeGapBeforeStop(ctx context.Context) error {
	for {
		h := l.known.Load()
		err := l.readWholeLog(ctx, h)
		if err == nil {
			return nil
		}
		if !errors.Is(err, errMissingRecord) {
			l.logger.Warn("the last server stops without having verified the log in the store", "error", err)
			return nil
		}
		if !l.snapshots.writing.Swap(true) { // otherwise pollLoop would take over the claim
			return l.closeGap(ctx, h)
		}
		for l.snapshots.writing.Load() { // the snapshot in progress may close the gap
			sleep(ctx, retryMax)
			if ctx.Err() != nil {
				return ctx.Err()
			}
		}
	}
}

// closeGap replaces the unreadable log h with a snapshot. It clears snapshots.writing, which the caller has set.
func (l *Log) closeGap(ctx context.Context, h *logHead) error {
	defer l.snapshots.writing.Store(false)
	l.reportGap(ctx, h)
	err := l.compact(ctx)
	if err == nil && l.known.Load().Snapshot.ID == h.Snapshot.ID {
		return errors.New("no snapshot was published")
	}
	return err
}

// readWholeLog reads the records that a new server needs, and discards them.
func (l *Log) readWholeLog(ctx context.Context, h *logHead) error {
	_, err := io.Copy(io.Discard, &snapshotPartReader{ctx: ctx, store: l.store, ref: h.Snapshot})
	if err != nil || h.Number == h.Snapshot.Number {
		return err
	}
	ids, err := l.entryIDsFrom(ctx, h, h.Snapshot.Number+1)
	for len(ids) > 0 {
		group := firstRead(ids)
		if _, err := l.readEntries(ctx, group); err != nil {
			return err
		}
		ids = ids[len(group):]
	}
	return err
}

// RepairLog replaces a log that this server cannot read with a snapshot of this server's state. Entries that this
// server has not applied are lost, and index tokens become invalid. It returns CodeConflict and changes nothing if the
// log is readable, if this server has no state or, unless force is set, if another server may still be using the log.
func (l *Log) RepairLog(ctx context.Context, force bool) error {
	if _, err := l.checkRepairable(ctx, force); err != nil {
		return err
	}
	ref, _, err := l.writeSnapshot(ctx, l.store, newID())
	if err != nil {
		if ctx.Err() != nil { // it could not delete its parts, and nothing sweeps an unreadable log
			l.deleteSnapshotParts(l.ctx, ref)
		}
		return contract.AsError("repair the log", err)
	}
	version, err := l.checkRepairable(ctx, force) // another server may have repaired the log meanwhile
	if err != nil {
		l.deleteSnapshotParts(l.ctx, ref)
		return err
	}
	err = l.putHead(ctx, &logHead{
		Format: headFormat, Origin: *l.origin.Load(), History: newID(), Key: l.self.Key,
		Number: ref.Number, Snapshot: ref, Previous: ref,
		Recent: strings.Repeat(ref.Entry, int(min(ref.Number, recentIDs))), // only the last id is ever used
	}, version, ref.parts()...)
	if errors.Is(err, ErrChanged) {
		err = session.Errorf(session.CodeConflict, "another server is writing to the store: stop it and repeat the repair")
	}
	if err != nil {
		return contract.AsError("repair the log", err) // the parts are left to the sweep
	}
	l.logger.Warn("an operator has replaced the log in the store with this server's state", "applied", ref.Number)
	if err := l.tryCatchUp(ctx); err != nil {
		return contract.AsError("read the repaired log", err)
	}
	_ = l.sweepOrphanRecords(ctx) // the next sweep retries
	return nil
}

// checkRepairable returns the version of the head, "" if there is none, provided that this server has state and
// cannot read the log. Unless force is set, no other server may be active.
func (l *Log) checkRepairable(ctx context.Context, force bool) (headVersion string, err error) {
	records, _, err := l.store.Get(ctx, headName)
	if err == nil {
		err = l.tryCatchUp(ctx)
	}
	switch {
	case err == nil:
		return "", session.Errorf(session.CodeConflict, "this server can read the log, so it needs no repair")
	case !needsRepair(err):
		return "", contract.AsError("read the log", err)
	case l.applied.Load() == 0:
		return "", session.Errorf(session.CodeConflict,
			"this server has no data: repair the log on another one, or empty the store and restore a backup")
	case force || records[0].Version == "":
		return records[0].Version, nil
	}
	h, err := decodeHead(records[0])
	if err != nil {
		return "", err
	}
	if i := slices.IndexFunc(h.Servers, func(s serverRecord) bool { return l.isOtherActiveServer(h, s) }); i >= 0 {
		return "", session.Errorf(session.CodeConflict, "server %q may still be using the log, and a repair would discard "+
			"its newer data; wait for its snapshot, or use --force if it has stopped or cannot read the log either",
			h.Servers[i].Name)
	}
	return h.version, nil
}

// isOtherActiveServer reports whether s is another server that has a recent heartbeat or is writing a snapshot. A
// server that cannot read the log does neither.
func (l *Log) isOtherActiveServer(h *logHead, s serverRecord) bool {
	if s.ID == l.self.ID {
		return false
	}
	if l.clock.nowMS()-s.SeenMS <= serverExpiry.Milliseconds() {
		return true
	}
	return s.ID == h.Writing.Server && l.isOtherServerWritingSnapshot(h)
}
