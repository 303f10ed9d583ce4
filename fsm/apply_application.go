package fsm

import (
	"cmp"
	"strings"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

func (s *state) putApplication(c *fsmpb.PutApplication, r *fsmpb.Result) *session.Error {
	next, err := s.parseApplication(c)
	if err != nil {
		return err
	}
	if err := s.requireAdmin(c.Caller); err != nil {
		return err
	}
	old := s.findApplication(c.Name)
	slot := s.findUser(c.Name)
	switch {
	case c.Create && slot != 0:
		return s.errName(c.Name)
	case c.Create && len(s.users.applications) >= session.MaxApplications:
		return errLimit("applications")
	case !c.Create && old == nil:
		return session.ErrNoSuchApplication()
	case c.Key != nil && old != nil && s.users.recs.At(slot).disabled():
		return session.ErrUserDisabled()
	case c.Key != nil && s.isTaken(c.Key):
		return errChanged("key_hash")
	case c.Key != nil && s.sessions.n >= maxSessions:
		return errLimit("sessions")
	case c.Create:
		s.createApplication(c, next, r)
	default:
		s.changeApplication(c, old, next, r)
	}
	return nil
}

// parseApplication judges what an application is to be like.
func (s *state) parseApplication(c *fsmpb.PutApplication) (a *application, err *session.Error) {
	a = newApplication(c.Name, c.Settings, s.clock)
	if err := session.ValidateApplication(a.Application); err != nil {
		return nil, errInvalid(invalidField(err))
	}
	if c.Create && len(c.Salt) != len(a.salt) || !c.Create && len(c.Salt) != 0 || c.Create && c.Key == nil {
		return nil, errMalformed()
	}
	copy(a.salt[:], c.Salt)
	if _, p := s.policies.find(a.Policy); p == nil {
		return nil, session.ErrNoSuchPolicy()
	}
	if c.Key != nil {
		_, key := keyHash(c.Key.KeyHash)
		_, id := sessionID(c.Key.Id)
		if !key || !id {
			return nil, errMalformed()
		}
		if _, p := s.policies.find(keyPolicy(c.Key)); p == nil {
			return nil, session.ErrNoSuchPolicy()
		}
	}
	return a, nil
}

// keyPolicy is the policy of an application's key.
func keyPolicy(key *fsmpb.CreateSession) string {
	if key.Policy == "" {
		return session.DefaultPolicyName
	}
	return key.Policy
}

func (s *state) isTaken(key *fsmpb.CreateSession) bool {
	hash, _ := keyHash(key.KeyHash)
	id, _ := sessionID(key.Id)
	return s.keyTaken(hash) || s.findID(id) != 0
}

func (s *state) createApplication(c *fsmpb.PutApplication, a *application, r *fsmpb.Result) {
	a.user = s.addUser(c.Name)
	roles := uint8(roleService)
	s.changeUser(a.user, userChange{roles: &roles}, nil)
	version := s.users.recs.At(a.user).version
	s.storeApplication(a)
	setVersion(r, version)
	s.reportUser(nil, s.account(a.user), version)
	s.reportApplication(nil, a, version)
	s.makeApplicationKey(a, c.Key)
}

func (s *state) changeApplication(c *fsmpb.PutApplication, a, next *application, r *fsmpb.Result) {
	before := a.shown()
	next.CreatedAt = a.CreatedAt
	if !sameClassification(a.Application, next.Application) {
		a.generation, a.reclassifying = a.generation+1, a.memoryBytes() > 0
	}
	a.Application = next.Application
	s.storeApplication(a)
	version := s.nextVersion()
	s.mutUser(a.user).version = version
	setVersion(r, version)
	s.reportApplication(&before, a, version)
	if c.Key != nil {
		s.makeApplicationKey(a, c.Key)
	}
}

// makeApplicationKey makes the permanent session whose key opens an application's space. Limits do not count it.
func (s *state) makeApplicationKey(a *application, key *fsmpb.CreateSession) {
	index, _ := s.policies.find(keyPolicy(key))
	rec := s.newSession(a.user, index)
	rec.roles, rec.methods, rec.flags = roleService, methodService, sessionPermanent
	rec.key, _ = keyHash(key.KeyHash)
	rec.id, _ = sessionID(key.Id)
	slot := s.placeSession(rec)
	s.activity.now().logins++
	if s.events != nil {
		s.reportSession(EventLogin, slot, func(e *Event) { e.Method = "trusted" })
	}
}

func (s *state) deleteApplication(c *fsmpb.DeleteApplication, r *fsmpb.Result) *session.Error {
	if err := s.requireAdmin(c.Caller); err != nil {
		return err
	}
	a := s.findApplication(c.Name)
	switch {
	case a == nil:
		return session.ErrNoSuchApplication()
	case a.sessions > 0:
		return session.ErrApplicationInUse()
	}
	account, was, version := s.account(a.user), a.shown(), s.nextVersion()
	delete(s.users.applications, a.user)
	for _, place := range a.spaces {
		delete(s.sessions.spacePlaces, s.sessions.spaces[place].key())
	}
	for db := range a.tables {
		s.clearTable(a, db)
	}
	s.unstore(a.user)
	setVersion(r, version)
	s.reportApplication(&was, nil, version)
	s.reportUser(account, nil, version)
	return nil
}

// namedByApplication reports whether an application's sessions are made under a policy.
func (s *state) namedByApplication(policy string) bool {
	for _, a := range s.users.applications {
		if a.Policy == policy {
			return true
		}
	}
	return false
}

// knowsPeople reports whether a name can be that of an application's user: one of the applications has such users.
func (s *state) knowsPeople(person string) bool {
	people, id, _ := strings.Cut(person, session.PeopleMark)
	for _, a := range s.users.applications {
		if id != "" && people == cmp.Or(a.People, a.Name) && a.People != session.PeopleOfCluster {
			return true
		}
	}
	return false
}

// onlySwitches reports whether a change of a user disables or enables it, and nothing else. An application's user has a
// record for that alone.
func onlySwitches(c *fsmpb.PutUser) bool {
	return c.Mode == fsmpb.PutUser_MODE_UPDATE && c.Disabled != nil && c.PasswordHash == nil && c.Roles == nil &&
		c.Policies == nil && c.Md5Login == nil && c.NewName == ""
}

// errPersonName refuses an account under the name of an application's user.
func errPersonName() *session.Error {
	return session.Invalid("user", "must not contain %q: users of applications have such names", session.PeopleMark)
}
