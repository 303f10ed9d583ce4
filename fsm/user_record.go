package fsm

import (
	"bytes"

	"github.com/hydrastore/hydrastore/session"
)

// UserRecord is a copy of a user's record.
type UserRecord struct {
	// Sessions excludes revoked sessions and other nodes' local ones. It may include expired ones that await removal.
	session.User
	PasswordHash string // "" = none
	Verifier     []byte // the sealed MD5 of the password; empty = none
	// NoAccount marks a user without an account: one known only from trusted logins, or a deleted user whose sessions
	// await removal. It has no password and is removed with its last session, unless it has second factors.
	NoAccount bool
}

// userRecord returns a copy of a user.
func (s *state) userRecord(slot userSlot) UserRecord {
	u := s.users.at(slot)
	treap, roots := s.sessions.treap(ofUser), s.users.links.At(slot).roots
	out := UserRecord{
		User: session.User{
			Name:  string(s.arena.Get(u.name)),
			Roles: roleSets.domain[u.roles], Disabled: u.isDisabled(), HasPassword: u.password != 0,
			MD5Login: u.allowsMD5Login(), UserInfo: s.users.accountInfo(u).decode(), Sites: decodeSites(s.arena.Get(u.sites)),
			Sessions:  int(treap.size(roots[0]) + treap.size(roots[1])),
			CreatedAt: s.WallOffset.Time(u.createdMS), Version: u.version, Pin: s.users.pinOf(u),
		},
		PasswordHash: string(s.arena.Get(u.password)), Verifier: bytes.Clone(s.arena.Get(u.verifier)),
		NoAccount: !u.hasAccount(),
	}
	for _, index := range s.arena.Get(u.policies) {
		out.Policies = append(out.Policies, s.policies.at(index).Name)
	}
	return out
}

// visibleUserRecord returns a user, without counting other nodes' local sessions.
func (m *Machine) visibleUserRecord(slot userSlot) UserRecord {
	u := stateOf(m).userRecord(slot)
	u.Sessions -= stateOf(m).sessions.countOnOtherNodes(m.self(), slot)
	return u
}

// User finds a user by its folded name.
func (m *Machine) User(name string) (UserRecord, bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	slot := stateOf(m).users.find(name)
	if slot == 0 {
		return UserRecord{}, false
	}
	return m.visibleUserRecord(slot), true
}

// ListUsers returns up to limit accounts whose names sort after the given one, in order. limit is capped at
// session.MaxPageSize+1, so callers can detect a further page.
func (m *Machine) ListUsers(after string, limit int) []UserRecord {
	limit = min(limit, session.MaxPageSize+1)
	return withReadLock(m, func(s *state) (out []UserRecord) {
		s.users.accounts.AscendGreaterOrEqual(accountIndexKey{probe: []byte(after)}, func(k accountIndexKey) bool {
			if len(out) >= limit {
				return false
			}
			if string(s.users.name(k.slot)) != after {
				out = append(out, m.visibleUserRecord(k.slot))
			}
			return true
		})
		return out
	})
}

// HasAdmin reports whether any account has role admin.
func (m *Machine) HasAdmin() bool {
	return withReadLock(m, func(s *state) bool { return s.users.admins > 0 })
}
