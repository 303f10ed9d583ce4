package backup

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/internal/core"
	"github.com/hydrastore/hydrastore/session"
)

// requireOperator admits only operators and waits for a read index, so that this node knows the migration phase.
func (m *Manager) requireOperator(ctx context.Context, c contract.Call) (core.ReadPoint, error) {
	if !c.Operator {
		if _, err := m.config.Authorize(ctx, c); err != nil {
			return core.ReadPoint{}, err
		}
		return core.ReadPoint{}, contract.ErrOperatorOnly()
	}
	point, err := m.core.AwaitReadAllowingMigration(ctx, contract.Call{})
	return point, contract.AsError("read", err)
}

// MigrationStatus returns the cluster's migration phase, read linearizably. It is for operators only (Call.Operator)
// and works in every phase.
func (m *Manager) MigrationStatus(ctx context.Context, c contract.Call) (session.MigrationStatus, error) {
	ctx, cancel := m.core.WithTimeout(ctx)
	defer cancel()
	point, err := m.requireOperator(ctx, c)
	if err != nil {
		return session.MigrationStatus{}, err
	}
	return m.localMigrationStatus(m.core.ResponseMetaForWrite(point.Index)), nil
}

func (m *Manager) localMigrationStatus(meta session.ResponseMeta) session.MigrationStatus {
	state := m.fsm.MigrationStatus()
	out := session.MigrationStatus{
		Origin: state.Origin, Target: state.Target, Users: state.Accounts, Sessions: state.Sessions, ResponseMeta: meta,
	}
	out.Phase, out.At = MigrationPhaseOf(state)
	switch state.Phase {
	case fsm.PhaseRestoring:
		out.Number = state.RestoreNumber
	case fsm.PhaseClosed, fsm.PhaseMigrated:
		out.Number = state.CloseNumber
	}
	return out
}

// MigrationPhaseOf returns the migration phase and when it began. since is zero while the cluster is open.
func MigrationPhaseOf(m fsm.MigrationStatus) (phase session.MigrationPhase, since time.Time) {
	if m.Phase != fsm.PhaseOpen {
		since = time.UnixMilli(m.AtMS).UTC()
	}
	return session.MigrationPhase(m.Phase.String()), since
}

// Migrate performs one step of a migration to another storage backend: close, reopen, leave or finish. It returns the
// status after the step. It is for operators only (Call.Operator). Errors: CodeConflict (the step is not allowed in the
// current phase), CodeInvalid (unknown step).
func (m *Manager) Migrate(
	ctx context.Context, c contract.Call, s session.MigrationStep,
) (session.MigrationStatus, error) {
	ctx, cancel := m.core.WithTimeout(ctx)
	defer cancel()
	if _, err := m.requireOperator(ctx, c); err != nil {
		return session.MigrationStatus{}, err
	}
	switch s.Kind {
	case session.MigrationClose:
		return m.closeClusterForMigration(ctx)
	case session.MigrationReopen:
		// name the close being undone, so that a delayed reopen cannot undo a later one
		closing := cmp.Or(s.Number, m.fsm.MigrationStatus().CloseNumber)
		open := &fsmpb.OpenCluster{CloseId: closing, Force: s.Force}
		return m.submitMigrationStep(ctx, &fsmpb.Command{Kind: &fsmpb.Command_OpenCluster{OpenCluster: open}})
	case session.MigrationLeave:
		leave := &fsmpb.LeaveCluster{CloseId: s.Number, Target: s.Target}
		return m.submitMigrationStep(ctx, &fsmpb.Command{Kind: &fsmpb.Command_LeaveCluster{LeaveCluster: leave}})
	case session.MigrationFinish:
		finish := &fsmpb.FinishImport{
			Origin: s.Origin, ImportId: s.Number, Users: uint64(max(0, s.Users)), Sessions: uint64(max(0, s.Sessions)),
		}
		return m.submitMigrationStep(ctx, &fsmpb.Command{Kind: &fsmpb.Command_FinishImport{FinishImport: finish}})
	}
	return session.MigrationStatus{}, session.Invalid("step", "must be %q, %q, %q or %q",
		session.MigrationClose, session.MigrationReopen, session.MigrationLeave, session.MigrationFinish)
}

