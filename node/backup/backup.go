package backup

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/backup"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/encryption"
	"github.com/hydrastore/hydrastore/internal/spool"
	"github.com/hydrastore/hydrastore/session"
)

// maxBackups bounds concurrent backups. Each one pins the old copies of the sessions modified since it started.
const maxBackups = 2

// maxClockLead is how far a backup's clock may be ahead of this cluster's. A restore waits up to that long.
const maxClockLead = 10 * time.Second

// backupRetryAfter is the RetryAfter of a request that exceeds maxBackups.
const backupRetryAfter = 10 * time.Second

// Backup takes a snapshot of everything acknowledged before the call, without stopping the cluster. The caller writes
// it with WriteBackup and must call Release. It is for admins and operators. CodeOverloaded: this node is already
// writing two backups.
func (m *Manager) Backup(ctx context.Context, c contract.Call) (contract.Backup, error) {
	ctx, cancel := m.core.WithTimeout(ctx)
	defer cancel()
	by, err := m.config.Authorize(ctx, c)
	if err != nil {
		return nil, err
	}
	if m.fsm.MigrationPhase() == fsm.PhaseRestoring {
		return nil, m.core.CheckNotMigrating()
	}
	if err := m.core.FlushTouches(ctx); err != nil {
		return nil, err
	}
	select {
	case m.backups <- struct{}{}:
	default:
		return nil, &session.Error{
			Code: session.CodeOverloaded, RetryAfter: backupRetryAfter, Message: "too many concurrent backups on this node",
		}
	}
	b := &backupSnapshot{
		cluster: m.log.ID(), keys: m.config.Keys, logger: m.config.Logger, releaseSlot: func() { <-m.backups },
	}
	report := &fsmpb.Command{Kind: &fsmpb.Command_ReportBackup{ReportBackup: &fsmpb.ReportBackup{Caller: by}}}
	if _, _, err := m.core.Submit(ctx, report); err != nil {
		b.releaseSlot()
		return nil, err
	}
	if err := m.log.RunAtBarrier(ctx, func() {
		start := m.config.Monotonic()
		b.state = m.fsm.Snapshot()
		m.config.Pause.Observe((m.config.Monotonic() - start).Seconds())
	}); err != nil {
		b.releaseSlot()
		return nil, contract.AsError("back up", err)
	}
	if err := b.state.Err(); err != nil {
		b.releaseSlot()
		return nil, err
	}
	return b, nil
}

// backupSnapshot implements contract.Backup.
type backupSnapshot struct {
	cluster     string
	state       fsm.Snapshot
	keys        encryption.Keyring
	logger      *slog.Logger
	releaseSlot func()
}

// WriteBackup encodes on another goroutine, so that a canceled snapshot frees its memory even while w blocks.
func (b *backupSnapshot) WriteBackup(w io.Writer) error {
	from, to := io.Pipe()
	var work sync.WaitGroup
	encoded := make(chan struct{})
	work.Go(func() {
		defer close(encoded)
		to.CloseWithError(backup.Write(to, b.cluster, b.state, b.keys))
	})
	work.Go(func() {
		select {
		case <-b.state.Done():
			to.CloseWithError(b.state.Err())
		case <-encoded:
		}
	})
	_, err := io.Copy(w, from)
	from.CloseWithError(err)
	work.Wait()
	if cause := b.state.Err(); err != nil && cause != nil {
		b.logger.Warn("a backup has failed", "error", cause)
	}
	return err
}

func (b *backupSnapshot) Release() {
	b.state.Release()
	b.releaseSlot()
}

// ownerNodeAfterRestore returns the owner of a restored session: its original node if that is a member of this cluster,
// otherwise this node, or "" if all nodes share their sessions.
func (m *Manager) ownerNodeAfterRestore(node string) string {
	if slices.ContainsFunc(m.config.Members(), func(member session.Member) bool { return member.ID == node }) {
		return node
	}
	return m.config.Owner
}

