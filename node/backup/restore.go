package backup

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/backup"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

const (
	// restoreTimeout is how long a restore waits for a quorum, and a migration for nodes to derive the seal keys.
	restoreTimeout    = 5 * time.Minute
	restoreRetryDelay = 100 * time.Millisecond
	// sealKeysGrace is how long a restore waits for nodes to derive the seal keys. Each has done so within a request
	// timeout before the restore, so a node that takes longer has failed since.
	sealKeysGrace = 10 * time.Second
	// restorePrefetch is how many commands are prepared while another one is in flight.
	restorePrefetch = 2
)

// backupRestorer loads a backup into the cluster:
//
//  1. It enters the restoring phase. The state machine drops its state and the cluster rejects requests.
//  2. It sends policies, users and sessions through the log, in entries of bounded size.
//  3. It leaves the phase, and the cluster serves again under a new history ID. A migration does this separately.
//
// If a restore fails between 1 and 3, the cluster keeps rejecting requests. The next restore starts over.
type backupRestorer struct {
	manager   *Manager
	content   *backup.Importer
	seals     []fsm.SealKey
	migration session.MigrationMode
	origin    string
	// history is the cluster's restore counter at the time of the request. If another restore starts or finishes
	// meanwhile, this one is rejected so that it cannot undo later writes.
	history uint64

	regained []session.RegainedAccess // set by run
}

// run continues without its caller once the state is dropped, because the cluster would stay closed. The target of a
// migration stays closed either way.
func (r *backupRestorer) run(caller context.Context) error {
	ctx := caller
	if r.migration == "" {
		ctx = r.manager.closed
		r.regained = r.content.RegainedAccess(r.manager.fsm)
	}
	into, err := r.begin(ctx, caller.Err)
	if err != nil || r.migration == session.MigrationCheck {
		return err
	}
	r.manager.config.Logger.Info("restoring a backup; the cluster rejects requests until it is done")
	for _, a := range r.regained { // warn now: a retry would lack the old accounts to compare with
		r.manager.config.Logger.Warn("an account regains access by the restore",
			"user", a.User, "reasons", a.Reasons, "session_id", a.SessionID)
	}
	if err = r.sendRecords(ctx, into); err == nil {
		err = r.finish(ctx)
	}
	if err != nil {
		err = r.abortedError(err)
		if caller.Err() != nil {
			r.manager.config.Logger.Error("a restore has failed after its client disconnected", "error", err)
		}
		return err
	}
	if r.migration == "" {
		r.manager.config.Logger.Info("backup restored; the cluster serves again")
	}
	return nil
}

// abortedError describes the state that a failed restore leaves behind.
func (r *backupRestorer) abortedError(err error) error {
	if session.CodeOf(err) == session.CodeConflict && !r.inProgress() {
		return session.Errorf(session.CodeConflict, "restore aborted: another migration or restore has begun since, the "+
			"cluster was reopened, or the backend lost restored data")
	}
	cause := &session.Error{Code: session.CodeUnavailable, Message: err.Error()}
	errors.As(err, &cause)
	return &session.Error{
		Code: cause.Code, Field: cause.Field, Err: cause.Err,
		Message: "the restore failed, and the cluster rejects requests until one succeeds. Repeat it. Cause: " +
			cause.Message,
	}
}

// begin checks that all nodes can open the backup's sealed values, then enters the restoring phase and returns its
// state. An error of callerErr ends it, unless the cluster may already have dropped its state.
func (r *backupRestorer) begin(ctx context.Context, callerErr func() error) (fsm.MigrationStatus, error) {
	m := r.manager
	mayHaveBegun := false
	err := r.retry(ctx, func(ctx context.Context) error {
		if !mayHaveBegun {
			if err := callerErr(); err != nil {
				return err
			}
			if err := m.config.Sealing.CheckKeysOnNodes(ctx, r.seals); err != nil {
				return err
			}
		}
		if _, err := m.core.AwaitReadAllowingMigration(ctx, contract.Call{}); err != nil {
			return err
		}
		begin := r.content.BeginImportCommand(r.history)
		switch {
		case r.migration == session.MigrationCheck:
			return m.fsm.CheckImport(begin.GetBeginImport())
		case r.inProgress(): // an earlier attempt succeeded but its response was lost
			return nil
		case !mayHaveBegun && callerErr() != nil:
			return callerErr()
		}
		_, _, err := m.submitAndApply(ctx, begin)
		mayHaveBegun = mayHaveBegun || session.CodeOf(err) == session.CodeOutcomeUnknown
		return err
	})
	into := m.fsm.MigrationStatus()
	into.RestoreNumber = r.history + 1 // if another restore has begun since, the state machine rejects this one's commands
	return into, contract.AsError("begin the restore", err)
}

// inProgress reports whether the cluster is in the restoring phase of this restore.
func (r *backupRestorer) inProgress() bool {
	now := r.manager.fsm.MigrationStatus()
	return now.Phase == fsm.PhaseRestoring && now.Origin == r.origin && now.RestoreNumber == r.history+1
}

// sendRecords submits the commands one at a time, because sessions must arrive in order, and prepares the next ones
// meanwhile. Records that already exist are skipped.
func (r *backupRestorer) sendRecords(ctx context.Context, into fsm.MigrationStatus) error {
	producerCtx, stop := context.WithCancel(ctx)
	commands, produced := make(chan *fsmpb.Command, restorePrefetch), make(chan error, 1)
	go func() {
		defer close(commands)
		// Fill commands to only 2/3 of the limit, so that those with many small records still fit in one log entry.
		produced <- r.content.Import(into, r.manager.config.CommandBytes/3*2, func(c *fsmpb.Command) error {
			select {
			case commands <- c:
				return nil
			case <-producerCtx.Done():
				return producerCtx.Err()
			}
		})
	}()
	var err error
	for c := range commands {
		if err != nil {
			continue
		}
		if err = r.submitCommandWithRetry(ctx, c); err != nil {
			stop()
		}
	}
	stop()
	return cmp.Or(err, <-produced)
}

// finish waits until every member can open the sealed values, then reopens the cluster.
func (r *backupRestorer) finish(ctx context.Context) error {
	if r.migration != "" { // its finish step does the rest
		return r.manager.awaitSealKeysOnAllNodes(ctx, restoreTimeout)
	}
	if r.manager.awaitSealKeysOnAllNodes(ctx, sealKeysGrace) != nil && ctx.Err() == nil {
		r.manager.config.Logger.Warn("a node has not derived the restored seal keys; reopening the cluster without it")
	}
	err := r.submitCommandWithRetry(ctx, r.content.FinishImportCommand())
	if session.CodeOf(err) == session.CodeExists {
		return nil // an earlier attempt succeeded but its response was lost
	}
	return err
}

func (r *backupRestorer) submitCommandWithRetry(ctx context.Context, c *fsmpb.Command) error {
	return r.retry(ctx, func(ctx context.Context) error {
		_, _, err := r.manager.submitAndApply(ctx, c)
		return err
	})
}

// retry repeats try after transient errors, for up to restoreTimeout.
func (r *backupRestorer) retry(ctx context.Context, try func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, restoreTimeout)
	defer cancel()
	for {
		limited, cancel := r.manager.core.WithTimeout(ctx)
		err := try(limited)
		cancel()
		switch session.CodeOf(err) {
		case session.CodeNoQuorum, session.CodeOverloaded, session.CodeUnavailable, session.CodeOutcomeUnknown:
		default:
			return err
		}
		select {
		case <-time.After(restoreRetryDelay):
		case <-ctx.Done():
			return err
		}
	}
}
