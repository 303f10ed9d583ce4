package appdb

import (
	"bytes"
	"errors"
	"slices"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/keyspace"
)

// DryRunResult is the result of a transaction that was run without changing the state.
type DryRunResult struct {
	Outcome
	// NeedsLog means that the transaction does more than touch sessions, so this result is invalid and the transaction
	// must go through the log.
	NeedsLog bool
	Touches  []Touch
	// Accesses only order the eviction of anonymous sessions. No reply waits for them, and they may be dropped.
	Accesses []*fsmpb.Touch
	// Rewrite is set if the transaction needs the log only for this change. See DeferRewrite.
	Rewrite *Rewrite
	// NeedsClock means that the transaction needs the log only to advance the replicated clock to its time.
	NeedsClock bool
	Work       keyspace.Work // that apply would do, including the commit
	// Unfinished means that DryRun gave up, and all other fields are invalid. Use DryRunUnlocked.
	Unfinished bool
}

// DryRun runs a transaction at nowMS, or at the replicated clock if that is later, and discards its writes. It gives up
// after a fraction of a millisecond, because the caller holds the state's lock.
func (t *Table) DryRun(a *Application, tx *fsmpb.Transaction, nowMS int64, maxValueBytes uint32) DryRunResult {
	o := t.newOverlay(a, max(nowMS, t.env.ClockMS), maxValueBytes)
	o.maxWork = maxQuickWork
	o.begin(tx)
	out := o.dryRun()
	out.Unfinished = errors.Is(out.Err, ErrTooMuchWork)
	return out
}

// DryRunUnlocked is DryRun for any transaction. The caller holds lock, which is released while commands compute.
//
// A result that does not describe one moment needs the log, and a transaction that needs the log but exceeds its limit
// gets ErrTooMuchWork. A single read is exempt if it scans the database, as KEYS does, or if it exceeds MaxWork.
func (t *Table) DryRunUnlocked(
	a *Application, tx *fsmpb.Transaction, nowMS int64, maxValueBytes uint32, lock ReadLock,
) DryRunResult {
	o := t.newOverlay(a, nowMS, maxValueBytes)
	isRead := !MayWrite(tx) && len(tx.Digest) == 0
	o.maxWork = MaxWorkOf(tx)
	if isRead {
		o.maxWork = maxReadWork
	}
	o.useLock(lock)
	defer o.releaseHold()
	o.begin(tx)
	loadedAtOnce := o.preload(tx)
	out := o.dryRun()
	isAtomic := loadedAtOnce && !o.scanned && !o.lateLoad
	isSingleRead := isRead && len(tx.Operations) == 1 && len(tx.Watches) == 0
	isExempt := isSingleRead && (o.scanned || o.work > MaxWork)
	if !isAtomic && !isExempt {
		out.NeedsLog, out.NeedsClock, out.Rewrite = out.Err == nil, false, nil
	}
	if out.NeedsLog && !out.NeedsClock && out.Work > MaxWorkOf(tx) {
		return DryRunResult{Outcome: Outcome{TransactionResult: contract.TransactionResult{Err: ErrTooMuchWork}}}
	}
	return out
}

// MayWrite reports whether a transaction has an operation that can change the state.
func MayWrite(tx *fsmpb.Transaction) bool {
	return slices.ContainsFunc(tx.Operations, func(op *fsmpb.Operation) bool {
		command := keyspace.Lookup(op.Name)
		return command == nil || command.Flags&keyspace.Write != 0
	})
}

func (o *overlay) dryRun() (out DryRunResult) {
	out.Outcome = o.run()
	out.Work = o.work
	if out.Err != nil {
		return out
	}
	out.NeedsLog = o.needsLog || out.Conflict || len(o.events) > 0
	for _, k := range o.keys {
		switch {
		case k.concernsTombstone(), k.dirty && !o.writeKeepsOwnerAndTTL(k):
			out.NeedsLog = true
		case k.dirty && !k.hasStoredValue():
			if !out.NeedsLog && !o.needsClock {
				out.Rewrite = o.newRewrite(k)
			}
			out.NeedsLog = true
		case k.renewsSession():
			out.Touches = append(out.Touches, o.newTouch(k))
		}
		if o.mustRecordAccess(k) {
			id := k.session.timers.ID
			out.Accesses = append(out.Accesses, &fsmpb.Touch{Id: id[:], UsedMs: o.now, Access: true})
		}
	}
	out.NeedsClock = o.needsClock && !out.NeedsLog
	out.NeedsLog = out.NeedsLog || o.needsClock
	return out
}

// concernsTombstone reports whether a commit would change the key's tombstone, or count a write that it has suppressed.
func (k *txKey) concernsTombstone() bool {
	return k.suppressed != nil || k.readUpdatesTombstone() || (k.endsRequest && k.tombstone != nil)
}

// writeKeepsOwnerAndTTL reports whether a write leaves the owner and TTL of a session as they are. TTLs of a minute or
// more are equal if they differ by less than a second, because libraries derive them from their own clocks.
func (o *overlay) writeKeepsOwnerAndTTL(k *txKey) bool {
	if !k.keepsSession() || k.continues != k.session || o.isWatched(k) {
		return false
	}
	ttlMS := k.session.timer.TTLMS
	if (k.ExpireAt == 0) != (ttlMS == 0) {
		return false
	}
	if !k.renewed || ttlMS == 0 {
		return true
	}
	differenceMS := k.ExpireAt - o.now - ttlMS
	return differenceMS == 0 || (ttlMS >= 60_000 && max(differenceMS, -differenceMS) < 1000)
}

// hasStoredValue reports whether a session key has the value that it had before the transaction.
func (k *txKey) hasStoredValue() bool {
	old := k.session
	if v, isOpaque := k.Value.(*opaqueValue); isOpaque {
		loaded, _ := old.value.(*opaqueValue)
		return v == loaded || bytes.Equal(v.stored, loaded.stored)
	}
	if s, ok := k.Value.(keyspace.String); ok {
		return old.value == keyspace.Value(s)
	}
	return k.Value.Size() == old.value.Size() && slices.Equal(encodeValue(k.Value), encodeValue(old.value))
}

// renewsSession reports whether the transaction restarts the timer of a session key.
func (k *txKey) renewsSession() bool {
	writeRenews := k.dirty && (k.ExpireAt == 0 || k.renewed)
	return writeRenews || k.readRenewsSession()
}

// IsLogout reports whether the only values that tx would store replace users' sessions with anonymous ones that are no
// larger. Libraries such as Passport save such a value before they delete the key.
func (t *Table) IsLogout(a *Application, tx *fsmpb.Transaction, maxValueBytes uint32) (logout bool) {
	o := t.newOverlay(a, t.env.ClockMS, maxValueBytes)
	o.maxWork = MaxPipelineWork // the caller holds the state's lock
	o.begin(tx)
	if o.run().Err != nil {
		return false
	}
	for _, k := range o.keys {
		if !k.dirty || k.Value == nil {
			continue
		}
		dropsUser := k.session != nil && k.session.owner != "" && k.owner == ""
		if !dropsUser || k.Value.Size() > k.session.value.Size() {
			return false
		}
		logout = true
	}
	return logout
}
