package fsm

import (
	"cmp"

	"google.golang.org/protobuf/proto"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/appdb"
	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/fsm/internal/reject"
	"github.com/hydrastore/hydrastore/fsm/internal/table"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// AppSettings is what a node needs to prepare the commands of an application. It is immutable.
type AppSettings = appdb.Settings

// applicationOf returns the application that a session belongs to, or nil for a native session.
func (s *state) applicationOf(r *sessionRec) *appdb.Application {
	if !r.belongsToApplication() {
		return nil
	}
	return s.applications.ApplicationOf(s.sessions.optionalFieldsOf(r).group)
}

// isAnonymous reports whether r is an application session without a user.
func (s *state) isAnonymous(r *sessionRec) bool {
	a := s.applicationOf(r)
	return a != nil && string(s.users.name(r.user)) == a.AnonymousOwner()
}

// addApplication makes an account that of a new application.
func (s *state) addApplication(account userSlot, settings *AppSettings) *appdb.Application {
	a := s.applications.Add(settings)
	s.users.applications[account] = a
	s.users.storeApplicationSettings(account, a)
	return a
}

// storeApplicationSettings copies an application's settings to the record of its account, where snapshots find them.
func (us *userTable) storeApplicationSettings(account userSlot, a *appdb.Application) {
	us.arena.Replace(&us.mutable(account).details, a.Settings().Encode())
}

// AppSettingsToProto converts the configurable fields of an application.
func AppSettingsToProto(a session.Application) *fsmpb.ApplicationSettings {
	return appdb.SettingsToProto(a)
}

// AppSettings returns the settings of an application by its folded name, or nil.
func (m *Machine) AppSettings(name string) (settings *AppSettings) {
	withApplication(m, name, func(_ *appdb.Table, a *appdb.Application) { settings = a.Settings() })
	return settings
}

// Application finds an application by its folded name.
func (m *Machine) Application(name string) (found session.Application, ok bool) {
	withApplication(m, name, func(t *appdb.Table, a *appdb.Application) { found, ok = t.DescribeWithUsage(a), true })
	return found, ok
}

// Applications returns all applications in the order of their names.
func (m *Machine) Applications() []session.Application {
	return withReadLock(m, func(s *state) []session.Application { return s.applications.DescribeAll() })
}

func (s *state) putApplication(c *fsmpb.PutApplication, r *fsmpb.Result) *session.Error {
	settings, err := s.parseApplication(c)
	if err != nil {
		return err
	}
	if err := s.requireAdmin(c.Caller); err != nil {
		return err
	}
	old := s.applications.Find(c.Name)
	slot := s.users.find(c.Name)
	switch {
	case c.Create && slot != 0:
		return s.errNameInUse(c.Name)
	case c.Create && s.applications.Len() >= contract.MaxApplications:
		return reject.ClusterLimit("applications")
	case c.Create && !s.users.hasRoomFor(1):
		return errTooManyUsers()
	case !c.Create && old == nil:
		return contract.ErrNoSuchApplication()
	case old != nil && !hasExpectedSettings(old, c):
		return errStaleState(OutdatedApplication)
	case c.Key != nil && old != nil && s.users.at(slot).isDisabled():
		return contract.ErrUserDisabled()
	case c.Key != nil && s.sessions.isKeyOrIDTaken(c.Key):
		return reject.ConcurrentChange("key_hash")
	case c.Key != nil && s.sessions.n >= maxSessions:
		return reject.ClusterLimit("sessions")
	}
	if err := s.checkQuota(&settings.Application); err != nil {
		return err
	}
	if c.Create {
		slot = s.createApplication(settings, r)
	} else {
		s.changeApplication(old, settings.Application, r)
	}
	if c.Key != nil {
		s.createPermanentKey(slot, roleService, c.Key)
	}
	return nil
}

func hasExpectedSettings(a *appdb.Application, c *fsmpb.PutApplication) bool {
	return c.ExpectedSettings == nil || proto.Equal(c.ExpectedSettings, AppSettingsToProto(a.Settings().Application))
}

// parseApplication validates the settings in a PutApplication.
func (s *state) parseApplication(c *fsmpb.PutApplication) (*AppSettings, *session.Error) {
	settings := appdb.NewSettings(c.Name, c.Settings, c.Salt, s.ClockMS)
	if err := contract.ValidateApplication(settings.Application); err != nil {
		return nil, invalidField("policy", err)
	}
	if err := checkNewApplication(c); err != nil {
		return nil, err
	}
	if _, p := s.policies.find(settings.Policy); p == nil {
		return nil, contract.ErrNoSuchPolicy()
	}
	if c.Key != nil {
		if err := cmp.Or(check.KeyHash("key_hash", c.Key.KeyHash), check.SessionID("id", c.Key.Id)); err != nil {
			return nil, check.Within("key", err)
		}
		if _, p := s.policies.find(appKeyPolicyName(c.Key)); p == nil {
			return nil, contract.ErrNoSuchPolicy()
		}
	}
	return settings, nil
}

// checkNewApplication checks the fields that only the creation of an application has.
func checkNewApplication(c *fsmpb.PutApplication) *session.Error {
	if !c.Create {
		return check.That("salt", len(c.Salt) == 0, "requires create")
	}
	return cmp.Or(
		check.Len("salt", c.Salt, appdb.SaltBytes),
		check.That("key", c.Key != nil || c.Caller.GetSystem(), "is required, unless the cluster declares the application"),
	)
}

// appKeyPolicyName returns the policy name of an application key.
func appKeyPolicyName(key *fsmpb.CreateSession) string {
	if key.Policy == "" {
		return session.DefaultPolicyName
	}
	return key.Policy
}

// createApplication creates an application with its account.
func (s *state) createApplication(settings *AppSettings, r *fsmpb.Result) (account userSlot) {
	account = s.users.add(settings.Name)
	s.changeUser(account, userChange{roles: new(uint8(roleService))}, nil)
	version := s.users.at(account).version
	a := s.addApplication(account, settings)
	table.SetVersion(r, version)
	s.events.addUserEvent(nil, s.copyAccountForEvent(account), version)
	s.events.addApplicationEvent(nil, new(a.Describe()), version)
	return account
}

func (s *state) changeApplication(a *appdb.Application, to session.Application, r *fsmpb.Result) {
	before := a.Describe()
	account := s.users.find(before.Name)
	s.applications.Configure(a, to)
	s.users.storeApplicationSettings(account, a)
	version := s.nextVersion()
	s.users.mutable(account).version = version
	table.SetVersion(r, version)
	s.events.addApplicationEvent(&before, new(a.Describe()), version)
}

// classify stores the framework that a node has detected, or the end of a reclassification. It ignores a report about
// earlier settings.
func (s *state) classify(c *fsmpb.Classify, r *fsmpb.Result) {
	a := s.applications.Find(c.Application)
	if a == nil || a.Settings().Generation != c.Generation {
		return
	}
	next := a.Settings().Application
	switch {
	case c.DetectedFramework == "":
		s.applications.FinishReclassifying(a)
		s.users.storeApplicationSettings(s.users.find(c.Application), a)
	case next.Framework == "" && next.Profile == "" && len(c.DetectedFramework) <= contract.MaxApplicationNameBytes:
		next.Framework = c.DetectedFramework
		s.events.setSystemActor()
		s.changeApplication(a, next, r)
	}
}

// createPermanentKey creates the permanent session of an application key or a declared API key. Limits do not apply to
// it.
func (s *state) createPermanentKey(user userSlot, roles uint8, key *fsmpb.CreateSession) {
	index, _ := s.policies.find(appKeyPolicyName(key))
	rec := s.newSession(user, index)
	rec.key, rec.id = session.KeyHash(key.KeyHash), session.ID(key.Id)
	rec.roles, rec.methods = roles, methodService
	rec.flags = sessionPermanent
	slot := s.storeSession(rec)
	s.activity.CountLogin()
	s.emitSessionEvent(slot, Event{Kind: EventLogin, Method: "trusted"})
}

func (s *state) deleteApplication(c *fsmpb.DeleteApplication, r *fsmpb.Result) *session.Error {
	if err := s.requireAdmin(c.Caller); err != nil {
		return err
	}
	a := s.applications.Find(c.Name)
	switch {
	case a == nil:
		return contract.ErrNoSuchApplication()
	case a.SessionCount() > 0:
		return errApplicationInUse()
	}
	slot := s.users.find(c.Name)
	account, was := s.copyAccountForEvent(slot), a.Describe()
	version := s.nextVersion()
	s.applications.Delete(a)
	delete(s.users.applications, slot)
	s.deleteAccount(slot)
	table.SetVersion(r, version)
	s.events.addApplicationEvent(&was, nil, version)
	s.events.addUserEvent(account, nil, version)
	return nil
}

// applicationOfKey returns the application whose keyspace the session's key may access, or nil.
func (s *state) applicationOfKey(r *sessionRec) *appdb.Application {
	if app := s.users.applications[r.user]; app != nil && s.retainedRoles(r)&roleService != 0 {
		return app
	}
	return nil
}

// errApplicationInUse rejects deleting an application that has sessions.
func errApplicationInUse() *session.Error {
	return &session.Error{Code: session.CodeConflict, Field: "sessions",
		Message: "the application has sessions; revoke them first"}
}
