package fsm

import (
	"reflect"
	"slices"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

// MaxImport bounds the users, or sessions, of one command. Each entry costs a write to the disk of every server, so
// there should be few. Nobody is served meanwhile, so it matters little how long one takes.
const MaxImport = 4096

func (s *state) importRevisions(c *fsmpb.ImportRevisions, r *fsmpb.Result) *session.Error {
	if err := s.checkImport(c.ImportId, c.Origin); err != nil {
		return err
	}
	histories := make(map[*policy][]lifetimeStep, len(c.Policies))
	fresh := make([]*policy, 0, len(c.Policies)) // a map has no order
	for _, m := range c.Policies {
		p, steps, err := s.decodeRevisions(m, s.importBounds())
		if _, twice := histories[p]; err == nil && twice {
			err = errRecord("revisions")
		}
		if err != nil {
			return err
		}
		switch histories[p] = steps; {
		case slices.Equal(p.steps, steps):
		case len(p.steps) > 0:
			return errOther("revisions")
		default:
			fresh = append(fresh, p)
		}
	}
	if len(fresh) > 0 && s.sessions.n > 0 {
		return errNotEmpty("sessions")
	}
	for _, p := range fresh {
		p.steps = histories[p]
	}
	setCount(r, uint64(len(fresh)))
	return nil
}

// importUsers validates all users before it inserts any. It skips those that a retried command has already inserted.
func (s *state) importUsers(c *fsmpb.ImportUsers, r *fsmpb.Result) *session.Error {
	if err := s.checkImport(c.ImportId, c.Origin); err != nil {
		return err
	}
	users, err := s.newUsers(c.Users)
	if err != nil {
		return err
	}
	s.events.system()
	for i := range users {
		s.users.serial++
		slot := s.insertUser(&users[i], s.users.serial)
		if !s.hasAccount(slot) {
			s.addOrphan(slot)
		} else if u := s.account(slot); u != nil {
			s.events.add(Event{
				Kind: EventUserImported, User: u.Name, UserAfter: &u.User, Version: u.Version, PasswordChanged: u.HasPassword,
			})
		}
	}
	setCount(r, uint64(len(users)))
	return nil
}

// newUsers validates the records of a command and returns those that the state does not have.
func (s *state) newUsers(records []*fsmpb.StoredUser) (users []decodedUser, err *session.Error) {
	if len(records) > MaxImport {
		return nil, errLimit("users")
	}
	e, names, applications := s.encoder(), map[string]bool{}, 0
	for _, m := range records {
		u, err := s.decodeUser(m, s.importBounds())
		if err != nil {
			return nil, err
		}
		if names[u.name] {
			return nil, errRecord("user")
		}
		names[u.name] = true
		if slot := s.findUser(u.name); slot != 0 {
			stored, _ := s.decodeUser(e.encodeUser(e.user(slot), &fsmpb.StoredUser{}), snapshotBounds)
			if !reflect.DeepEqual(stored, u) {
				return nil, session.ErrUserChanged()
			}
			continue
		}
		users, applications = append(users, u), applications+int(bit(u.application != nil))
	}
	return users, s.checkUserCapacity(len(users), applications)
}

// importSessions is like importUsers. The sessions get new sequence numbers.
func (s *state) importSessions(c *fsmpb.ImportSessions, r *fsmpb.Result) *session.Error {
	if err := s.checkImport(c.ImportId, c.Origin); err != nil {
		return err
	}
	sessions, err := s.newSessions(c.Sessions)
	if err != nil {
		return err
	}
	s.events.system()
	for _, n := range sessions {
		if slot := s.insertSession(n, s.sessions.lastSeq+1); s.events != nil && !s.isVisitor(s.sessions.recs.At(slot)) {
			s.reportSession(EventSessionImported, slot, func(e *Event) { e.UserAgent = n.agent })
		}
	}
	setCount(r, uint64(len(sessions)))
	return nil
}

// newSessions validates the records of a command and returns those that the state does not have.
func (s *state) newSessions(records []*fsmpb.StoredSession) ([]*decodedSession, *session.Error) {
	if len(records) > MaxImport {
		return nil, errLimit("sessions")
	}
	e, batch := s.encoder(), newSessionBatch()
	for _, m := range records {
		n, err := s.decodeSession(m, s.importBounds())
		if n.rec.user != 0 && e.user(n.rec.user).disabled() { // only snapshots hold revoked sessions
			err = errRecord("user")
		}
		if err != nil {
			return nil, err
		}
		if slot := s.findID(n.rec.id); slot != 0 {
			stored, _ := s.decodeSession(e.encodeSession(s.sessions.recs.At(slot), &fsmpb.StoredSession{}), snapshotBounds)
			if !reflect.DeepEqual(stored, n) {
				return nil, errOther("id")
			}
			continue
		}
		if err := batch.check(s, &n); err != nil {
			return nil, err
		}
		batch.add(&n)
	}
	return batch.sessions, nil
}

func (s *state) importKeys(c *fsmpb.ImportKeys) *session.Error {
	if err := s.checkImport(c.ImportId, c.Origin); err != nil {
		return err
	}
	keys := make([]importedKey, 1, 1+len(c.Keys))
	for i, record := range c.Keys {
		k, ok := s.parseKey(record, keys[i])
		if !ok {
			return errRecord("keys")
		}
		keys = append(keys, k)
	}
	if slices.ContainsFunc(c.Tombstones, func(m *fsmpb.Tombstone) bool { _, ok := decodeTombstone(m); return !ok }) {
		return errRecord("tombstones")
	}
	for _, m := range c.Tombstones {
		if t, _ := decodeTombstone(m); s.tableOf(t).Get(t.Key, s.clock) == nil {
			t.Value.number = 0 // sessions get new sequence numbers
			s.putTombstone(t)
		}
	}
	for _, k := range keys[1:] {
		s.putItem(k.app, k.db, k.item)
	}
	return nil
}
