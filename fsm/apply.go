package fsm

import (
	"fmt"
	"runtime"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

// Apply releases the state's lock after this much work, which bounds how long reads wait. The state is consistent
// whenever the lock is released, and each command is atomic.
const (
	commandsPerLock = 32
	removalsPerLock = 8
	// removalsPerYield is how many sessions an entry removes before it yields the processor: about 0.25 ms of work.
	removalsPerYield = 64
)

// Apply applies one log entry. After an error the state is unchanged, and the node must stop because it cannot follow
// the log. Apply does not retain data.
func (m *Machine) Apply(index, term uint64, data []byte) (*ApplyResult, error) {
	s := m.state
	if index <= s.index {
		return nil, fmt.Errorf("apply entry %d: the state is already at %d", index, s.index)
	}
	entry, commands, err := decodeEntry(data, s.level)
	if err != nil {
		return nil, fmt.Errorf("apply entry %d: %w", index, err)
	}
	if entry.Epoch != term {
		m.withWriteLock(func() { s.index = index })
		return &ApplyResult{Index: index, ClockMS: s.clock, Ignored: true}, nil
	}
	if s.assembled, err = s.staging.assemble(entry); err != nil {
		return nil, fmt.Errorf("apply entry %d: %w", index, err)
	}
	m.beginEntry(index, entry.ClockMs)
	out := &ApplyResult{Index: index, ClockMS: s.clock, Ended: m.removeExpired(int(entry.MaxRemovals))}
	out.Batches = m.applyBatches(term, entry.Batches, commands)
	out.Events = s.events.take()
	out.Ended = append(out.Ended, s.endedByCommands...)
	out.Emptied, out.SealQueries, out.SealReplies = s.emptied, s.sealQueries, s.sealReplies
	return out, nil
}

func (m *Machine) withWriteLock(f func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	f()
}

// beginEntry advances the index and the clock. After it the entry cannot fail.
func (m *Machine) beginEntry(index uint64, clock int64) {
	s := m.state
	oldest, newest := s.snapshots.ActiveGenerationRange()
	m.withWriteLock(func() {
		s.shared = newest
		s.index = index
		s.clock = max(s.clock, clock)
		s.activity.advanceToInterval(s.clock, s.sessions.n)
		s.arena.SetActiveSnapshotRange(oldest, newest)
		s.arena.Reclaim(oldest)
		s.staging.expire(s.clock)
		s.removeExpiredTTLEntries()
		s.endedByCommands, s.emptied, s.sealQueries, s.sealReplies = nil, false, nil, nil
		if s.isServing() {
			s.expireGracePeriods()
			s.removeUnconfirmedSessions()
		}
	})
}

// removeExpired removes expired sessions, then revoked sessions, then imported users without sessions. budget limits
// the total number of removals; 0 means the machine's default.
func (m *Machine) removeExpired(budget int) []EndedSession {
	s := m.state
	var ended []EndedSession
	if !s.isServing() {
		s.quota = newEvictionBudget(true, m.endsPerEntry)
		return nil
	}
	dead, more := true, true
	if budget == 0 {
		budget = m.endsPerEntry
	}
	for turn := removalsPerLock; budget > 0; turn += removalsPerLock {
		m.withWriteLock(func() {
			for range min(budget, removalsPerLock) {
				before := s.sessions.n
				if ended, dead = s.removeNextExpiredSession(ended); !dead {
					ended, dead = s.purgeNextRevoked(ended)
				}
				if more = dead || s.removeNextExpiredPlainKey() || s.dropOldestOrphanUser(); !more {
					return
				}
				if budget -= max(1, before-s.sessions.n); budget <= 0 { // delegated sessions count too
					return
				}
			}
		})
		if !more {
			break
		}
		if turn%removalsPerYield == 0 {
			runtime.Gosched() // removal is never urgent, so let other goroutines run
		}
	}
	s.quota = newEvictionBudget(dead, m.endsPerEntry)
	return ended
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
		m.state.origin = b.OriginNode
		m.state.awaited = m.awaited(term, b.OriginNode, b.Incarnation)
		m.applyCommands(b.Commands, pointers[:n])
		pointers = pointers[n:]
	}
	return out
}

func (m *Machine) applyCommands(commands []*fsmpb.Command, results []*fsmpb.Result) {
	for len(commands) > 0 {
		n := commandsToApplyPerLock(commands)
		m.withWriteLock(func() {
			for i, c := range commands[:n] {
				if err := m.state.apply(c, results[i]); err != nil {
					results[i].Rejection = errorToRejection(err)
				}
			}
			m.phase.Store(uint32(m.state.migration.phase))
		})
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
		return s.applyCommandChunk(chunk, r)
	}
	s.callerSession = callerSessionRef{}
	s.events.clearActor()
	if s.isBlockedByMigrationPhase(c) {
		return s.migrationStatus().UnavailableError()
	}
	err := s.dispatch(c, r)
	if err == nil {
		s.touchCaller()
	}
	return err
}

