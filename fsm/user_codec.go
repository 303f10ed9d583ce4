package fsm

import (
	"slices"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// encodeUser overwrites m, so that a snapshot can use one message for all users.
func (e *storedRecordEncoder) encodeUser(u *userRec, m *fsmpb.StoredUser) *fsmpb.StoredUser {
	*m = fsmpb.StoredUser{
		Name: string(e.blob(u.name)), LastNumber: u.lastNumber,
		Preferences:   attributeBlobToProto(e.blob(u.preferences)),
		SecondFactors: decodeSecondFactors(e.blob(u.factors)),
	}
	if !u.hasAccount() {
		return m
	}
	m.Account = &fsmpb.StoredAccount{
		PasswordHash: string(e.blob(u.password)), Md5Verifier: e.blob(u.verifier), Md5Login: u.allowsMD5Login(),
		Roles: roleSets.proto[u.roles], Disabled: u.isDisabled(), CreatedMs: u.createdMS, Version: u.version,
		Sites: decodeSites(e.blob(u.sites)),
	}
	for _, index := range e.blob(u.policies) {
		m.Account.Policies = append(m.Account.Policies, e.policies[index])
	}
	if u.flags&userHasInfo != 0 {
		info := encodedUserInfo(e.blob(u.details)).decode()
		m.Account.Email, m.Account.Groups = info.Email, info.Groups
	} else if u.details != 0 {
		m.Account.Application = &fsmpb.StoredApplication{}
		_ = m.Account.Application.UnmarshalVT(e.blob(u.details)) // application.encode wrote it
	}
	return m
}

// encode returns a marshalled fsmpb.StoredApplication.
func (a *application) encode() []byte {
	out, _ := (&fsmpb.StoredApplication{
		Settings: AppSettingsToProto(a.Application), Salt: a.salt[:], CreatedMs: a.CreatedAt.UnixMilli(),
		Generation: a.generation, Reclassifying: a.reclassifying,
	}).MarshalVT() // fails only for a wrong buffer size
	return out
}

// decodedUser is a valid stored user that is not inserted yet.
type decodedUser struct {
	rec                      userRec // without the serial and references
	name, password, verifier string
	policies, preferences    []byte
	factors, sites           []byte
	info                     encodedUserInfo
	application              *application // may be nil
}

func (s *state) decodeUser(m *fsmpb.StoredUser, b recordDecodeLimits) (u decodedUser, err *session.Error) {
	switch {
	case !validUserName(m.Name):
		return u, errInvalidStoredRecord("user")
	case m.LastNumber > b.counter:
		return u, errInvalidStoredRecord("last_number")
	case slices.ContainsFunc(m.Preferences, func(a *fsmpb.Attribute) bool { return !isUnsealed(a.Value) }):
		return u, errInvalidStoredRecord("preferences")
	}
	u = decodedUser{name: m.Name, rec: userRec{lastNumber: m.LastNumber, createdMS: s.clock, roles: roleUser}}
	if u.preferences, err = s.buildInitialAttributeBlob(nil, m.Preferences, contract.MaxAttributesBytes); err != nil {
		return u, withField("preferences", err)
	}
	if f := m.SecondFactors; f != nil && (f.Version == 0 || f.Version > s.version || s.checkSecondFactors(f) != nil) {
		return u, errInvalidStoredRecord("second_factors")
	}
	u.factors = encodeSecondFactors(m.SecondFactors)
	if m.Account != nil {
		err = u.decodeAccount(s, m.Account)
	}
	return u, err
}

func (u *decodedUser) decodeAccount(s *state, m *fsmpb.StoredAccount) (err *session.Error) {
	roles, known := roleSets.toBitmask(m.Roles)
	switch {
	case !known || roles == 0:
		return errInvalidStoredRecord("roles")
	case m.Version == 0 || m.Version > s.version:
		return errInvalidStoredRecord("version")
	case !validTime(m.CreatedMs):
		return errInvalidStoredRecord("created_ms")
	case len(m.PasswordHash) > MaxPasswordHashBytes:
		return errClusterLimit("password_hash")
	case len(m.Policies) > contract.MaxPoliciesPerUser:
		return errClusterLimit("policies")
	case len(m.Md5Verifier) > 0 && (!m.Md5Login || m.PasswordHash == ""), !s.isValidSealedMD5Hash(m.Md5Verifier):
		return errInvalidStoredRecord(verifierField)
	}
	if u.policies, err = s.policyIndexes(m.Policies); err != nil {
		return errInvalidStoredRecord("policies")
	}
	var valid bool
	if u.info, valid = encodeUserInfo(m.Email, m.Groups); !valid || u.info != "" && m.Application != nil {
		return errInvalidStoredRecord("groups")
	}
	if u.sites, valid = encodeSites(m.Sites); !valid || (len(m.Sites) > 0 && m.Application != nil) {
		return errInvalidStoredRecord("sites")
	}
	u.rec.roles, u.rec.createdMS, u.rec.version = roles, m.CreatedMs, m.Version
	u.rec.flags = userStored | userDisabled*boolToByte(m.Disabled) | userMD5*boolToByte(m.Md5Login)
	u.password, u.verifier = m.PasswordHash, string(m.Md5Verifier)
	if m.Application != nil {
		u.application, err = s.decodeApplication(u.name, m.Application)
	}
	return err
}

func (s *state) decodeApplication(name string, m *fsmpb.StoredApplication) (*application, *session.Error) {
	a := newApplication(name, m.Settings, m.CreatedMs)
	if _, p := s.policies.find(a.Policy); p == nil || len(m.Salt) != len(a.salt) || !validTime(m.CreatedMs) ||
		contract.ValidateApplication(a.Application) != nil {
		return nil, errInvalidStoredRecord("application")
	}
	a.salt, a.generation, a.reclassifying = [32]byte(m.Salt), max(m.Generation, 1), m.Reclassifying
	return a, nil
}

// checkUserCapacity reports whether more users, and applications among them, fit into the state.
func (s *state) checkUserCapacity(users, applications int) *session.Error {
	switch {
	case s.users.accounts.Len()+s.users.shells+users > maxSessions:
		return errClusterLimit("users")
	case len(s.users.applications)+applications > contract.MaxApplications:
		return errInvalidStoredRecord("application")
	}
	return nil
}

// insertUser stores a valid user whose name is not taken.
func (s *state) insertUser(u *decodedUser, serial uint64) (slot uint32) {
	rec := u.rec
	rec.serial, rec.password, rec.verifier = serial, s.arena.Put([]byte(u.password)), s.arena.Put([]byte(u.verifier))
	rec.policies, rec.preferences = s.arena.Put(u.policies), s.arena.Put(u.preferences)
	rec.sites = s.arena.Put(u.sites)
	s.setAccountInfo(&rec, u.info)
	s.setSecondFactors(&rec, u.factors)
	s.adjustSealKeyUseCount([]byte(u.verifier), 1)
	if slot = s.storeUser(rec, []byte(u.name)); u.application != nil {
		u.application.user = slot
		s.writeApplicationToAccount(u.application)
	}
	return slot
}
