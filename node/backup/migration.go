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
	"github.com/hydrastore/hydrastore/node/internal/core"
	"github.com/hydrastore/hydrastore/session"
)

// requireOperator admits only operators and waits for a read index, so that this node knows the migration phase.
func (m *Manager) requireOperator(ctx context.Context, c session.Call) (core.ReadPoint, error) {
	if !c.Operator {
		if _, err := m.config.Authorize(ctx, c); err != nil {
			return core.ReadPoint{}, err
		}
		return core.ReadPoint{}, session.ErrOperatorOnly()
	}
	point, err := m.core.AwaitMigrationRead(ctx, session.Call{})
	return point, session.AsError("read", err)
}

// MigrationStatus returns the cluster's migration phase, read linearizably. It is for operators only (Call.Operator)
// and works in every phase.
func (m *Manager) MigrationStatus(ctx context.Context, c session.Call) (session.MigrationStatus, error) {
	ctx, cancel := m.core.WithTimeout(ctx)
	defer cancel()
	point, err := m.requireOperator(ctx, c)
	if err != nil {
		return session.MigrationStatus{}, err
	}
	return m.localMigrationStatus(m.core.WriteMeta(point.Index)), nil
}

func (m *Manager) localMigrationStatus(meta session.Meta) session.MigrationStatus {
	state := m.fsm.MigrationStatus()
	out := session.MigrationStatus{
		Origin: state.Origin, Target: state.Target, Users: state.Accounts, Sessions: state.Sessions, Meta: meta,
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
	ctx context.Context, c session.Call, s session.MigrationStep,
) (session.MigrationStatus, error) {
	ctx, cancel := m.core.WithTimeout(ctx)
	defer cancel()
	if _, err := m.requireOperator(ctx, c); err != nil {
		return session.MigrationStatus{}, err
	}
	switch s.Kind {
	case session.MigrationClose:
		return m.closeCluster(ctx)
	case session.MigrationReopen:
		closing := cmp.Or(s.Number, m.fsm.MigrationStatus().CloseNumber) // a delayed reopen must not undo a later close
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

// closeCluster returns the number of this close operation, even if another one has followed.
func (m *Manager) closeCluster(ctx context.Context) (session.MigrationStatus, error) {
	if err := m.core.FlushTouches(ctx); err != nil {
		return session.MigrationStatus{}, err
	}
	c := &fsmpb.Command{Kind: &fsmpb.Command_CloseCluster{CloseCluster: &fsmpb.CloseCluster{}}}
	result, index, err := m.submitAndApply(ctx, c)
	if err != nil {
		return session.MigrationStatus{}, err
	}
	closed := m.localMigrationStatus(m.core.WriteMeta(index))
	closed.Number = result.GetCloseId()
	return closed, nil
}

// submitMigrationStep submits a step and returns the resulting status.
func (m *Manager) submitMigrationStep(ctx context.Context, c *fsmpb.Command) (session.MigrationStatus, error) {
	_, index, err := m.submitAndApply(ctx, c)
	if err != nil {
		return session.MigrationStatus{}, err
	}
	return m.localMigrationStatus(m.core.WriteMeta(index)), nil
}

// submitAndApply submits a command and waits until this node has applied it, so that local state explains a rejection.
func (m *Manager) submitAndApply(ctx context.Context, c *fsmpb.Command) (*fsmpb.Result, uint64, error) {
	result, index, err := m.core.Submit(ctx, c)
	if m.log.WaitApplied(ctx, index) != nil && err == nil {
		err = session.ErrOutcomeUnknown()
	}
	return result, index, err
}

// sealKeysPoll is how often awaitSealKeys rechecks the members.
const sealKeysPoll = 100 * time.Millisecond

// awaitSealKeys waits until every member can open the restored sealed values.
func (m *Manager) awaitSealKeys(ctx context.Context) error {
	for {
		err := m.checkSealKeys()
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

// checkSealKeys returns an error if a member lacks a seal key that is in use.
func (m *Manager) checkSealKeys() error {
	known, _ := m.fsm.SealKeys()
	held := m.config.Sealing.KeysByNode()
	for _, k := range known {
		if k.Uses == 0 {
			continue
		}
		for _, member := range m.config.Members() {
			if !slices.Contains(held[member.ID], k.ID) {
				return &session.Error{Code: session.CodeConflict, Field: session.SealsField, Message: fmt.Sprintf(
					"%d values are sealed with a key that node %s has not derived, or cannot derive: add the "+
						"encryption.passphrase of the source cluster to encryption.previous_passphrases on each node, and try again",
					k.Uses, member.Name)}
			}
		}
	}
	return nil
}

// originSeparator separates the cluster id from the close time in a migration's origin.
const originSeparator = " at "

// migrationOrigin identifies one close of a cluster, so that its sessions are migrated only once.
func migrationOrigin(cluster string, m fsm.MigrationStatus) string {
	return cluster + originSeparator + time.UnixMilli(m.AtMS).UTC().Format("2006-01-02T15:04:05.000Z07:00")
}

// isSameMigration reports whether the unfinished restore is an earlier attempt to migrate the same cluster. That
// cluster may have been reopened and closed again since.
func isSameMigration(m fsm.MigrationStatus, origin string) bool {
	cluster, _, _ := strings.Cut(origin, originSeparator)
	return m.Phase == fsm.PhaseRestoring && strings.HasPrefix(m.Origin, cluster+originSeparator)
}
