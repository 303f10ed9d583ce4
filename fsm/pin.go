package fsm

import (
	"cmp"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/budget"
	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// The first login of a provider's user creates an account that is pinned to the issuer and the subject. From then on
// the name admits only that subject, and the subject has only that name (docs/adr/0175).

// pinIndexBytes is the memory of an entry in userTable.bySubject. It is part of the replicated rules.
const pinIndexBytes = 48

func (u *userRec) hasPin() bool { return u.flags&userHasPin != 0 }

// hasPin reports whether the user in slot is pinned. It returns false for slot 0.
func (us *userTable) hasPin(slot userSlot) bool { return slot != 0 && us.at(slot).hasPin() }

// parsePin validates m, which may be nil. The zero Pin means none.
func parsePin(m *fsmpb.Pin) (session.Pin, *session.Error) {
	if m == nil {
		return session.Pin{}, nil
	}
	err := contract.ValidateLoginIdentity(session.ProviderIdentity{Issuer: m.Issuer, Subject: m.Subject})
	return session.Pin{Issuer: m.Issuer, Subject: m.Subject}, invalidValue("pin", err)
}

func pinHash(p session.Pin) contract.ProviderIdentityHash {
	return contract.SubjectHash(session.ProviderIdentity{Issuer: p.Issuer, Subject: p.Subject})
}

// encodePin returns the length of the issuer in one byte, the issuer and the subject.
func encodePin(p session.Pin) []byte {
	return append([]byte{byte(len(p.Issuer))}, p.Issuer+p.Subject...)
}

func decodePin(b []byte) session.Pin {
	end := 1 + int(b[0])
	return session.Pin{Issuer: string(b[1:end]), Subject: string(b[end:])}
}

// pinOf returns the pin of a user, or the zero Pin.
func (us *userTable) pinOf(u *userRec) session.Pin {
	if !u.hasPin() {
		return session.Pin{}
	}
	return decodePin(us.arena.Get(u.details))
}

// setPin pins a user that has no details to a subject that has no user.
func (us *userTable) setPin(slot userSlot, p session.Pin) {
	u := us.mutable(slot)
	us.arena.Replace(&u.details, encodePin(p))
	u.flags |= userHasPin
	us.bySubject.Put(pinHash(p), slot)
}

// releasePin removes the pin of a user, if it has one.
func (us *userTable) releasePin(slot userSlot) {
	if !us.hasPin(slot) {
		return
	}
	u := us.mutable(slot)
	us.bySubject.Delete(pinHash(us.pinOf(u)))
	us.arena.Replace(&u.details, nil)
	u.flags &^= userHasPin
}

// checkPin checks that a subject may log in as the user in slot, which is 0 without a record.
func (s *state) checkPin(slot userSlot, p session.Pin) *session.Error {
	pinned := s.users.bySubject.Get(pinHash(p))
	switch {
	case pinned != 0 && s.users.at(pinned).isDisabled():
		return contract.ErrUserDisabled()
	case pinned != 0 && pinned != slot:
		return contract.ErrSubjectHasOtherName()
	case pinned == 0 && slot != 0 && (s.users.at(slot).outlivesSessions() || s.hasActiveNativeSession(slot)):
		return contract.ErrNameOfOtherUser()
	}
	return nil
}

// hasActiveNativeSession ignores the sessions of applications. One in the realm of the cluster may name a provider's
// user who has not logged in here yet.
func (s *state) hasActiveNativeSession(user userSlot) bool {
	for _, head := range s.users.links.At(user).heads {
		for slot := head; slot != 0; slot = s.nextOfUser(slot, allPolicies) {
			if !s.sessions.at(slot).belongsToApplication() && s.isActive(slot) {
				return true
			}
		}
	}
	return false
}

// pinGrowthBytes returns the memory that a login needs for its pin.
func (s *state) pinGrowthBytes(c *fsmpb.CreateSession, l *loginRequest) int {
	if l.pin == (session.Pin{}) || s.users.hasPin(l.user) {
		return 0
	}
	return budget.UserRecordBytes + pinIndexBytes + len(c.User) + len(encodePin(l.pin))
}

// createPinnedAccount creates the account of a user that checkPin has accepted.
func (s *state) createPinnedAccount(slot userSlot, p session.Pin) {
	// These may be left from an earlier user with this name.
	s.users.setPreferences(s.users.mutable(slot), nil)
	s.setupLinks.Delete(string(s.users.name(slot)))

	s.changeUser(slot, userChange{}, nil)
	s.users.setPin(slot, p)
	s.events.addUserEvent(nil, s.copyAccountForEvent(slot), s.users.at(slot).version)
}

// decodeStoredPin validates the pin of a stored account, which then has nothing that the provider decides.
func decodeStoredPin(m *fsmpb.StoredAccount, roles uint8) (session.Pin, *session.Error) {
	p, err := parsePin(m.Pin)
	hasRights := roles != roleUser || len(m.Policies) > 0 || len(m.Sites) > 0 || m.Application != nil
	hasDetails := m.PasswordHash != "" || m.Md5Login || m.Email != "" || len(m.Groups) > 0
	isBare := !hasRights && !hasDetails
	return p, cmp.Or(err, check.That("pin", m.Pin == nil || isBare, "is set for an account with other settings"))
}

// checkPinsUnique checks that users, which are not inserted yet, share no subject with each other or with the state.
func (us *userTable) checkPinsUnique(users []decodedUser) *session.Error {
	seen := map[session.Pin]bool{}
	for i := range users {
		p := users[i].pin
		if p == (session.Pin{}) {
			continue
		}
		if seen[p] || us.bySubject.Get(pinHash(p)) != 0 {
			return session.Invalid("pin", "is that of another user")
		}
		seen[p] = true
	}
	return nil
}

// changesPinnedSettings reports whether c does more than disable, enable or rename a user.
func changesPinnedSettings(c *fsmpb.PutUser) bool {
	return c.PasswordHash != nil || changesRights(c) || changesUserInfo(c)
}

// errPinnedUser rejects a login or a change that only the identity provider may make.
func errPinnedUser() *session.Error {
	return &session.Error{Code: session.CodeForbidden, Field: "user",
		Message: "this user belongs to an identity provider, and logs in only there. An admin can disable or rename the " +
			"user, or release the name with hydrastore user delete"}
}
