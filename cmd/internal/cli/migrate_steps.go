package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/hydrastore/hydrastore/session"
)

const (
	// reopenTimeout is how long a failed migration tries to reopen the old cluster.
	reopenTimeout = 10 * time.Second
	// finishTimeout is how long a committed migration tries to open the new cluster.
	finishTimeout    = time.Minute
	finishRetryDelay = 250 * time.Millisecond
	// maxRestoreAttempts bounds the retries when another restore preempts this one. The server may start a restore late on
	// behalf of a killed command.
	maxRestoreAttempts = 3
)

// migration copies all data from one cluster to another:
//
//  1. check: the new cluster validates a backup. Nothing changes.
//  2. close: the old cluster stops serving and becomes immutable.
//  3. load: the new cluster restores a backup of the old one, but does not serve yet.
//  4. leave: the old cluster records that the new one has the sessions. This commits the migration.
//  5. finish: the new cluster starts serving.
//
// If a run stops before step 4, the old cluster can be reopened, and step 4 is then rejected. After step 4 it cannot be
// reopened, and the next run starts at step 3. The two clusters therefore never serve at the same time.
type migration struct {
	from, to *migrationEndpoint
	replace  bool
	logf     func(format string, args ...any)

	target      string // ID of the new cluster
	loadStarted bool   // the new cluster may hold partial data
	restored    session.RestoreResult
}

// migrationError is the cause of a failed migration and the state that it leaves behind.
type migrationError struct {
	cause  error
	advice string // current state and next step, for the operator
}

func (f *migrationError) Error() string { return "migrate: " + errorMessage(f.cause) + "\n" + f.advice }
func (f *migrationError) Unwrap() error { return f.cause }

func (m *migration) run(ctx context.Context) error {
	now, err := m.checkPreconditions(ctx)
	if err != nil {
		return &migrationError{err, "Nothing was changed."}
	}
	m.logf("closing the old cluster. If this command is killed, run it again, or abort the migration: %s",
		formatReopenClusterCommand(m.from, ""))
	closed, err := m.from.Migrate(ctx, session.MigrationStep{Kind: session.MigrationClose})
	if err == nil {
		err = m.copyDataToTargetCluster(ctx)
	}
	if session.CodeOf(err) == session.CodeExists && now.Phase == session.PhaseMigrated {
		return nil // an earlier run completed but was killed before it exited
	}
	if err == nil {
		_, err = m.from.Migrate(ctx,
			session.MigrationStep{Kind: session.MigrationLeave, Number: closed.Number, Target: m.target})
	}
	if err != nil {
		if committed, failure := m.abortAndReopenSource(ctx, closed.Number, err); !committed {
			return failure
		}
	}
	return m.openTargetClusterToClients(ctx)
}

// checkPreconditions checks the preconditions of the migration without changing anything.
func (m *migration) checkPreconditions(ctx context.Context) (status session.MigrationStatus, err error) {
	source, err := m.from.status(ctx)
	if err != nil {
		return status, err
	}
	target, err := m.to.status(ctx)
	if err != nil {
		return status, err
	}
	m.target = target.ClusterID
	if source.ClusterID == m.target {
		return status, usageErrorf("migrate: --from and --to are servers of the same cluster")
	}
	if status, err = m.from.MigrationStatus(ctx); err != nil {
		return status, err
	}
	switch {
	case status.Phase == session.PhaseMigrated && status.Target != m.target:
		return status, fmt.Errorf("the old cluster was migrated to cluster %s, but --to is cluster %s",
			status.Target, m.target)
	case status.Phase == session.PhaseRestoring:
		return status, errors.New("a migration or restore into the old cluster is in progress")
	case status.Phase == session.PhaseOpen:
		if err = checkBudget(source, target); err == nil {
			_, err = m.restore(ctx, session.MigrationCheck)
		}
	}
	return status, err
}

// checkBudget rejects a new cluster with a smaller budget that the data exceeds. It would evict sessions, and a
// rollback would then copy that loss to the old one.
func checkBudget(source, target session.ClusterStatus) error {
	budget := target.MemoryBudgetBytes
	if budget == 0 || budget >= source.MemoryBytes || budget >= source.MemoryBudgetBytes {
		return nil
	}
	return session.Errorf(session.CodeOutOfMemory, "the data takes %s, but the new cluster's memory budget is %s; "+
		"give its nodes more memory (limits.memory), or a larger disk or store",
		humanize.IBytes(uint64(source.MemoryBytes)), humanize.IBytes(uint64(budget)))
}

