package fsm

import (
	"cmp"
	"strings"
	"time"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// MigrationPhase specifies whether a cluster is serving, and if not, why.
type MigrationPhase uint8

const (
	PhaseOpen      MigrationPhase = iota // serving
	PhaseRestoring                       // a backup or another cluster's state is being restored
	PhaseClosed                          // frozen for a migration
	PhaseMigrated                        // another cluster serves its sessions
)

// String returns the name of the phase.
func (p MigrationPhase) String() string {
	switch p {
	case PhaseRestoring:
		return "restoring"
	case PhaseClosed:
		return "closed"
	case PhaseMigrated:
		return "migrated"
	}
	return "open"
}

// MaxOriginBytes bounds the names of a restore's source and of a migration's target.
const MaxOriginBytes = 64

// MigrationStatus is the state of a cluster's migration or restore.
type MigrationStatus struct {
	Phase         MigrationPhase
	RestoreNumber uint64 // identifies the restore in progress; 0 = none
	CloseNumber   uint64 // identifies the latest close
	Origin        string // source of the current or last restore; "" = none
	Target        string // after a migration, the cluster that serves the sessions
	AtMS          int64  // when the cluster stopped serving; 0 while it is serving
	SealOffset    uint32 // offset added to the IDs of the imported seal keys
	// highest ID of an imported seal key, after the offset; higher IDs were added by this cluster's nodes
	SealLast uint32
	Accounts int
	Sessions int // stored, including ended ones that Export.Sessions omits
}

// migrationState is the replicated state of migrations and restores.
type migrationState struct {
	phase      MigrationPhase
	closeID    uint64 // number of CloseCluster commands accepted
	origin     string
	target     string // in PhaseMigrated
	atMS       int64
	sealOffset uint32
	sealLast   uint32 // highest ID of an imported seal key; higher IDs were added by this cluster's nodes
}

// MigrationStatus returns a consistent view of the migration state.
func (m *Machine) MigrationStatus() MigrationStatus {
	return withReadLock(m, (*state).migrationStatus)
}

func (s *state) migrationStatus() MigrationStatus {
	now := MigrationStatus{
		Phase: s.migration.phase, CloseNumber: s.migration.closeID, Origin: s.migration.origin,
		Target: s.migration.target,
		AtMS:   s.migration.atMS, SealOffset: s.migration.sealOffset, SealLast: s.migration.sealLast,
		Accounts: s.users.accounts.Len(), Sessions: s.sessions.n,
	}
	if now.Phase == PhaseRestoring {
		now.RestoreNumber = s.history
	}
	return now
}

// RestoreOrigin is the prefix of Origin when the source is a backup.
const RestoreOrigin = "backup "

// IsRestore reports whether the source of the current or last restore is a backup.
func IsRestore(m MigrationStatus) bool { return strings.HasPrefix(m.Origin, RestoreOrigin) }

// MigrationPhase returns MigrationStatus().Phase without locking.
func (m *Machine) MigrationPhase() MigrationPhase { return m.summary.Load().Migration.Phase }

// isServing reports whether the cluster is serving. Otherwise only migration commands change it, and nothing expires.
func (m *migrationState) isServing() bool { return m.phase == PhaseOpen }

// blocks reports whether a command must be rejected because the cluster is not serving, due to a migration or restore.
func (m *migrationState) blocks(c *fsmpb.Command) bool {
	if m.isServing() {
		return false
	}
	switch k := c.Kind.(type) {
	case *fsmpb.Command_ReportBackup:
		return !k.ReportBackup.GetCaller().GetSystem() // using a session would modify it
	case *fsmpb.Command_BeginImport, *fsmpb.Command_ImportRevisions,
		*fsmpb.Command_ImportUsers, *fsmpb.Command_ImportSessions,
		*fsmpb.Command_ImportKeys, *fsmpb.Command_FinishImport,
		*fsmpb.Command_CloseCluster, *fsmpb.Command_LeaveCluster, *fsmpb.Command_OpenCluster, *fsmpb.Command_SetFormatLevel,
		*fsmpb.Command_NoOp, *fsmpb.Command_ReportMemory,
		*fsmpb.Command_PutSealKey, *fsmpb.Command_HoldSealKeys,
		*fsmpb.Command_QuerySealKeys, *fsmpb.Command_ReplySealKeys, nil:
		return false
	}
	return true
}

// checkBelongsToRunningImport rejects a command that does not belong to the running import. A restarted import counts
// as a new one, because its source may no longer contain the records of the first attempt.
func (s *state) checkBelongsToRunningImport(id uint64, origin string) *session.Error {
	switch {
	case s.migration.phase != PhaseRestoring:
		return errWrongMigrationPhase(s.migration.phase)
	case s.migration.origin != origin:
		return errOtherImportInProgress()
	case s.history != id:
		return errMigrationSuperseded()
	}
	return nil
}

// closeCluster stops the cluster from serving, for a migration, and increments the close number. That number keeps a
// failed migration from reopening a cluster that another migration has closed since. An already migrated cluster keeps
// its number, so that the completed migration can be repeated.
func (s *state) closeCluster(r *fsmpb.Result) *session.Error {
	switch {
	case s.migration.phase == PhaseRestoring:
		return errWrongMigrationPhase(PhaseRestoring)
	case s.migration.phase == PhaseMigrated:
	case s.migration.isServing():
		s.migration.phase, s.migration.atMS = PhaseClosed, s.ClockMS
		s.emitMigrationEvent(EventClusterClosed)
		fallthrough
	default:
		s.migration.closeID++
	}
	r.Payload = &fsmpb.Result_CloseId{CloseId: s.migration.closeID}
	return nil
}

// leaveCluster commits a migration. Before it only this cluster may serve the sessions, and after it only the target.
func (s *state) leaveCluster(c *fsmpb.LeaveCluster) *session.Error {
	if err := check.LenRange("target", c.Target, 1, MaxOriginBytes); err != nil {
		return err
	}
	switch {
	case s.migration.phase == PhaseMigrated && s.migration.target != c.Target:
		return errWrongMigrationPhase(PhaseMigrated)
	case s.migration.phase == PhaseMigrated:
	case s.migration.phase != PhaseClosed || s.migration.closeID != c.CloseId:
		return errClusterReopenedSinceClose()
	default:
		s.migration.phase, s.migration.target = PhaseMigrated, c.Target
		s.emitMigrationEvent(EventClusterMigrated)
	}
	return nil
}

func (s *state) openCluster(c *fsmpb.OpenCluster) *session.Error {
	switch {
	case s.migration.isServing():
		return nil
	case !c.Force && s.migration.phase != PhaseClosed:
		return errWrongMigrationPhase(s.migration.phase)
	case s.migration.phase == PhaseRestoring:
		s.abortRestore()
	case c.CloseId != 0 && c.CloseId != s.migration.closeID:
		return errClusterReopenedSinceClose()
	}
	s.resumeServing()
	s.emitMigrationEvent(EventClusterOpened)
	return nil
}

// abortRestore resets the cluster to its initial state, except for monotonic counters.
func (s *state) abortRestore() {
	limitsBefore, policiesBefore := s.limits, s.policies.stored()
	s.emitMigrationEvent(EventImportDropped)
	s.history++
	s.seals.AbortImport()
	s.migration = migrationState{phase: PhaseRestoring, closeID: s.migration.closeID}
	s.clearForImport()
	s.policies.add(newPolicy(contract.DefaultPolicy(), &s.sessions))
	s.limits = session.ClusterLimits{OnLimit: session.OnLimitReject}
	s.emitImportEvents(policiesBefore, limitsBefore)
}

// resumeServing makes the cluster serve clients again. Sessions that expired in the meantime are removed gradually.
func (s *state) resumeServing() {
	s.migration.phase = PhaseOpen
	s.migration.atMS = 0
	s.migration.target = ""
	s.evictionBudget.backlog = true
}

// finishImport completes a restore. Imported users without sessions are then removed gradually, like expired sessions.
func (s *state) finishImport(c *fsmpb.FinishImport) *session.Error {
	if s.migration.isServing() && c.Origin != "" && s.migration.origin == c.Origin {
		return errAlreadyRestored()
	}
	switch err := s.checkBelongsToRunningImport(c.ImportId, c.Origin); {
	case err != nil:
		return err
	case c.Users != uint64(s.users.accounts.Len()):
		return errImportTargetNotEmpty("users")
	case c.Sessions != uint64(s.sessions.n):
		return errImportTargetNotEmpty("sessions")
	default:
		s.history++
		s.resumeServing()
		s.emitMigrationEvent(EventImportFinished)
		s.removeRestoredRevokedSessions()
	}
	return nil
}

// emitMigrationEvent emits an event for a migration step, with the current user and session counts.
func (s *state) emitMigrationEvent(kind EventKind) {
	if s.events == nil {
		return
	}
	s.events.setSystemActor()
	s.events.add(
		Event{Kind: kind, Origin: s.migration.origin, Users: uint64(s.users.accounts.Len()), Count: uint64(s.sessions.n)},
	)
}

func (m *migrationState) encode() *fsmpb.MigrationState {
	return &fsmpb.MigrationState{
		Phase: uint32(m.phase), CloseId: m.closeID, Origin: m.origin, Target: m.target, SinceMs: m.atMS,
		SealOffset: m.sealOffset, SealLast: m.sealLast,
	}
}

func (s *state) restoreMigration(m *fsmpb.MigrationState) *session.Error {
	if m == nil {
		return session.Invalid("phase", "is missing")
	}
	phase := MigrationPhase(m.Phase)
	s.migration = migrationState{
		phase: phase, closeID: m.CloseId, origin: m.Origin, target: m.Target, atMS: m.SinceMs,
		sealOffset: m.SealOffset, sealLast: m.SealLast,
	}
	wasClosed := phase == PhaseClosed || phase == PhaseMigrated
	return cmp.Or(
		check.Range("phase", m.Phase, 0, uint32(PhaseMigrated)),
		check.Range("since_ms", m.SinceMs, 0, s.ClockMS),
		check.That("since_ms", phase != PhaseOpen || m.SinceMs == 0, "is set, but the cluster is open"),
		check.Range("close_id", m.CloseId, 0, check.MaxCounter),
		check.That("close_id", !wasClosed || m.CloseId > 0, "is missing, but the cluster was closed"),
		check.LenRange("origin", m.Origin, 0, MaxOriginBytes),
		check.That("origin", phase != PhaseRestoring || m.Origin != "", "is missing, but the cluster is restoring"),
		check.LenRange("target", m.Target, 0, MaxOriginBytes),
		check.That("target", (phase == PhaseMigrated) == (m.Target != ""), "must be set exactly in the phase migrated"),
		check.Range("seal_last", m.SealLast, m.SealOffset, s.seals.LastID()),
		check.That("seal_last", m.Origin != "" || m.SealLast == 0, "is set, but nothing was imported"),
	)
}

// isImportingSealKey reports whether a seal key came with the import that is in progress.
func (m *migrationState) isImportingSealKey(id uint32) bool {
	return m.phase == PhaseRestoring && id > m.sealOffset && id <= m.sealLast
}

// errMigration returns a conflict that prevents a migration or restore.
func errMigration(field, text string) *session.Error {
	return &session.Error{Code: session.CodeConflict, Field: field, Message: text}
}

// errWrongMigrationPhase rejects a migration or restore step that the cluster's current phase does not allow.
func errWrongMigrationPhase(p MigrationPhase) *session.Error {
	switch p {
	case PhaseClosed:
		return errMigration(p.String(),
			"the cluster is closed, because its own sessions are being moved. To abort the migration: hydrastore cluster open")
	case PhaseMigrated:
		return errMigration(p.String(),
			"the cluster's own sessions were moved to another one, which serves them. To move them "+
				"back: hydrastore migrate --drop-target. If that cluster is lost for good: hydrastore cluster open --force")
	case PhaseRestoring:
		return errMigration(p.String(), "a migration or restore into the cluster is in progress; it serves when that is "+
			"done. To abort and leave this cluster empty: hydrastore cluster open --force")
	}
	return errMigration(p.String(), "no migration or restore into the cluster is in progress")
}

func errMigrationSuperseded() *session.Error {
	return errMigration("history", "another migration or restore has begun since")
}

func errOtherImportInProgress() *session.Error {
	return errMigration("origin", "another migration or restore into the cluster is in progress: repeat that one, or abort it with `hydrastore cluster open --force`")
}

func errAlreadyRestored() *session.Error {
	return &session.Error{
		Code: session.CodeExists, Field: "origin",
		Message: "this was restored here before, and the cluster has served it since",
	}
}

func errClusterReopenedSinceClose() *session.Error {
	return errMigration("closing", "the cluster has since been reopened, or closed by another migration")
}

// migrationRetryAfter is the retry delay suggested to clients while a migration or restore keeps the cluster from
// serving. It is longer than the delay suggested during an election.
const migrationRetryAfter = 10 * time.Second

// UnavailableError returns the error for requests to a cluster that is not serving because of a migration or restore.
// It may be all that an operator sees, so it states why, since when, and what to do.
func (m MigrationStatus) UnavailableError() *session.Error {
	since := time.UnixMilli(m.AtMS).UTC().Format(time.RFC3339)
	text := "this cluster has been closed since " + since + ": "
	switch {
	case m.Phase == PhaseClosed:
		text += "its sessions are being moved to another cluster. Nothing was changed. Operators: if the migration has stalled, repeat `hydrastore migrate`, or abort it with `hydrastore cluster open`"
	case m.Phase == PhaseMigrated:
		text += "its sessions were moved to cluster " + m.Target + ". Nothing was changed. " +
			"Operators: let applications use that cluster. If it never served, repeat `hydrastore migrate`"
	case IsRestore(m):
		text = "a backup has been restored into this cluster since " + since + ", and it does not serve until that is " +
			"done. Operators: if the restore has stalled, repeat `hydrastore restore`, which restarts it"
	default:
		text += "another cluster's sessions are being moved into it. Nothing was changed. Operators: if the migration has stalled, repeat `hydrastore migrate`, which restarts it"
	}
	return &session.Error{Code: session.CodeUnavailable, RetryAfter: migrationRetryAfter, Message: text}
}
