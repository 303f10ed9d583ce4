package fsm

import (
	"strings"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

// Phase says whether a cluster serves, and if not, why.
type Phase uint8

const (
	PhaseOpen    Phase = iota // the cluster serves
	PhaseFilling              // a backup, or another cluster's content, is being brought into it
	PhaseClosed               // its sessions are about to be moved
	PhaseMoved                // its sessions were moved: another cluster serves them
)

// String names the phase.
func (p Phase) String() string {
	switch p {
	case PhaseFilling:
		return "restoring"
	case PhaseClosed:
		return "closed"
	case PhaseMoved:
		return "migrated"
	}
	return "open"
}

// MaxOriginBytes bounds the name of what a cluster was filled from, and of the cluster that its sessions were moved to.
const MaxOriginBytes = 64

// Moving tells about the move of a cluster's sessions.
type Moving struct {
	Phase      Phase
	Filling    uint64 // which one it is, of all that were begun; 0 while the cluster is not being filled
	Closing    uint64 // which one was the last, of all
	Origin     string // what fills the cluster, or has filled it; "" = nothing
	Target     string // the cluster that has the sessions of a moved one
	AtMS       int64  // since when nothing but the move changes the cluster; 0 while it is open
	SealOffset uint32 // what was added to the ids of the origin's seal keys
	SealLast   uint32 // the highest of them here; nodes have added those above it since
	Accounts   int
	Sessions   int // recorded: ExportSessions of a closed cluster leaves those out that do not live
}

// moving is what the state knows of moves.
type moving struct {
	phase      Phase
	closing    uint64 // how often a move out of it has closed the cluster, or found it closed
	origin     string
	target     string // of PhaseMoved
	atMS       int64
	sealOffset uint32
	sealLast   uint32 // the highest id of the origin's seal keys here; those that nodes have added since are higher
}

// Moving tells whether the cluster's sessions are being moved, in one look.
func (m *Machine) Moving() Moving {
	return reading(m, (*state).movingNow)
}

func (s *state) movingNow() Moving {
	now := Moving{
		Phase: s.moving.phase, Closing: s.moving.closing, Origin: s.moving.origin, Target: s.moving.target,
		AtMS: s.moving.atMS, SealOffset: s.moving.sealOffset, SealLast: s.moving.sealLast,
		Accounts: s.users.accounts.Len(), Sessions: s.sessions.n,
	}
	if now.Phase == PhaseFilling {
		now.Filling = s.history
	}
	return now
}

// RestoreOrigin begins the origin of a cluster that a backup fills, or has filled.
const RestoreOrigin = "backup "

// IsRestore reports whether it is a backup that fills the cluster, or has filled it.
func IsRestore(m Moving) bool { return strings.HasPrefix(m.Origin, RestoreOrigin) }

// Phase is Moving().Phase, at no cost.
func (m *Machine) Phase() Phase { return Phase(m.phase.Load()) }

// open tells whether the cluster serves. Otherwise nothing but a move changes it, time neither.
func (s *state) open() bool { return s.moving.phase == PhaseOpen }

// closedTo tells whether a command has to wait until the cluster is open.
func (s *state) closedTo(c *fsmpb.Command) bool {
	if s.open() {
		return false
	}
	switch k := c.Kind.(type) {
	case *fsmpb.Command_ReportBackup:
		return !k.ReportBackup.GetCaller().GetSystem() // using a session would change it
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

// checkImport rejects a command that does not belong to the running import. An import that was restarted is another
// one: its origin may no longer have the records of the first.
func (s *state) checkImport(id uint64, origin string) *session.Error {
	switch {
	case s.moving.phase != PhaseFilling:
		return errPhase(s.moving.phase)
	case s.moving.origin != origin:
		return errOrigin()
	case s.history != id:
		return errOverlap()
	}
	return nil
}

// closeCluster makes each closing another one: a move that fails opens what it has closed, and must not where another
// move has relied on that since. A moved cluster keeps its closing, so that the move which has left it can be repeated.
func (s *state) closeCluster(r *fsmpb.Result) *session.Error {
	switch {
	case s.moving.phase == PhaseFilling:
		return errPhase(PhaseFilling)
	case s.moving.phase == PhaseMoved:
	case s.open():
		s.moving.phase, s.moving.atMS = PhaseClosed, s.clock
		s.reportMove(EventClusterClosed)
		fallthrough
	default:
		s.moving.closing++
	}
	r.Payload = &fsmpb.Result_CloseId{CloseId: s.moving.closing}
	return nil
}

// leaveCluster decides a move: before it nobody but this cluster may serve its sessions, and after it nobody but the
// target.
func (s *state) leaveCluster(c *fsmpb.LeaveCluster) *session.Error {
	switch {
	case c.Target == "" || len(c.Target) > MaxOriginBytes:
		return errRecord("target")
	case s.moving.phase == PhaseMoved && s.moving.target != c.Target:
		return errPhase(PhaseMoved)
	case s.moving.phase == PhaseMoved:
	case s.moving.phase != PhaseClosed || s.moving.closing != c.CloseId:
		return errReclosed()
	default:
		s.moving.phase, s.moving.target = PhaseMoved, c.Target
		s.reportMove(EventClusterMoved)
	}
	return nil
}

func (s *state) openCluster(c *fsmpb.OpenCluster) *session.Error {
	switch {
	case s.open():
		return nil
	case !c.Force && s.moving.phase != PhaseClosed:
		return errPhase(s.moving.phase)
	case s.moving.phase == PhaseFilling:
		s.dropFilling()
	case c.CloseId != 0 && c.CloseId != s.moving.closing:
		return errReclosed()
	}
	s.serve()
	s.reportMove(EventClusterOpened)
	return nil
}

// dropFilling leaves the cluster as a new one is, but for what counts up.
func (s *state) dropFilling() {
	limitsBefore, policiesBefore := s.limits, s.storedPolicies()
	s.reportMove(EventImportDropped)
	s.history++
	s.seals.keys = s.sealsOfNodes()
	s.moving = moving{phase: PhaseFilling, closing: s.moving.closing}
	s.empty()
	s.policies.add(newPolicy(session.DefaultPolicy(), &s.sessions))
	s.limits = session.ClusterLimits{OnLimit: session.OnLimitRefuse}
	s.reportImported(policiesBefore, limitsBefore)
}

// serve opens the cluster. What has become due meanwhile ends as any backlog does.
func (s *state) serve() {
	s.moving.phase, s.moving.atMS, s.moving.target = PhaseOpen, 0, ""
	s.quota.backlog = true
}

// finishImport ends the filling. Users who came without a session go one by one, as ended sessions do.
func (s *state) finishImport(c *fsmpb.FinishImport) *session.Error {
	if s.open() && c.Origin != "" && s.moving.origin == c.Origin {
		return errFilled()
	}
	switch err := s.checkImport(c.ImportId, c.Origin); {
	case err != nil:
		return err
	case c.Users != uint64(s.users.accounts.Len()):
		return errNotEmpty("users")
	case c.Sessions != uint64(s.sessions.n):
		return errNotEmpty("sessions")
	default:
		s.history++
		s.serve()
		s.reportMove(EventImportFinished)
		s.removeBanned()
	}
	return nil
}

// reportMove tells of a step of a move, and what the cluster holds then.
func (s *state) reportMove(kind EventKind) {
	if s.events == nil {
		return
	}
	s.events.system()
	s.events.add(
		Event{Kind: kind, Origin: s.moving.origin, Users: uint64(s.users.accounts.Len()), Count: uint64(s.sessions.n)},
	)
}

func (m *moving) encode() *fsmpb.MigrationState {
	return &fsmpb.MigrationState{
		Phase: uint32(m.phase), CloseId: m.closing, Origin: m.origin, Target: m.target, SinceMs: m.atMS,
		SealOffset: m.sealOffset, SealLast: m.sealLast,
	}
}

func (s *state) restoreMigration(m *fsmpb.MigrationState) bool {
	if m == nil || m.Phase > uint32(PhaseMoved) {
		return false
	}
	s.moving = moving{
		phase: Phase(m.Phase), closing: m.CloseId, origin: m.Origin, target: m.Target, atMS: m.SinceMs,
		sealOffset: m.SealOffset, sealLast: m.SealLast,
	}
	switch {
	case m.SinceMs < 0 || m.SinceMs > s.clock || m.CloseId > snapshotBounds.counter,
		max(len(m.Origin), len(m.Target)) > MaxOriginBytes || (s.moving.phase == PhaseMoved) != (m.Target != ""),
		m.SealOffset > m.SealLast || m.SealLast > s.seals.last || m.Origin == "" && m.SealLast > 0:
		return false
	case s.open():
		return m.SinceMs == 0
	case s.moving.phase == PhaseFilling:
		return m.Origin != ""
	}
	return m.CloseId > 0
}
