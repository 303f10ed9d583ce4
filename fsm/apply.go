package fsm

import (
	"cmp"
	"fmt"
	"time"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/entry"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/session"
)

// Apply may release the state's lock after this much work, which bounds how long reads wait; see applyLock. The state
// is consistent whenever the lock is released, and each command or Redis transaction is atomic.
const (
	commandsPerLock               = 32
	removalsPerLock               = 8       // calls of removeNext
	workPerLock     keyspace.Work = 250_000 // see ApplyResult.Work
	// removalsPerYield is how often an entry calls removeNext before it yields the processor: about 0.25 ms of work.
	removalsPerYield = 64
)

// Apply applies one log entry. After an error the state is unchanged, and the node must stop because it cannot follow
// the log. Apply does not retain data. It may wait for a PacedSnapshot.
func (m *Machine) Apply(index, term uint64, data []byte) (*ApplyResult, error) {
	s := stateOf(m)
	if index <= s.index {
		return nil, fmt.Errorf("apply entry %d: the state is already at %d", index, s.index)
	}
	e, commands, err := entry.Decode(data, s.level)
	if err != nil {
		return nil, fmt.Errorf("apply entry %d: %w", index, err)
	}
	defer m.applyLock.release()
	if e.Epoch != term {
		m.applyLock.do(func() { s.index = index })
		return &ApplyResult{Index: index, ClockMS: s.ClockMS, WallOffset: s.WallOffset, Ignored: true}, nil
	}
	if err := s.staging.Assemble(e); err != nil {
		return nil, fmt.Errorf("apply entry %d: %w", index, err)
	}
	elapsed := time.Duration(max(0, e.ClockMs-s.ClockMS)) * time.Millisecond
	m.boundRetention(elapsed)
	m.beginEntry(index, e)
	compactionWork := m.compact(elapsed)
	out := &ApplyResult{Index: index, ClockMS: s.ClockMS, WallOffset: s.WallOffset}
	removals := m.removeEnded(cmp.Or(int(e.MaxRemovals), m.removalsPerEntry))
	s.evictionBudget = newEvictionBudget(removals.backlog, m.removalsPerEntry)
	out.Ended = removals.ended
	out.Batches = m.applyBatches(term, e.Batches, commands)
	out.Events = s.events.take()
	out.Ended = append(out.Ended, s.effects.ended...)
	m.removeForAddedKeys(removals, out)
	out.Work = s.effects.work
	out.Emptied = s.effects.emptied
	out.SealQueries, out.SealReplies = s.seals.TakeMessages()
	m.beginPauses(s.effects.paused)
	m.packRecords()
	m.measureHeapGaps(out.Work)
	m.compactionLimit = compactionLimit(out.Work, len(data))
	out.Work += m.defragment(out.Work, elapsed) + compactionWork
	s.applications.BoundHolds(m.isMemoryShort)
	return out, nil
}

// beginEntry advances the index and the clock. After it the entry cannot fail.
func (m *Machine) beginEntry(index uint64, e *fsmpb.Entry) {
	s := stateOf(m)
	oldest, newest := s.snapshots.ActiveGenerationRange()
	m.applyLock.do(func() {
		s.index = index
		s.ClockMS = max(s.ClockMS, e.ClockMs)
		m.clockMS.Store(s.ClockMS)
		if e.WallOffsetMs != nil {
			s.WallOffset = WallOffset(*e.WallOffsetMs)
			m.publishSummary()
		}
		s.SnapshotGen = newest
		s.effects = entryEffects{}
		s.arena.SetActiveSnapshotRange(oldest, newest)
		s.arena.Reclaim(oldest)
		s.registry.Expire()
		if s.migration.isServing() {
			s.expireGracePeriods()
			s.removeSessionsWithExpiredClaims()
		}
		m.revalidateAppKeys()
	})
}

func (m *Machine) applyBatches(term uint64, batches []*fsmpb.Batch, commands int) []BatchResult {
	results := make([]fsmpb.Result, commands)
	pointers := make([]*fsmpb.Result, commands)
	for i := range results {
		pointers[i] = &results[i]
	}
	out := make([]BatchResult, len(batches))
	for i, b := range batches {
		n := len(b.Commands)
		out[i] = BatchResult{Origin: b.OriginNode, Incarnation: b.Incarnation, Number: b.Number, Results: pointers[:n:n]}
		stateOf(m).Origin = b.OriginNode
		stateOf(m).awaited = m.awaited(term, b.OriginNode, b.Incarnation)
		stateOf(m).lock = &m.applyLock
		m.applyCommands(b.Commands, pointers[:n])
		pointers = pointers[n:]
	}
	return out
}