func (s *state) dispatch(c *fsmpb.Command, r *fsmpb.Result) *session.Error {
	switch k := c.Kind.(type) {
	case *fsmpb.Command_CreateSession:
		err := s.createSession(k.CreateSession, r)
		s.emitLoginEvent(k.CreateSession, r.Repeated, err)
		return err
	case *fsmpb.Command_TouchSession:
		return s.touchSession(k.TouchSession, r)
	case *fsmpb.Command_TouchBatch:
		return s.touchBatch(k.TouchBatch)
	case *fsmpb.Command_PatchAttributes:
		return s.patchAttributes(k.PatchAttributes, r)
	case *fsmpb.Command_RevalidateSession:
		return s.revalidateSession(k.RevalidateSession)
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
	case *fsmpb.Command_DeleteUser:
		return s.deleteUser(k.DeleteUser, r)
	case *fsmpb.Command_PutPolicy:
		return s.putPolicy(k.PutPolicy, r)
	case *fsmpb.Command_DeletePolicy:
		return s.deletePolicy(k.DeletePolicy, r)
	case *fsmpb.Command_TakeAttempt:
		return s.chargeLoginAttempt(k.TakeAttempt, r)
	case *fsmpb.Command_RefundAttempt:
		return s.refundLoginAttempt(k.RefundAttempt)
	case *fsmpb.Command_ResetAttempts:
		return s.resetLoginThrottle(k.ResetAttempts, r)
	case *fsmpb.Command_PutSealKey:
		return s.putSealKey(k.PutSealKey, r)
	case *fsmpb.Command_HoldSealKeys:
		if !s.putNodeSealKeyReport(k.HoldSealKeys) {
			return errMalformedCommand()
		}
	case *fsmpb.Command_QuerySealKeys:
		return s.querySealKeys(k.QuerySealKeys)
	case *fsmpb.Command_ReplySealKeys:
		s.replySealKeys(k.ReplySealKeys)
	case *fsmpb.Command_ReplaceSealed:
		return s.replaceSealedValues(k.ReplaceSealed, r)
	case *fsmpb.Command_PutLimits:
		return s.putLimits(k.PutLimits, r)
	case *fsmpb.Command_PutChallengeSecret:
		return s.putChallengeSecret(k.PutChallengeSecret, r)
	case *fsmpb.Command_UseChallenge:
		return s.consumeChallenge(k.UseChallenge)
	case *fsmpb.Command_SetFormatLevel:
		s.raiseFormatLevel(k.SetFormatLevel.Level)
	case *fsmpb.Command_BeginImport:
		return s.beginImport(k.BeginImport, r)
	case *fsmpb.Command_ImportRevisions:
		return s.importPolicyRevisions(k.ImportRevisions, r)
	case *fsmpb.Command_ImportUsers:
		return s.importUsers(k.ImportUsers, r)
	case *fsmpb.Command_ImportSessions:
		return s.importSessions(k.ImportSessions, r)
	case *fsmpb.Command_FinishImport:
		return s.finishImport(k.FinishImport)
	case *fsmpb.Command_CloseCluster:
		return s.closeClusterForMigration(r)
	case *fsmpb.Command_LeaveCluster:
		return s.commitMigration(k.LeaveCluster)
	case *fsmpb.Command_OpenCluster:
		return s.reopenClusterToClients(k.OpenCluster)
	case *fsmpb.Command_ReportBackup:
		return s.emitBackupStartedEvent(k.ReportBackup)
	case *fsmpb.Command_LoginFailed:
		return s.reportFailedLogin(k.LoginFailed)
	case *fsmpb.Command_PutApplication:
		return s.putApplication(k.PutApplication, r)
	case *fsmpb.Command_DeleteApplication:
		return s.deleteApplication(k.DeleteApplication, r)
	case *fsmpb.Command_DeclareKeys:
		return s.declareKeys(k.DeclareKeys)
	case *fsmpb.Command_Transact:
		return s.applyRedisTransactions(k.Transact, r)
	case *fsmpb.Command_Classify:
		s.applySessionDetectionResult(k.Classify, r)
	case *fsmpb.Command_ImportKeys:
		return s.importPlainKeys(k.ImportKeys)
	case *fsmpb.Command_DelegateSession:
		return s.delegateSession(k.DelegateSession, r)
	case *fsmpb.Command_RedeemSiteCode:
		return s.redeemSiteCode(k.RedeemSiteCode, r)
	case *fsmpb.Command_RevokeIdentity:
		return s.logoutProviderIdentity(k.RevokeIdentity, r)
	case *fsmpb.Command_BindDevice:
		return s.bindDevice(k.BindDevice, r)
	case *fsmpb.Command_RotateByDevice:
		return s.rotateDeviceBoundKey(k.RotateByDevice, r)
	case *fsmpb.Command_ReportMemory:
		return s.applyNodeMemoryReport(k.ReportMemory)
	case *fsmpb.Command_HoldLease:
		return s.acquireOrRenewTaskLease(k.HoldLease, r)
	}
	return nil
}

func (s *state) raiseFormatLevel(level uint32) {
	if level <= s.level {
		return
	}
	s.level = level
	if s.events != nil {
		s.events.add(Event{Kind: EventFormatLevel, Version: uint64(level)})
	}
}
