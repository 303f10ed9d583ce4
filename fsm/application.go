package fsm

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/google/btree"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/kvstore"
	"github.com/hydrastore/hydrastore/session"
)

// application is a service account that keeps sessions of its own. What it is like is a blob beside the account's
// record.
type application struct {
	session.Application      // Sessions is not kept up
	salt                     [32]byte
	user                     uint32 // its account
	visitors                 string // the user that those sessions belong to which are nobody's
	sessions                 int    // recorded
	spaces                   []uint32
	settings                 *Settings
	generation               uint64 // see sameClassification
	reclassifying            bool
	userSessions, unreadable int
	sessionBytes             int64
	anonymous                *btree.BTreeG[uint64] // the sequence numbers of its anonymous sessions

	tables      [databaseCount]kvstore.Table
	expiries    [databaseCount]int64 // of the tables, as in users.expiries
	notifyFlags string               // keyspace.NotifySetting
}

// Settings is what a node needs to prepare the commands of an application. It is immutable.
type Settings struct {
	session.Application          // without Sessions and Usage
	Salt                [32]byte // see HashName
	Generation          uint64   // for fsmpb.Transaction and fsmpb.Classify
	Reclassifying       bool     // stored keys may not match the settings yet
}

// space is a part of an application's sessions. What its record says of it never changes, so that snapshots read it
// beside applies.
type space struct {
	of       *application // of which snapshots read the account's slot alone
	database uint8
	prefix   string
	sessions *btree.BTreeG[uint64] // their sequence numbers
	expiring int                   // those with a TTL
}

type spaceKey struct {
	user     uint32
	database uint8
	prefix   string
}

// spaceOf returns the space for a new session, and makes it if need be. Where an application has too many prefixes
// already the session has none.
func (s *state) spaceOf(a *application, database uint8, prefix string) uint32 {
	ss := &s.sessions
	if place, known := ss.spacePlaces[spaceKey{a.user, database, prefix}]; known &&
		(prefix == "" || ss.spaces[place].sessions.Len() > 0) {
		return place
	}
	used := 0
	for _, place := range a.spaces {
		if sp := ss.spaces[place]; sp.database == database && sp.prefix != "" && sp.sessions.Len() > 0 {
			used++
		}
	}
	if used >= session.MaxPrefixes {
		prefix = ""
	}
	key := spaceKey{a.user, database, prefix}
	if place, known := ss.spacePlaces[key]; known {
		return place
	}
	return ss.addSpace(&space{
		of: a, database: database, prefix: strings.Clone(prefix), sessions: btree.NewOrderedG[uint64](accountsDegree),
	})
}

// addSpace reuses the index of an empty space once the application has many, since clients choose prefixes.
func (ss *sessions) addSpace(sp *space) (index uint32) {
	a := sp.of
	empty := slices.IndexFunc(a.spaces, func(i uint32) bool { return ss.spaces[i].sessions.Len() == 0 })
	if empty >= 0 && len(a.spaces) > session.MaxPrefixes {
		index = a.spaces[empty]
		delete(ss.spacePlaces, ss.spaces[index].key())
		ss.spaces = slices.Clone(ss.spaces) // snapshots share the slice
		ss.spaces[index] = sp
	} else {
		index = uint32(len(ss.spaces))
		ss.spaces, a.spaces = append(ss.spaces, sp), append(a.spaces, index)
	}
	ss.spacePlaces[sp.key()] = index
	return index
}

func (sp *space) key() spaceKey { return spaceKey{sp.of.user, sp.database, sp.prefix} }

// addToSpace indexes and accounts the session of an application; removeFromSpace undoes that.
func (s *state) addToSpace(r *sessionRec) {
	s.updateSpace(r, 1, (*btree.BTreeG[uint64]).ReplaceOrInsert)
}
func (s *state) removeFromSpace(r *sessionRec) { s.updateSpace(r, -1, (*btree.BTreeG[uint64]).Delete) }