func (m *Machine) applyCommands(commands []*fsmpb.Command, results []*fsmpb.Result) {
	for len(commands) > 0 {
		s, n := stateOf(m), 0
		limit, maxWork := commandsToApplyPerLock(commands), s.effects.work+workPerLock
		m.applyLock.do(func() {
			for ; n < limit && s.effects.work < maxWork; n++ {
				if err := s.apply(commands[n], results[n]); err != nil {
					results[n].Rejection = errorToRejection(err)
				}
				m.revalidateAppKeys()
			}
			m.publishSummary()
		})
		s.applications.BoundHolds(m.isMemoryShort)
		commands, results = commands[n:], results[n:]
	}
}

// commandsToApplyPerLock returns how many of the commands (at least one) to apply before releasing the state's lock. An
// import command counts as the whole limit.
func commandsToApplyPerLock(commands []*fsmpb.Command) int {
	work := 0
	for n, c := range commands {
		switch k := c.Kind.(type) {
		case *fsmpb.Command_Transact:
			work += 1 + len(k.Transact.GetTransactions())
		case *fsmpb.Command_TouchBatch:
			work += 1 + len(k.TouchBatch.GetTouches())
		case *fsmpb.Command_BeginImport, *fsmpb.Command_ImportRevisions,
			*fsmpb.Command_ImportUsers, *fsmpb.Command_ImportSessions, *fsmpb.Command_ImportKeys, *fsmpb.Command_Chunk:
			work += commandsPerLock
		default:
			work++
		}
		if work > commandsPerLock {
			return max(n, 1)
		}
	}
	return len(commands)
}

// apply applies one command. A rejected command changes nothing, except that a superseded key revokes its session. A
// successful one counts as a use of the caller's session.
func (s *state) apply(c *fsmpb.Command, r *fsmpb.Result) *session.Error {
	if chunk := c.GetChunk(); chunk != nil {
		return s.chunk(chunk, r)
	}
	s.callerSession = callerSessionRef{}
	s.events.clearActor()
	if s.migration.blocks(c) {
		return s.migrationStatus().UnavailableError()
	}
	err := s.dispatch(c, r)
	if err == nil {
		s.touchCaller()
	}
	return err
}

