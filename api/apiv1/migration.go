package apiv1

import (
	"time"

	"github.com/hydrastore/hydrastore/session"
)

// FromMigrationStatus returns the model of a migration's state.
func FromMigrationStatus(s session.MigrationStatus) Migration {
	return Migration{
		Phase: s.Phase, Origin: nilIfZero(s.Origin), Target: nilIfZero(s.Target), Number: nilIfZero(s.Number),
		At: Timestamp(s.At), Users: s.Users, Sessions: s.Sessions,
	}
}

// ToDomain is the inverse of FromMigrationStatus.
func (m Migration) ToDomain(meta session.ResponseMeta) session.MigrationStatus {
	return session.MigrationStatus{
		Phase: m.Phase, Origin: valueOr(m.Origin, ""), Target: valueOr(m.Target, ""), Number: valueOr(m.Number, 0),
		At: time.Time(m.At), Users: m.Users, Sessions: m.Sessions, ResponseMeta: meta,
	}
}

// FromMigrationStep returns the request body of a migration step.
func FromMigrationStep(s session.MigrationStep) MigrationStep {
	return MigrationStep{
		Step: s.Kind, Number: s.Number, Force: s.Force, Target: s.Target, Origin: s.Origin, Users: s.Users,
		Sessions: s.Sessions,
	}
}

// ToDomain is the inverse of FromMigrationStep.
func (m MigrationStep) ToDomain() session.MigrationStep {
	return session.MigrationStep{
		Kind: m.Step, Number: m.Number, Force: m.Force, Target: m.Target, Origin: m.Origin, Users: m.Users,
		Sessions: m.Sessions,
	}
}

// FromRestoreResult returns the model of a restore's result.
func FromRestoreResult(r session.RestoreResult) Restored {
	return Restored{
		Time: Timestamp(r.Time), Users: r.Users, Sessions: r.Sessions, TimedOut: r.TimedOut, Origin: r.Origin,
		Number: r.RestoreNumber, RegainedTotal: r.RegainedTotal,
		Regained: mapSlice(r.Regained, func(a session.RegainedAccess) RegainedAccess {
			return RegainedAccess{User: a.User, SessionID: a.SessionID, Reasons: a.Reasons}
		}),
	}
}

// ToDomain is the inverse of FromRestoreResult.
func (m Restored) ToDomain(meta session.ResponseMeta) session.RestoreResult {
	return session.RestoreResult{
		Time: time.Time(m.Time), Users: m.Users, Sessions: m.Sessions, TimedOut: m.TimedOut, Origin: m.Origin,
		RestoreNumber: m.Number, RegainedTotal: m.RegainedTotal, ResponseMeta: meta,
		Regained: mapSlice(m.Regained, func(a RegainedAccess) session.RegainedAccess {
			return session.RegainedAccess{User: a.User, SessionID: a.SessionID, Reasons: a.Reasons}
		}),
	}
}