// closeClusterForMigration stops the cluster from serving, for a migration. The returned status has the sequence number
// of this close operation, even if a later close has been applied since.
func (m *Manager) closeClusterForMigration(ctx context.Context) (session.MigrationStatus, error) {
	if err := m.core.FlushTouches(ctx); err != nil {
		return session.MigrationStatus{}, err
	}
	c := &fsmpb.Command{Kind: &fsmpb.Command_CloseCluster{CloseCluster: &fsmpb.CloseCluster{}}}
	result, index, err := m.submitAndApply(ctx, c)
	if err != nil {
		return session.MigrationStatus{}, err
	}
	closed := m.localMigrationStatus(m.core.ResponseMetaForWrite(index))
	closed.Number = result.GetCloseId()
	return closed, nil
}

// submitMigrationStep submits a step and returns the resulting status.
func (m *Manager) submitMigrationStep(ctx context.Context, c *fsmpb.Command) (session.MigrationStatus, error) {
	_, index, err := m.submitAndApply(ctx, c)
	if err != nil {
		return session.MigrationStatus{}, err
	}
	return m.localMigrationStatus(m.core.ResponseMetaForWrite(index)), nil
}

// submitAndApply submits a command and waits until this node has applied it, so that the caller can look up the reason
// for a rejection in local state.
func (m *Manager) submitAndApply(ctx context.Context, c *fsmpb.Command) (*fsmpb.Result, uint64, error) {
	result, index, err := m.core.Submit(ctx, c)
	if m.log.WaitApplied(ctx, index) != nil && err == nil {
		err = contract.ErrOutcomeUnknown()
	}
	return result, index, err
}

// sealKeysPoll is how often awaitSealKeysOnAllNodes rechecks the members.
const sealKeysPoll = 100 * time.Millisecond

// awaitSealKeysOnAllNodes waits until every member can open the restored sealed values.
func (m *Manager) awaitSealKeysOnAllNodes(ctx context.Context, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for {
		err := m.checkSealKeysOnAllNodes()
		if err == nil {
			return nil
		}
		select {
		case <-time.After(sealKeysPoll):
		case <-ctx.Done():
			return err
		}
	}
}

// checkSealKeysOnAllNodes returns an error if a member lacks a seal key that is in use.
func (m *Manager) checkSealKeysOnAllNodes() error {
	known, _ := m.fsm.SealKeys()
	held := m.config.Sealing.KeysByNode()
	for _, k := range known {
		if k.Uses == 0 {
			continue
		}
		for _, member := range m.config.Members() {
			if !slices.Contains(held[member.ID], k.ID) {
				return &session.Error{Code: session.CodeConflict, Field: contract.SealsField, Message: fmt.Sprintf(
					"%d values are sealed with a key that node %s has not derived, or cannot derive: add the "+
						"encryption.passphrase of the source cluster to encryption.previous_passphrases on each node, and try again",
					k.Uses, member.Name)}
			}
		}
	}
	return nil
}

// originSeparator separates the source cluster's id from the time at which it stopped serving, in the string that
// identifies a migration; see migrationSourceID.
const originSeparator = " at "

// migrationSourceID returns the string that identifies a migration: the source cluster's id and the time at which it
// stopped serving. It ensures that the sessions are migrated only once.
func migrationSourceID(cluster string, m fsm.MigrationStatus) string {
	return cluster + originSeparator + time.UnixMilli(m.AtMS).UTC().Format("2006-01-02T15:04:05.000Z07:00")
}

// isSameMigration reports whether the unfinished restore is an earlier attempt to migrate the same cluster. That
// cluster may have been reopened and closed again since.
func isSameMigration(m fsm.MigrationStatus, origin string) bool {
	cluster, _, _ := strings.Cut(origin, originSeparator)
	return m.Phase == fsm.PhaseRestoring && strings.HasPrefix(m.Origin, cluster+originSeparator)
}