// dispatch calls the handler of a command, which has the command's name.
func (s *state) dispatch(c *fsmpb.Command, r *fsmpb.Result) *session.Error {
	switch k := c.Kind.(type) {
	case *fsmpb.Command_CreateSession:
		return s.createSession(k.CreateSession, r)
	case *fsmpb.Command_TouchSession:
		return s.touchSession(k.TouchSession, r)
	case *fsmpb.Command_TouchBatch:
		return s.touchBatch(k.TouchBatch, r)
	case *fsmpb.Command_PatchAttributes:
		return s.patchAttributes(k.PatchAttributes, r)
	case *fsmpb.Command_RevalidateSession:
		return s.revalidateSession(k.RevalidateSession, r)
	case *fsmpb.Command_RecheckUser:
		return s.recheckUser(k.RecheckUser)
	case *fsmpb.Command_AlterSession:
		return s.alterSession(k.AlterSession, r)
	case *fsmpb.Command_PatchPreferences:
		return s.patchPreferences(k.PatchPreferences, r)
	case *fsmpb.Command_RotateSession:
		return s.rotateSession(k.RotateSession, r)
	case *fsmpb.Command_RevokeSession:
		return s.revokeSession(k.RevokeSession, r)
	case *fsmpb.Command_RevokeSessions:
		return s.revokeSessions(k.RevokeSessions, r)
	case *fsmpb.Command_RevokeUserSessions:
		return s.revokeUserSessions(k.RevokeUserSessions, r)
	case *fsmpb.Command_PutUser:
		return s.putUser(k.PutUser, r)
	case *fsmpb.Command_UpgradePassword:
		return s.upgradePassword(k.UpgradePassword, r)
	case *fsmpb.Command_PutSecondFactors:
		return s.putSecondFactors(k.PutSecondFactors, r)
	case *fsmpb.Command_IssueSetupLink:
		return s.issueSetupLink(k.IssueSetupLink)
	case *fsmpb.Command_SetPasswordByLink:
		return s.setPasswordByLink(k.SetPasswordByLink, r)
	case *fsmpb.Command_DeleteUser:
		return s.deleteUser(k.DeleteUser, r)
	case *fsmpb.Command_PutPolicy:
		return s.putPolicy(k.PutPolicy, r)
	case *fsmpb.Command_DeletePolicy:
		return s.deletePolicy(k.DeletePolicy, r)
	case *fsmpb.Command_ResetAttempts:
		return s.resetAttempts(k.ResetAttempts, r)
	case *fsmpb.Command_ReplaceSealed:
		return s.replaceSealed(k.ReplaceSealed, r)
	case *fsmpb.Command_PutLimits:
		return s.putLimits(k.PutLimits, r)
	case *fsmpb.Command_SetFormatLevel:
		s.setFormatLevel(k.SetFormatLevel)
		return nil
	case *fsmpb.Command_BeginImport:
		return s.beginImport(k.BeginImport, r)
	case *fsmpb.Command_ImportRevisions:
		return s.importRevisions(k.ImportRevisions, r)
	case *fsmpb.Command_ImportUsers:
		return s.importUsers(k.ImportUsers, r)
	case *fsmpb.Command_ImportSessions:
		return s.importSessions(k.ImportSessions, r)
	case *fsmpb.Command_FinishImport:
		return s.finishImport(k.FinishImport)
	case *fsmpb.Command_CloseCluster:
		return s.closeCluster(r)
	case *fsmpb.Command_LeaveCluster:
		return s.leaveCluster(k.LeaveCluster)
	case *fsmpb.Command_OpenCluster:
		return s.openCluster(k.OpenCluster)
	case *fsmpb.Command_ReportBackup:
		return s.reportBackup(k.ReportBackup)
	case *fsmpb.Command_LoginFailed:
		return s.loginFailed(k.LoginFailed)
	case *fsmpb.Command_PutApplication:
		return s.putApplication(k.PutApplication, r)
	case *fsmpb.Command_DeleteApplication:
		return s.deleteApplication(k.DeleteApplication, r)
	case *fsmpb.Command_PauseApplication:
		return s.pauseApplication(k.PauseApplication)
	case *fsmpb.Command_DeclareKeys:
		return s.declareKeys(k.DeclareKeys)
	case *fsmpb.Command_Transact:
		return s.transact(k.Transact, r)
	case *fsmpb.Command_Classify:
		s.classify(k.Classify, r)
		return nil
	case *fsmpb.Command_ImportKeys:
		return s.importKeys(k.ImportKeys)
	case *fsmpb.Command_DelegateSession:
		return s.delegateSession(k.DelegateSession, r)
	case *fsmpb.Command_CreateSiteKey:
		return s.createSiteKey(k.CreateSiteKey, r)
	case *fsmpb.Command_RedeemSiteCode:
		return s.redeemSiteCode(k.RedeemSiteCode, r)
	case *fsmpb.Command_RevokeIdentity:
		return s.revokeIdentity(k.RevokeIdentity, r)
	case *fsmpb.Command_BindDevice:
		return s.bindDevice(k.BindDevice, r)
	case *fsmpb.Command_RotateByDevice:
		return s.rotateByDevice(k.RotateByDevice, r)
	}
	_, err := s.registry.Apply(c, r) // no table handles NoOp, or an ignorable command of a newer release
	return err
}

// ApplyResult is the outcome of one entry. The caller owns it.
type ApplyResult struct {
	Index      uint64
	ClockMS    int64      // the replicated clock after the entry
	WallOffset WallOffset // after the entry
	// Ignored reports that the entry was proposed for a different Raft term than the one in which it was logged. It
	// changed nothing, not even the clock.
	Ignored bool
	Batches []BatchResult
	// Work is that of applications' transactions, and of other commands whose cost depends on the state instead of their
	// size. It omits removals, which cost no more than the logins before them. It includes defragmentation, which
	// differs between replicas, because a restart would repeat it.
	Work keyspace.Work
	// Ended lists the expired sessions and those removed as side effects of commands, in removal order.
	Ended []EndedSession
	// Emptied reports that an import began and discarded all users and sessions. They are not listed in Ended.
	Emptied bool
	// Messages between nodes about seal keys. They are not part of the state, so a node that restores a snapshot misses
	// them.
	SealQueries []SealKeyQuery
	SealReplies []SealKeyReply
	Events      []Event // in order; nil unless Options.Events is set
}

// BatchResult holds the results of one batch's commands, in order. They have no session payloads unless Options.Awaited
// returns true.
type BatchResult struct {
	Origin      string
	Incarnation uint64
	Number      uint64
	Results     []*fsmpb.Result
}

// EndedSession is a session that an entry removed without a command that targets it by id or user.
type EndedSession struct {
	ID         session.ID
	Number     uint64
	User       string
	Cause      SessionEndCause
	DeadlineMS int64 // 0 = never
}
