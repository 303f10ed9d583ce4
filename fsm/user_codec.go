package fsm

import (
	"cmp"
	"slices"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/appdb"
	"github.com/hydrastore/hydrastore/fsm/internal/attrs"
	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/fsm/internal/reject"
	"github.com/hydrastore/hydrastore/fsm/internal/seal"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// encodeUser overwrites m, so that a snapshot can use one message for all users.
func (e *storedRecordEncoder) encodeUser(u *userRec, m *fsmpb.StoredUser) *fsmpb.StoredUser {
	*m = fsmpb.StoredUser{
		Name: string(e.blob(u.name)), LastNumber: u.lastNumber,
		Preferences:   attrs.Blob(e.blob(u.preferences)).Proto(),
		SecondFactors: decodeSecondFactors(e.blob(u.secondFactors)),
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
	switch {
	case u.hasPin():
		pin := decodePin(e.blob(u.details))
		m.Account.Pin = &fsmpb.Pin{Issuer: pin.Issuer, Subject: pin.Subject}
	case u.flags&userHasInfo != 0:
		info := encodedUserInfo(e.blob(u.details)).decode()
		m.Account.Email, m.Account.Groups = info.Email, info.Groups
	case u.details != 0:
		m.Account.Application = &fsmpb.StoredApplication{}
		_ = m.Account.Application.UnmarshalVT(e.blob(u.details)) // AppSettings.Encode wrote it
	}
	return m
}

// decodedUser is a valid stored user that is not inserted yet.
type decodedUser struct {
	rec                      userRec // without the serial and references
	name, password, verifier string
	policies, preferences    []byte
	secondFactors, sites     []byte
	info                     encodedUserInfo
	pin                      session.Pin
	application              *AppSettings // may be nil
}

func (s *state) decodeUser(m *fsmpb.StoredUser, b recordBounds) (u decodedUser, err *session.Error) {
	isSealed := func(a *fsmpb.Attribute) bool { return !seal.IsPlaintext(a.Value) }
	err = cmp.Or(
		check.UserName("user", m.Name),
		check.Range("last_number", m.LastNumber, 0, b.counter),
		check.That("preferences", !slices.ContainsFunc(m.Preferences, isSealed), "have a sealed value"),
	)
	if err != nil {
		return u, err
	}
	u = decodedUser{name: m.Name, rec: userRec{lastNumber: m.LastNumber, createdMS: s.ClockMS, roles: roleUser}}
	if u.preferences, err = s.initialAttributes(nil, m.Preferences, contract.MaxAttributesBytes); err != nil {
		return u, withField("preferences", err)
	}
	if f := m.SecondFactors; f != nil {
		if err := cmp.Or(check.Range("version", f.Version, 1, s.version), s.checkSecondFactors(f)); err != nil {
			return u, session.Invalid("second_factors", "%s: %s", err.Field, err.Message)
		}
		u.secondFactors = encodeSecondFactors(f)
	}
	if m.Account != nil {
		err = u.decodeAccount(s, m.Account)
	}
	return u, err
}

func (u *decodedUser) decodeAccount(s *state, m *fsmpb.StoredAccount) *session.Error {
	roles, rolesErr := parseRoles("roles", m.Roles)
	if err := cmp.Or(rolesErr, check.That("roles", roles != 0, "are missing"), s.checkStoredAccount(m)); err != nil {
		return err
	}
	policies, err := s.policies.indexesOf(m.Policies)
	if err != nil {
		return err
	}
	info, infoErr := encodeUserInfo(m.Email, m.Groups)
	if infoErr != nil {
		return invalidValue("groups", infoErr)
	}
	if u.sites, err = encodeSites(m.Sites); err != nil {
		return err
	}
	if u.pin, err = decodeStoredPin(m, roles); err != nil {
		return err
	}
	u.policies, u.info = policies, info
	u.password, u.verifier = m.PasswordHash, string(m.Md5Verifier)
	u.rec.roles = roles
	u.rec.createdMS = m.CreatedMs
	u.rec.version = m.Version
	u.rec.flags = userHasAccount
	setFlag(&u.rec.flags, userDisabled, m.Disabled)
	setFlag(&u.rec.flags, userMD5Login, m.Md5Login)
	if m.Application == nil {
		return nil
	}
	if info != "" {
		return session.Invalid("groups", "are set for the account of an application")
	}
	if len(m.Sites) > 0 {
		return session.Invalid("sites", "are set for the account of an application")
	}
	u.application, err = s.decodeApplication(u.name, m.Application)
	return err
}

func (s *state) checkStoredAccount(m *fsmpb.StoredAccount) *session.Error {
	switch {
	case len(m.PasswordHash) > MaxPasswordHashBytes:
		return reject.ClusterLimit("password_hash")
	case len(m.Policies) > contract.MaxPoliciesPerUser:
		return reject.ClusterLimit("policies")
	}
	mayHaveVerifier := m.Md5Login && m.PasswordHash != ""
	return cmp.Or(
		check.Range("version", m.Version, 1, s.version),
		check.Time("created_ms", m.CreatedMs),
		check.That(verifierField, len(m.Md5Verifier) == 0 || mayHaveVerifier, "and a password are required for a verifier"),
		checkVerifier(verifierField, m.Md5Verifier),
		check.That(verifierField, s.seals.Accepts(m.Md5Verifier), "has a verifier that is sealed with an unknown key"),
	)
}

func (s *state) decodeApplication(name string, m *fsmpb.StoredApplication) (*AppSettings, *session.Error) {
	settings, err := appdb.DecodeSettings(name, m)
	_, p := s.policies.find(settings.Policy)
	err = cmp.Or(err,
		check.That("policy", p != nil, "does not exist"),
		invalidField("settings", contract.ValidateApplication(settings.Application)),
	)
	if err != nil {
		return nil, session.Invalid("application", "%s: %s", err.Field, err.Message)
	}
	return settings, nil
}

// checkUserCapacity checks that the state has room for more users, and for their applications and pins.
func (s *state) checkUserCapacity(users ...decodedUser) *session.Error {
	if !s.users.hasRoomFor(len(users)) {
		return errTooManyUsers()
	}
	applications := s.applications.Len()
	for _, u := range users {
		if u.application != nil {
			applications++
		}
	}
	if applications > contract.MaxApplications {
		return session.Invalid("application", "exceeds the limit of %d applications", contract.MaxApplications)
	}
	return s.users.checkPinsUnique(users)
}

// insertUser stores a valid user whose name is not taken.
func (s *state) insertUser(u *decodedUser, serial uint64) userSlot {
	rec := u.rec
	rec.serial = serial
	s.users.setPassword(&rec, u.password)
	s.users.setPolicies(&rec, u.policies)
	s.users.setSites(&rec, u.sites)
	s.users.setPreferences(&rec, u.preferences)
	s.users.setVerifier(&rec, []byte(u.verifier))
	s.users.setAccountInfo(&rec, u.info)
	s.users.setSecondFactors(&rec, u.secondFactors)
	slot := s.users.store(rec, []byte(u.name))
	if u.pin != (session.Pin{}) {
		s.users.setPin(slot, u.pin)
	}
	if u.application != nil {
		s.addApplication(slot, u.application)
	}
	return slot
}