func (m *migration) copyDataToTargetCluster(ctx context.Context) (err error) {
	watching, stop := context.WithCancel(ctx)
	var watch sync.WaitGroup
	watch.Go(func() { m.reportProgress(watching) })
	defer watch.Wait()
	defer stop()
	m.loadStarted = true
	for range maxRestoreAttempts {
		m.restored, err = m.restore(ctx, session.MigrationRestore)
		if !isConcurrentRestoreError(err) {
			break
		}
	}
	return err
}

// isConcurrentRestoreError reports whether another restore started before this one.
func isConcurrentRestoreError(err error) bool {
	var coded *session.Error
	return errors.As(err, &coded) && coded.Code == session.CodeConflict && coded.Field == "history"
}

// restore streams a backup of the old cluster to the new one.
func (m *migration) restore(ctx context.Context, mode session.MigrationMode) (session.RestoreResult, error) {
	file, err := m.from.Backup(ctx)
	if err != nil {
		return session.RestoreResult{}, err
	}
	defer file.Close()
	from := &errRecordingReader{Reader: file}
	options := session.RestoreOptions{Sessions: session.KeepSessions, Migration: mode, Replace: m.replace}
	restored, err := m.to.Restore(ctx, from, options)
	if from.err != nil {
		err = fmt.Errorf("read the old cluster: %w", from.err)
	}
	return restored, err
}

// errRecordingReader records the read error of a reader that is handed to other code.
type errRecordingReader struct {
	io.Reader
	err error
}

func (f *errRecordingReader) Read(p []byte) (int, error) {
	n, err := f.Reader.Read(p)
	if err != nil && !errors.Is(err, io.EOF) {
		f.err = err
	}
	return n, err
}

// reportProgress periodically prints how many sessions have arrived.
func (m *migration) reportProgress(ctx context.Context) {
	for {
		select {
		case <-time.After(progressInterval):
		case <-ctx.Done():
			return
		}
		if now, err := m.to.MigrationStatus(ctx); err == nil && now.Phase == session.PhaseRestoring {
			m.logf("%s and %s are in the new cluster", pluralize(now.Users, "account"), pluralize(now.Sessions, "session"))
		}
	}
}

// abortAndReopenSource lets the old cluster serve again after a failed migration. If the migration turns out to be
// committed already, it returns committed=true instead.
func (m *migration) abortAndReopenSource(
	ctx context.Context, migrationNumber uint64, cause error,
) (committed bool, err error) {
	if ctx.Err() != nil {
		cause = errors.New("interrupted")
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), reopenTimeout)
	defer cancel()
	_, failed := m.from.Migrate(ctx, session.MigrationStep{Kind: session.MigrationReopen, Number: migrationNumber})
	var coded *session.Error
	text := "The old cluster is serving again."
	switch {
	case failed == nil:
	case errors.As(failed, &coded) && coded.Code == session.CodeConflict && coded.Field == string(session.PhaseMigrated):
		if m.restored.RestoreNumber != 0 {
			return true, nil // the commit succeeded; only its response was lost
		}
		return false, &migrationError{
			cause, "The migration is committed, but neither cluster is serving yet. Run this command again.",
		}
	case coded != nil && coded.Code == session.CodeConflict:
		text = "Another migration has closed the old cluster in the meantime, so it stays closed."
	default:
		text = fmt.Sprintf("The old cluster may still be closed (%v). Run this command again, or abort the migration: %s",
			failed, formatReopenClusterCommand(m.from, ""))
	}
	if m.loadStarted {
		now, failed := m.to.MigrationStatus(ctx)
		if failed != nil || now.Phase == session.PhaseRestoring {
			text += "\nThe new cluster is incomplete and not serving. Run this command again, or reset it to empty: " +
				formatReopenClusterCommand(m.to, " --force")
		}
	}
	return false, &migrationError{cause, text}
}

func formatReopenClusterCommand(s *migrationEndpoint, forceFlag string) string {
	return "hydrastore cluster open --socket " + s.socket + forceFlag
}

// openTargetClusterToClients makes the new cluster start serving. The migration is already committed, so it retries
// transient errors.
func (m *migration) openTargetClusterToClients(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, finishTimeout)
	defer cancel()
	for {
		_, err := m.to.Migrate(ctx, session.MigrationStep{
			Kind: session.MigrationFinish, Number: m.restored.RestoreNumber, Origin: m.restored.Origin,
			Users: m.restored.Users, Sessions: m.restored.Sessions,
		})
		switch session.CodeOf(err) {
		case "", session.CodeExists:
			return nil
		case session.CodeNoQuorum, session.CodeUnavailable, session.CodeOverloaded, session.CodeOutcomeUnknown:
			select {
			case <-time.After(finishRetryDelay):
				continue
			case <-ctx.Done():
			}
		}
		return &migrationError{err, "The new cluster has all data but is not serving yet. Run this command again."}
	}
}
