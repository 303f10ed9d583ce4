package fsm

import (
	"bytes"
	"slices"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

// MaxImport bounds the users, or sessions, of one command. Each entry costs a write to the disk of every server, so
// there should be few. Nobody is served meanwhile, so it matters little how long one takes.
const MaxImport = 4096

// importedUser is a user of an ImportUsers that has been judged.
type importedUser struct {
	name                                      []byte
	rec                                       userRec // without blobs
	password, verifier, policies, preferences []byte
	application                               *application // whose account it is; nil = none's
}

func (s *state) importUsers(c *fsmpb.ImportUsers, r *fsmpb.Result) {
	if !s.isFilledBy(c.ImportId, c.Origin, r) {
		return
	}
	if len(c.Users) > MaxImport {
		refuse(r, errLimit("users"))
		return
	}
	fresh, names := make([]importedUser, 0, len(c.Users)), make(map[string]bool, len(c.Users))
	for _, m := range c.Users {
		u, err := s.parseMovedUser(m)
		if err == nil && names[m.Name] {
			err = errRecord("user")
		}
		if err != nil {
			refuse(r, err)
			return
		}
		names[m.Name] = true
		switch slot := s.findUser(m.Name); {
		case slot == 0:
			fresh = append(fresh, u)
		case !s.isUser(slot, &u):
			refuse(r, session.ErrUserChanged())
			return
		}
	}
	if s.users.accounts.Len()+s.users.shells+len(fresh) > maxSessions {
		refuse(r, errLimit("users"))
		return
	}
	s.events.system()
	for i := range fresh {
		s.recordUser(&fresh[i])
	}
	setCount(r, uint64(len(fresh)))
}

// parseMovedUser judges a user as a restore does.
func (s *state) parseMovedUser(m *fsmpb.StoredUser) (u importedUser, err *session.Error) {
	if !validUserName(m.Name) {
		return u, errRecord("user")
	}
	if m.LastNumber > maxMoved {
		return u, errRecord("last_number")
	}
	if slices.ContainsFunc(m.Preferences, func(a *fsmpb.Attribute) bool { return !inTheOpen(a.Value) }) {
		return u, errRecord("preferences")
	}
	if u.preferences, err = s.firstAttributes(nil, m.Preferences, session.MaxAttributesBytes); err != nil {
		return u, about("preferences", err)
	}
	u.name = []byte(m.Name)
	u.rec = userRec{lastNumber: m.LastNumber, createdMS: s.clock, roles: roleUser}
	if m.Account == nil {
		return u, nil
	}
	err = s.parseMovedAccount(m.Account, &u)
	return u, err
}

func (s *state) parseMovedAccount(m *fsmpb.StoredAccount, u *importedUser) (err *session.Error) {
	var known bool
	u.rec.roles, known = roleBits(m.Roles)
	switch {
	case !known || u.rec.roles == 0:
		return errRecord("roles")
	case m.Version == 0 || m.Version > s.version:
		return errRecord("version")
	case m.CreatedMs < 0 || m.CreatedMs > MaxClockMS:
		return errRecord("created_ms")
	case len(m.PasswordHash) > MaxPasswordHashBytes:
		return errLimit("password_hash")
	case len(m.Policies) > session.MaxPoliciesPerUser:
		return errLimit("policies")
	case len(m.Md5Verifier) > 0 && (!m.Md5Login || m.PasswordHash == ""), !s.validVerifier(m.Md5Verifier):
		return errRecord(verifierField)
	}
	if u.policies, err = s.policyIndexes(m.Policies); err != nil {
		return errRecord("policies")
	}
	u.rec.flags, u.rec.createdMS, u.rec.version = userStored, m.CreatedMs, m.Version
	if m.Disabled {
		u.rec.flags |= userDisabled
	}
	if m.Md5Login {
		u.rec.flags |= userMD5
	}
	u.password, u.verifier = []byte(m.PasswordHash), m.Md5Verifier
	if m.Application != nil {
		var ok bool
		if u.application, ok = s.parseMovedApplication(string(u.name), m.Application); !ok {
			return errRecord("application")
		}
	}
	return nil
}

// isUser tells whether a user is recorded just so.
func (s *state) isUser(slot uint32, u *importedUser) bool {
	rec := s.users.recs.At(slot)
	return rec.lastNumber == u.rec.lastNumber && rec.version == u.rec.version && rec.roles == u.rec.roles &&
		rec.flags == u.rec.flags &&
		(!u.rec.stored() || rec.createdMS == u.rec.createdMS) &&
		bytes.Equal(s.arena.Get(rec.password), u.password) &&
		bytes.Equal(s.arena.Get(rec.verifier), u.verifier) &&
		bytes.Equal(s.arena.Get(rec.policies), u.policies) &&
		bytes.Equal(s.arena.Get(rec.preferences), u.preferences) &&
		bytes.Equal(s.arena.Get(rec.application), u.application.encode())
}

// recordUser stores a user. Everything has been judged.
func (s *state) recordUser(u *importedUser) {
	s.users.serial++
	rec := u.rec
	rec.serial = s.users.serial
	rec.password, rec.verifier = s.arena.Put(u.password), s.arena.Put(u.verifier)
	rec.policies, rec.preferences = s.arena.Put(u.policies), s.arena.Put(u.preferences)
	s.countVerifier(u.verifier, 1)
	slot := s.placeUser(rec, u.name)
	if !rec.stored() {
		s.addOrphan(slot)
		return
	}
	if u.application != nil {
		u.application.user = slot
		s.storeApplication(u.application)
	}
	if s.events != nil {
		after := s.userRecord(slot)
		s.events.add(
			Event{
				Kind:            EventUserImported,
				User:            after.Name,
				UserAfter:       &after.User,
				Version:         rec.version,
				PasswordChanged: rec.password != 0,
			},
		)
	}
}