func (s *state) updateSpace(r *sessionRec, sign int, update func(*btree.BTreeG[uint64], uint64) (uint64, bool)) {
	if !r.ofApplication() {
		return
	}
	x := s.extrasOf(r)
	sp := s.sessions.spaces[x.space]
	if update(sp.sessions, r.seq); !s.isVisitor(r) {
		sp.of.userSessions += sign
	} else if !s.isUnreadable(r) {
		update(sp.of.anonymous, r.seq)
	}
	sp.of.unreadable += sign * int(bit(s.isUnreadable(r)))
	sp.expiring += sign * int(bit(x.idleMS != 0))
	sp.of.sessions += sign
	sp.of.sessionBytes += int64(sign) * sessionSize(s.arena.Get(x.value))
}

// applicationOf returns the application that a session belongs to, nil when a key opens it.
func (s *state) applicationOf(r *sessionRec) *application {
	if !r.ofApplication() {
		return nil
	}
	return s.sessions.spaces[s.extrasOf(r).space].of
}

// isVisitor reports whether a session is an application's and nobody's.
func (s *state) isVisitor(r *sessionRec) bool {
	a := s.applicationOf(r)
	return a != nil && string(s.userName(r.user)) == a.visitors
}

// findApplication returns the application of a folded name, nil when there is none.
func (s *state) findApplication(name string) *application {
	if len(s.users.applications) == 0 {
		return nil
	}
	return s.users.applications[s.findUser(name)]
}

// storeApplication puts what an application is like beside the record of its account, in place of what stood there.
func (s *state) storeApplication(a *application) {
	a.visitors = a.Name + session.PeopleMark
	a.settings = &Settings{
		Application: a.Application, Salt: a.salt, Generation: a.generation, Reclassifying: a.reclassifying,
	}
	if a.anonymous == nil {
		a.anonymous = btree.NewOrderedG[uint64](accountsDegree)
	}
	u := s.mutUser(a.user)
	s.arena.Drop(u.application, s.shared)
	u.application = s.arena.Put(a.encode())
	s.users.applications[a.user] = a
}

// SettingsToProto returns what an admin chooses of an application.
func SettingsToProto(a session.Application) *fsmpb.ApplicationSettings {
	return &fsmpb.ApplicationSettings{
		Policy: a.Policy, UserField: a.UserField, Realm: a.People, SessionPatterns: slices.Clone(a.SessionPatterns),
		MaxMemoryBytes: a.MaxMemoryBytes, Eviction: string(a.Eviction), ScriptsDisabled: a.ScriptsDisabled,
		Framework: a.Framework, Profile: a.Profile,
	}
}

func newApplication(name string, m *fsmpb.ApplicationSettings, createdMS int64) *application {
	return &application{generation: 1, Application: session.Application{
		Name: name, Policy: m.GetPolicy(), UserField: m.GetUserField(), People: m.GetRealm(),
		SessionPatterns: slices.Clone(m.GetSessionPatterns()), MaxMemoryBytes: m.GetMaxMemoryBytes(),
		Eviction: session.Eviction(m.GetEviction()), ScriptsDisabled: m.GetScriptsDisabled(),
		Framework: m.GetFramework(), Profile: m.GetProfile(), CreatedAt: time.UnixMilli(createdMS).UTC(),
	}}
}

// shown is the application as others see it.
func (a *application) shown() session.Application {
	out := a.Application
	out.SessionPatterns, out.Sessions = slices.Clone(a.SessionPatterns), a.sessions
	return out
}

// ApplicationOf returns the settings of the application that a key opens, or nil.
func (m *Machine) ApplicationOf(key session.KeyHash) *Settings {
	m.mu.RLock()
	defer m.mu.RUnlock()
	if a := m.openedBy(key); a != nil {
		return a.settings
	}
	return nil
}

// Application finds an application by its folded name.
func (m *Machine) Application(name string) (a session.Application, ok bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	of := m.state.findApplication(name)
	if of == nil {
		return a, false
	}
	return m.state.describe(m.state.memoryUse(), of), true
}

// Applications returns all applications in the order of their names.
func (m *Machine) Applications() []session.Application {
	return reading(m, func(s *state) []session.Application {
		out := make([]session.Application, 0, len(s.users.applications))
		use := s.memoryUse()
		for _, a := range s.users.applications { // sorted below
			out = append(out, s.describe(use, a))
		}
		slices.SortFunc(out, func(a, b session.Application) int { return strings.Compare(a.Name, b.Name) })
		return out
	})
}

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
