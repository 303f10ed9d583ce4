package fsm

import (
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/appdb"
	"github.com/hydrastore/hydrastore/session"
)

func (s *state) transact(c *fsmpb.Transact, r *fsmpb.Result) *session.Error {
	a, err := s.authorizeApplication(c)
	if err != nil {
		return err
	}
	keysBefore, bytesBefore := a.StoredKeys(), s.occupiedBytes(a)
	result, work := s.applications.Transact(a, c, appdb.TransactOptions{Awaited: s.awaited, Lock: s.lock})
	r.Payload = &fsmpb.Result_Transact{Transact: result}
	s.effects.work += work
	s.effects.addedKeys += max(0, a.StoredKeys()-keysBefore)
	s.countTakenBytes(a, bytesBefore)
	return nil
}

// authorizeApplication returns the application whose key a command presents.
func (s *state) authorizeApplication(c *fsmpb.Transact) (*appdb.Application, *session.Error) {
	by, err := s.authorize(c.Caller, 0)
	if err != nil {
		return nil, err
	}
	if app := s.applications.Find(c.Application); app != nil && by.system {
		return app, nil
	}
	if s.callerSession.seq != 0 {
		if app := s.applicationOfKey(s.sessions.at(s.callerSession.slot)); app != nil {
			return app, nil
		}
	}
	return nil, errMissingRole()
}

// IsKeyReservationBlocked reports whether the key reservation with this ticket must still wait for an earlier one. The
// result changes only when a log entry is applied.
func (m *Machine) IsKeyReservationBlocked(application string, ticket uint64) bool {
	return withReadLock(m, func(s *state) bool {
		a := s.applications.Find(application)
		return a != nil && s.applications.IsTicketBlocked(a, ticket)
	})
}

// KeyReservations returns how many of an application's transactions, at all nodes, have reserved keys for their retry.
func (m *Machine) KeyReservations(application string) int {
	return withReadLock(m, func(s *state) int {
		if a := s.applications.Find(application); a != nil {
			return a.Reservations()
		}
		return 0
	})
}

// AddKeyspaceListener registers a listener until stop is called.
func (m *Machine) AddKeyspaceListener(application string, l KeyspaceListener) (stop func()) {
	m.withWriteLock(func() { m.observers.listeners.Add(application, &l) })
	return func() {
		m.withWriteLock(func() { m.observers.listeners.Remove(application, &l) })
	}
}
