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

// operate lets operators through, and makes sure that this node knows where a move stands.
func (m *Manager) operate(ctx context.Context, c session.Call) (core.ReadPoint, error) {
	if !c.Operator {
		if _, err := m.config.Authorize(ctx, c); err != nil {
			return core.ReadPoint{}, err
		}
		return core.ReadPoint{}, session.ErrOperatorOnly()
	}
	point, err := m.core.ReadDuringMigration(ctx, session.Call{})
	return point, session.AsError("read", err)
}

// Moving implements session.Moves.
func (m *Manager) Moving(ctx context.Context, c session.Call) (session.Moving, error) {
	ctx, cancel := m.core.WithTimeout(ctx)
	defer cancel()
	point, err := m.operate(ctx, c)
	if err != nil {
		return session.Moving{}, err
	}
	return m.moving(m.core.WriteMeta(point.Index)), nil
}

func (m *Manager) moving(meta session.Meta) session.Moving {
	state := m.fsm.Moving()
	out := session.Moving{
		Origin: state.Origin, Target: state.Target, Users: state.Accounts, Sessions: state.Sessions, Meta: meta,
	}
	out.Phase, out.At = PhaseOf(state)
	switch state.Phase {
	case fsm.PhaseFilling:
		out.Number = state.Filling
	case fsm.PhaseClosed, fsm.PhaseMoved:
		out.Number = state.Closing
	}
	return out
}

// PhaseOf is the phase, and since when it is not open.
func PhaseOf(m fsm.Moving) (phase session.MovePhase, since time.Time) {
	if m.Phase != fsm.PhaseOpen {
		since = time.UnixMilli(m.AtMS).UTC()
	}
	return session.MovePhase(m.Phase.String()), since
}

// Move implements session.Moves.
func (m *Manager) Move(ctx context.Context, c session.Call, s session.MoveStep) (session.Moving, error) {
	ctx, cancel := m.core.WithTimeout(ctx)
	defer cancel()
	if _, err := m.operate(ctx, c); err != nil {
		return session.Moving{}, err
	}
	switch s.Kind {
	case session.MoveClose:
		return m.closeCluster(ctx)
	case session.MoveReopen:
		closing := cmp.Or(s.Number, m.fsm.Moving().Closing) // one that comes late must not undo a later closing
		open := &fsmpb.OpenCluster{CloseId: closing, Force: s.Force}
		return m.step(ctx, &fsmpb.Command{Kind: &fsmpb.Command_OpenCluster{OpenCluster: open}})
	case session.MoveLeave:
		leave := &fsmpb.LeaveCluster{CloseId: s.Number, Target: s.Target}
		return m.step(ctx, &fsmpb.Command{Kind: &fsmpb.Command_LeaveCluster{LeaveCluster: leave}})
	case session.MoveFinish:
		finish := &fsmpb.FinishImport{
			Origin: s.Origin, ImportId: s.Number, Users: uint64(max(0, s.Users)), Sessions: uint64(max(0, s.Sessions)),
		}
		return m.step(ctx, &fsmpb.Command{Kind: &fsmpb.Command_FinishImport{FinishImport: finish}})
	}
	return session.Moving{}, session.Invalid("step", "must be %q, %q, %q or %q",
		session.MoveClose, session.MoveReopen, session.MoveLeave, session.MoveFinish)
}

// closeCluster answers with the number of this closing: there may have been another one since.
func (m *Manager) closeCluster(ctx context.Context) (session.Moving, error) {
	c := &fsmpb.Command{Kind: &fsmpb.Command_CloseCluster{CloseCluster: &fsmpb.CloseCluster{}}}
	result, index, err := m.throughLog(ctx, c)
	if err != nil {
		return session.Moving{}, err
	}
	closed := m.moving(m.core.WriteMeta(index))
	closed.Number = result.GetCloseId()
	return closed, nil
}

// step takes a step through the log.
func (m *Manager) step(ctx context.Context, c *fsmpb.Command) (session.Moving, error) {
	_, index, err := m.throughLog(ctx, c)
	if err != nil {
		return session.Moving{}, err
	}
	return m.moving(m.core.WriteMeta(index)), nil
}

// throughLog returns when this node has applied the command, too. So it knows why one was refused.
func (m *Manager) throughLog(ctx context.Context, c *fsmpb.Command) (*fsmpb.Result, uint64, error) {
	result, index, err := m.core.Submit(ctx, c)
	if m.log.WaitApplied(ctx, index) != nil && err == nil {
		err = session.ErrOutcomeUnknown()
	}
	return result, index, err
}

// sealKeysPoll is how often a filling that is to be finished looks whether every member can open what has come.
const sealKeysPoll = 100 * time.Millisecond

// awaitSealKeys waits until every member can open what has come.
func (m *Manager) awaitSealKeys(ctx context.Context) error {
	for {
		err := m.opensWhatCame()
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

// opensWhatCame refuses to serve values that some member could not open.
func (m *Manager) opensWhatCame() error {
	known, _ := m.fsm.SealKeys()
	held := m.config.Sealing.HeldBy()
	for _, k := range known {
		if k.Uses == 0 {
			continue
		}
		for _, member := range m.config.Members() {
			if !slices.Contains(held[member.ID], k.ID) {
				return &session.Error{Code: session.CodeConflict, Field: session.SealsField, Message: fmt.Sprintf(
					"%d values are sealed with a key that node %s has not derived, or cannot. Put the encryption.passphrase "+
						"of the cluster that they come from into encryption.previous_passphrases at each node, and try again",
					k.Uses, member.Name)}
			}
		}
	}
	return nil
}

// movedAt stands between a cluster's id and the time of its closing, in the name of a move's origin.
const movedAt = " at "

// movedOrigin names a closing of a cluster, so that its sessions are moved once.
func movedOrigin(cluster string, m fsm.Moving) string {
	return cluster + movedAt + time.UnixMilli(m.AtMS).UTC().Format("2006-01-02T15:04:05.000Z07:00")
}

// sameMove reports whether what fills the cluster is an earlier try to move the same cluster's sessions. That cluster
// may have served since, so that its closing is another one.
func sameMove(m fsm.Moving, origin string) bool {
	cluster, _, _ := strings.Cut(origin, movedAt)
	return m.Phase == fsm.PhaseFilling && strings.HasPrefix(m.Origin, cluster+movedAt)
}
