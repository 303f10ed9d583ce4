package backup

import (
	"context"
	"crypto/rand"
	"io"
	"slices"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/backup"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/encryption"
	"github.com/hydrastore/hydrastore/session"
)

// maxBackups bounds the backups that are written at once: each keeps memory that the sessions changed since have left.
const maxBackups = 2

// maxClockLead is how far the clock of a backup's cluster may be ahead of this cluster's: a restore waits so long.
const maxClockLead = 10 * time.Second

// busyPause is what operators are told to wait while this node writes as many backups as it may.
const busyPause = 10 * time.Second

// Backup implements session.Backups.
func (m *Manager) Backup(ctx context.Context, c session.Call) (session.Backup, error) {
	ctx, cancel := m.core.WithTimeout(ctx)
	defer cancel()
	by, err := m.config.Authorize(ctx, c)
	if err != nil {
		return nil, err
	}
	if m.fsm.Phase() == fsm.PhaseFilling {
		return nil, m.core.CheckOpen()
	}
	select {
	case m.backups <- struct{}{}:
	default:
		return nil, &session.Error{
			Code: session.CodeOverloaded, RetryAfter: busyPause, Message: "this node is writing other backups",
		}
	}
	b := &savedState{cluster: m.log.ID(), keys: m.config.Keys, leave: func() { <-m.backups }}
	report := &fsmpb.Command{Kind: &fsmpb.Command_ReportBackup{ReportBackup: &fsmpb.ReportBackup{Caller: by}}}
	if _, _, err := m.core.Submit(ctx, report); err != nil {
		b.leave()
		return nil, err
	}
	if err := m.log.Between(ctx, func() {
		begun := m.config.Monotonic()
		b.state = m.fsm.Snapshot()
		m.config.Pause.Observe((m.config.Monotonic() - begun).Seconds())
	}); err != nil {
		b.leave()
		return nil, session.AsError("back up", err)
	}
	return b, nil
}

// savedState implements session.Backup.
type savedState struct {
	cluster string
	state   *fsm.Snapshot
	keys    encryption.Keyring
	leave   func()
}

func (b *savedState) Save(w io.Writer) error { return backup.Write(w, b.cluster, b.state, b.keys) }

func (b *savedState) Release() {
	b.state.Release()
	b.leave()
}

// ownerAfterRestore returns who owns a restored session: its node, if that is a member of this cluster. Otherwise it is
// this node, or where nodes share their sessions "", which stands for all.
func (m *Manager) ownerAfterRestore(node string) string {
	if slices.ContainsFunc(m.config.Members(), func(member session.Member) bool { return member.ID == node }) {
		return node
	}
	return m.config.Owner
}

// Restore implements session.Backups.
func (m *Manager) Restore(
	ctx context.Context, c session.Call, file io.Reader, o session.RestoreOptions,
) (session.Restored, error) {
	asking, cancel := m.core.WithTimeout(ctx)
	defer cancel()
	if _, err := m.operate(asking, c); err != nil {
		return session.Restored{}, err
	}
	history := m.fsm.History()
	if o.Sessions != session.KeepSessions && o.Sessions != session.DropSessions {
		return session.Restored{}, session.Invalid("sessions",
			"must be %q or %q: a backup can hold sessions that were ended since", session.KeepSessions, session.DropSessions)
	}
	if !slices.Contains([]session.RestoreMove{"", session.CheckForMove, session.FillForMove}, o.Move) {
		return session.Restored{}, session.Invalid(
			"migration", "must be %q, %q or absent", session.CheckForMove, session.FillForMove,
		)
	}
	read, err := backup.NewReader(file)
	if err != nil {
		return session.Restored{}, session.Invalid("body", "%v", err)
	}
	from := fsm.New(fsm.Options{})
	if err := read.Restore(from, m.config.Keys); err != nil {
		return session.Restored{}, session.Invalid("body", "%v", err)
	}
	if from.Phase() == fsm.PhaseFilling {
		return session.Restored{}, session.Invalid("body", "the backup holds a part of another home's sessions")
	}
	if o.Move == session.FillForMove && from.Phase() == fsm.PhaseOpen {
		return session.Restored{}, session.Invalid("body", "the backup was made before its cluster was closed for the move")
	}
	m.awaitTime(ctx, from.ClockMS())
	if now := m.log.NowMS(); now != 0 && from.ClockMS() > now {
		return session.Restored{}, session.Invalid("body",
			"the backup was made at %s, and by this cluster's clock that is still to come",
			time.UnixMilli(from.ClockMS()).UTC().Format(time.RFC3339))
	}
	r := &restore{
		manager: m, move: o.Move, history: history,
		origin: fsm.RestoreOrigin + rand.Text(), // no other restore may take this one's filling for its own
	}
	restart := true
	if o.Move != "" {
		r.origin = movedOrigin(read.Info.Cluster, from.Moving())
		restart = o.Replace || sameMove(m.fsm.Moving(), r.origin)
	}
	r.content = backup.NewContent(from, backup.Options{
		Origin: r.origin, Restart: restart, DropSessions: o.Sessions == session.DropSessions, Extend: o.Extend,
		Owner: m.ownerAfterRestore,
	})
	r.seals = r.content.Seals()
	if err := r.run(ctx); err != nil {
		return session.Restored{}, err
	}
	restored := session.Restored{
		Time: read.Info.Time, Users: r.content.Accounts, Sessions: r.content.Sessions, TimedOut: r.content.TimedOut,
		Regained: r.regained[:min(len(r.regained), session.MaxRegained)], RegainedTotal: len(r.regained),
		Meta: m.core.WriteMeta(m.log.Applied()),
	}
	if o.Move == session.FillForMove {
		restored.Origin, restored.Filling = r.origin, history+1
	}
	return restored, nil
}

// awaitTime waits for a clock that is a little behind the one of the backup's cluster.
func (m *Manager) awaitTime(ctx context.Context, timeMS int64) {
	ctx, cancel := context.WithTimeout(ctx, maxClockLead)
	defer cancel()
	for now := m.log.NowMS(); now != 0 && now < timeMS && timeMS-now <= maxClockLead.Milliseconds(); now = m.log.NowMS() {
		select {
		case <-time.After(restorePause):
		case <-ctx.Done():
			return
		}
	}
}