// Restore replaces the cluster's entire state with the backup in file. It is for operators only (Call.Operator). It
// reads and validates the whole file before it changes anything; a bad file or option is CodeInvalid. If it fails after
// that, the error says so and the cluster rejects requests until a restore succeeds. The request timeout applies to
// each step, not to the whole restore.
func (m *Manager) Restore(
	ctx context.Context, c contract.Call, file io.Reader, o session.RestoreOptions,
) (session.RestoreResult, error) {
	requestCtx, cancel := m.core.WithTimeout(ctx)
	defer cancel()
	if _, err := m.requireOperator(requestCtx, c); err != nil {
		return session.RestoreResult{}, err
	}
	history := m.fsm.RestoreGeneration()
	if o.Sessions != session.KeepSessions && o.Sessions != session.DropSessions {
		return session.RestoreResult{}, session.Invalid("sessions",
			"must be %q or %q: a backup can contain sessions that have since been revoked", session.KeepSessions,
			session.DropSessions)
	}
	if !slices.Contains([]session.MigrationMode{"", session.MigrationCheck, session.MigrationRestore}, o.Migration) {
		return session.RestoreResult{}, session.Invalid(
			"migration", "must be %q, %q or absent", session.MigrationCheck, session.MigrationRestore,
		)
	}
	read, err := backup.NewReader(file)
	if err != nil {
		return session.RestoreResult{}, session.Invalid("body", "%v", err)
	}
	spooled, err := m.spoolSnapshot(read)
	if err != nil {
		return session.RestoreResult{}, err
	}
	defer spooled.Close()
	export, err := fsm.NewExport(spooled.Open)
	if err != nil {
		return session.RestoreResult{}, session.Invalid("body", "%v", err)
	}
	from := export.Outline
	if from.MigrationPhase() == fsm.PhaseRestoring {
		return session.RestoreResult{}, session.Invalid("body",
			"the backup was taken during an unfinished migration or restore and is incomplete")
	}
	if level := m.fsm.FormatLevel(); from.FormatLevel() > level { // now, because the restore first drops the state
		return session.RestoreResult{}, fsm.ErrUpgradeIncomplete("the backup", level)
	}
	if o.Migration == session.MigrationRestore && from.MigrationPhase() == fsm.PhaseOpen {
		return session.RestoreResult{}, session.Invalid("body",
			"the backup was taken before its cluster was closed for the migration")
	}
	if o.Sessions == session.KeepSessions {
		if err := m.checkFitsMemory(read.Info.MemoryBytes); err != nil {
			return session.RestoreResult{}, err
		}
	}
	if !o.Extend {
		if err := m.checkNotFromFuture(ctx, from.WallOffset().Time(from.ClockMS())); err != nil {
			return session.RestoreResult{}, err
		}
	}
	r := &backupRestorer{
		manager: m, migration: o.Migration, history: history,
		origin: fsm.RestoreOrigin + rand.Text(), // random ID, so that no other restore can resume this one
	}
	restart := true
	if o.Migration != "" {
		r.origin = migrationSourceID(read.Info.Cluster, from.MigrationStatus())
		restart = o.Replace || isSameMigration(m.fsm.MigrationStatus(), r.origin)
	}
	r.content = backup.NewImporter(export, backup.Options{
		Origin: r.origin, Restart: restart, DropSessions: o.Sessions == session.DropSessions, Extend: o.Extend,
		Owner: m.ownerNodeAfterRestore, WallOffset: m.fsm.WallOffset(),
	})
	r.seals = r.content.SealKeys()
	if err := r.run(ctx); err != nil {
		return session.RestoreResult{}, err
	}
	restored := session.RestoreResult{
		Time: read.Info.Time, Users: r.content.Accounts, Sessions: r.content.Sessions, TimedOut: r.content.TimedOut,
		Regained: r.regained[:min(len(r.regained), session.MaxRegained)], RegainedTotal: len(r.regained),
		ResponseMeta: m.core.ResponseMetaForWrite(m.log.AppliedIndex()),
	}
	if o.Migration == session.MigrationRestore {
		restored.Origin, restored.RestoreNumber = r.origin, history+1
	}
	return restored, nil
}

// spoolSnapshot verifies a backup and keeps its snapshot on disk, because a second state need not fit into memory.
func (m *Manager) spoolSnapshot(read *backup.Reader) (*spool.File, error) {
	spooled, err := spool.New(m.config.SpoolDir, func(w io.Writer) error { return read.CopySnapshot(w, m.config.Keys) })
	switch {
	case errors.Is(err, spool.ErrDisk):
		return nil, session.Errorf(session.CodeUnavailable,
			"%v. A restore needs as much free space in the data directory as the backup's snapshot takes", err)
	case err != nil:
		return nil, session.Invalid("body", "%v", err)
	}
	return spooled, nil
}

// checkFitsMemory rejects a state that a node cannot hold. It only warns of one above the budget: the backup's own
// cluster can have exceeded that, and the sessions that have expired since are not restored.
func (m *Manager) checkFitsMemory(stateBytes int64) error {
	switch node := m.fsm.MinMemoryNode(); {
	case node.Bytes == 0: // no node has reported its memory
	case stateBytes > node.Bytes:
		return session.Invalid("body", "the backup's data takes %s, but a node has only %s of memory; give the nodes "+
			"more (limits.memory)",
			humanize.IBytes(uint64(stateBytes)), humanize.IBytes(uint64(node.Bytes)))
	case stateBytes > node.BudgetBytes():
		m.config.Logger.Warn("the backup exceeds the memory budget, so logins can fail after the restore; "+node.Advice(),
			"backup_bytes", stateBytes, "budget_bytes", node.BudgetBytes())
	}
	return nil
}

// checkNotFromFuture rejects a backup whose age is negative, because only the operator knows which clock was wrong.
func (m *Manager) checkNotFromFuture(ctx context.Context, taken time.Time) error {
	takenMS := m.fsm.WallOffset().ClockMS(taken)
	m.awaitLeaderTime(ctx, takenMS)
	if now := m.log.NowMS(); now != 0 && takenMS > now {
		return session.Invalid("body",
			"the backup was taken at %s, which is in the future by this cluster's clock. Correct this cluster's clocks. "+
				"If those of the backup's cluster were wrong, restore with --extend", taken.Format(time.RFC3339))
	}
	return nil
}

// awaitLeaderTime waits up to maxClockLead for the log's time to reach timeMS.
func (m *Manager) awaitLeaderTime(ctx context.Context, timeMS int64) {
	ctx, cancel := context.WithTimeout(ctx, maxClockLead)
	defer cancel()
	for now := m.log.NowMS(); now != 0 && now < timeMS && timeMS-now <= maxClockLead.Milliseconds(); now = m.log.NowMS() {
		select {
		case <-time.After(restoreRetryDelay):
		case <-ctx.Done():
			return
		}
	}
}
