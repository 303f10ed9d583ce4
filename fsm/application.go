package fsm

import (
	"cmp"
	"crypto/sha256"
	"slices"
	"strings"
	"time"

	"github.com/google/btree"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/fsm/internal/kvstore"
	"github.com/hydrastore/hydrastore/fsm/internal/reject"
	"github.com/hydrastore/hydrastore/fsm/internal/table"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/username"
	"github.com/hydrastore/hydrastore/session"
)

// application is a service account with a keyspace. Its settings are stored as a blob in the account's record.
type application struct {
	session.Application      // Sessions is not maintained
	salt                     [32]byte
	user                     uint32 // its account
	anonymousOwner           string // name of the pseudo-user that owns the application's anonymous sessions
	sessions                 int    // stored sessions
	spaces                   []uint32
	settings                 *AppSettings
	generation               uint64 // see sameSessionDetectionSettings
	reclassifying            bool
	userSessions, unreadable int
	sessionBytes             int64
	evictionOrder            *btree.BTreeG[evictionRank] // of its anonymous sessions

	tables      [databaseCount]kvstore.Table
	expiries    [databaseCount]int64 // of the tables, as in users.expiries
	notifyFlags string               // keyspace.NotifySetting
}

// AppSettings is what a node needs to prepare the commands of an application. It is immutable.
type AppSettings struct {
	session.Application          // without Sessions and Usage
	Salt                [32]byte // see HashKeyName
	Generation          uint64   // for fsmpb.Transaction and fsmpb.Classify
	// the settings changed, and stored keys are still being reclassified as sessions or plain keys
	Reclassifying bool
}

// sessionPrefixGroup holds an application's sessions with one database and prefix. Its identifying fields are
// immutable, so snapshots can read them concurrently with Apply.
type sessionPrefixGroup struct {
	app      *application // snapshots read only its account slot
	database uint8
	prefix   string
	sessions *btree.BTreeG[uint64] // their sequence numbers
	expiring int                   // those with a TTL
}

type prefixGroupKey struct {
	user     uint32
	database uint8
	prefix   string
}

// ensurePrefixGroup returns the index of the sessionPrefixGroup for a new session, creating the group if needed. If the
// application already has too many key prefixes, the session joins the group with the empty prefix.
func (s *state) ensurePrefixGroup(a *application, database uint8, prefix string) uint32 {
	ss := &s.sessions
	if index, known := ss.spaceIndexes[prefixGroupKey{a.user, database, prefix}]; known &&
		(prefix == "" || ss.spaces[index].sessions.Len() > 0) {
		return index
	}
	used := 0
	for _, index := range a.spaces {
		if sp := ss.spaces[index]; sp.database == database && sp.prefix != "" && sp.sessions.Len() > 0 {
			used++
		}
	}
	if used >= contract.MaxPrefixes {
		prefix = ""
	}
	key := prefixGroupKey{a.user, database, prefix}
	if index, known := ss.spaceIndexes[key]; known {
		return index
	}
	return ss.addPrefixGroup(&sessionPrefixGroup{
		app: a, database: database, prefix: strings.Clone(prefix), sessions: btree.NewOrderedG[uint64](accountsDegree),
	})
}

// addPrefixGroup stores a sessionPrefixGroup and returns its index. Once the application has many groups, it reuses the
// index of an empty one, because clients can create any number of prefixes.
func (ss *sessionTable) addPrefixGroup(sp *sessionPrefixGroup) (index uint32) {
	a := sp.app
	empty := slices.IndexFunc(a.spaces, func(i uint32) bool { return ss.spaces[i].sessions.Len() == 0 })
	if empty >= 0 && len(a.spaces) > contract.MaxPrefixes {
		index = a.spaces[empty]
		delete(ss.spaceIndexes, ss.spaces[index].key())
		ss.spaces = slices.Clone(ss.spaces) // snapshots share the slice
		ss.spaces[index] = sp
	} else {
		index = uint32(len(ss.spaces))
		ss.spaces, a.spaces = append(ss.spaces, sp), append(a.spaces, index)
	}
	ss.spaceIndexes[sp.key()] = index
	return index
}

func (sp *sessionPrefixGroup) key() prefixGroupKey {
	return prefixGroupKey{sp.app.user, sp.database, sp.prefix}
}

// addToPrefixGroup adds an application's session to the index for its key prefix and to the eviction order, and counts
// its memory.
func (s *state) addToPrefixGroup(r *sessionRec) {
	if !r.belongsToApplication() {
		return
	}
	group := s.sessions.spaces[s.optionalFieldsOf(r).space]
	group.sessions.ReplaceOrInsert(r.seq)
	s.addToEvictionOrder(r)
	s.adjustGroupCounts(group, r, 1)
}

// removeFromPrefixGroup undoes addToPrefixGroup.
func (s *state) removeFromPrefixGroup(r *sessionRec) {
	if !r.belongsToApplication() {
		return
	}
	group := s.sessions.spaces[s.optionalFieldsOf(r).space]
	group.sessions.Delete(r.seq)
	s.removeFromEvictionOrder(r)
	s.adjustGroupCounts(group, r, -1)
}

// adjustGroupCounts adds delta (1 or -1) to the counters of a group and its application that include r.
func (s *state) adjustGroupCounts(group *sessionPrefixGroup, r *sessionRec, delta int) {
	app := group.app
	app.sessions += delta
	app.sessionBytes += int64(delta) * sessionSize(s.storedValue(r).OriginalLen())
	if !s.isAnonymous(r) {
		app.userSessions += delta
	}
	if s.hasUnparsableSessionValue(r) {
		app.unreadable += delta
	}
	if s.optionalFieldsOf(r).idleMS != 0 {
		group.expiring += delta
	}
}

// applicationOf returns the application that a session belongs to, or nil for a native session.
func (s *state) applicationOf(r *sessionRec) *application {
	if !r.belongsToApplication() {
		return nil
	}
	return s.sessions.spaces[s.optionalFieldsOf(r).space].app
}

// isAnonymous reports whether r is an application session without a user.
func (s *state) isAnonymous(r *sessionRec) bool {
	a := s.applicationOf(r)
	return a != nil && string(s.userName(r.user)) == a.anonymousOwner
}

// findApplication returns the application with a folded name, or nil.
func (s *state) findApplication(name string) *application {
	if len(s.users.applications) == 0 {
		return nil
	}
	return s.users.applications[s.findUser(name)]
}

// writeApplicationToAccount writes the application's settings to its account record.
func (s *state) writeApplicationToAccount(a *application) {
	a.anonymousOwner = a.Name + username.RealmSeparator
	a.settings = &AppSettings{
		Application: a.Application, Salt: a.salt, Generation: a.generation, Reclassifying: a.reclassifying,
	}
	if a.evictionOrder == nil {
		a.evictionOrder = btree.NewG(accountsDegree, evictionRank.less)
	}
	u := s.mutableUser(a.user)
	s.arena.Replace(&u.details, a.encode())
	s.users.applications[a.user] = a
}

// AppSettingsToProto converts the configurable fields of an application.
func AppSettingsToProto(a session.Application) *fsmpb.ApplicationSettings {
	return &fsmpb.ApplicationSettings{
		Policy: a.Policy, UserField: a.UserField, Realm: a.Realm, SessionPatterns: slices.Clone(a.SessionPatterns),
		MaxMemoryBytes: a.MaxMemoryBytes, Eviction: string(a.Eviction), ScriptsDisabled: a.ScriptsDisabled,
		Framework: a.Framework, Profile: a.Profile,
	}
}

func newApplication(name string, m *fsmpb.ApplicationSettings, createdMS int64) *application {
	return &application{generation: 1, Application: session.Application{
		Name: name, Policy: m.GetPolicy(), UserField: m.GetUserField(), Realm: m.GetRealm(),
		SessionPatterns: slices.Clone(m.GetSessionPatterns()), MaxMemoryBytes: m.GetMaxMemoryBytes(),
		Eviction: session.Eviction(m.GetEviction()), ScriptsDisabled: m.GetScriptsDisabled(),
		Framework: m.GetFramework(), Profile: m.GetProfile(), CreatedAt: time.UnixMilli(createdMS).UTC(),
	}}
}

// publicCopy returns a copy of the application for callers outside the package.
func (a *application) publicCopy() session.Application {
	out := a.Application
	out.SessionPatterns, out.Sessions = slices.Clone(a.SessionPatterns), a.sessions
	return out
}

// AppSettingsByKey returns the settings of the application that a key belongs to, or nil.
func (m *Machine) AppSettingsByKey(key session.KeyHash) *AppSettings {
	m.mu.RLock()
	defer m.mu.RUnlock()
	if a := m.applicationByKey(key); a != nil {
		return a.settings
	}
	return nil
}

// Application finds an application by its folded name.
func (m *Machine) Application(name string) (a session.Application, ok bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	app := m.state.findApplication(name)
	if app == nil {
		return a, false
	}
	return m.state.applicationWithUsage(m.state.memoryUse(), app), true
}

// Applications returns all applications in the order of their names.
func (m *Machine) Applications() []session.Application {
	return withReadLock(m, func(s *state) []session.Application {
		out := make([]session.Application, 0, len(s.users.applications))
		use := s.memoryUse()
		for _, a := range s.users.applications { // sorted below
			out = append(out, s.applicationWithUsage(use, a))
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
		return s.errNameInUse(c.Name)
	case c.Create && len(s.users.applications) >= contract.MaxApplications:
		return reject.ClusterLimit("applications")
	case !c.Create && old == nil:
		return contract.ErrNoSuchApplication()
	case c.Key != nil && old != nil && s.users.recs.At(slot).isDisabled():
		return contract.ErrUserDisabled()
	case c.Key != nil && s.isSessionKeyOrIDTaken(c.Key):
		return reject.ConcurrentChange("key_hash")
	case c.Key != nil && s.sessions.n >= maxSessions:
		return reject.ClusterLimit("sessions")
	case c.Create:
		s.createApplication(c, next, r)
	default:
		s.changeApplication(c, old, next, r)
	}
	return nil
}

// parseApplication validates the settings in a PutApplication.
func (s *state) parseApplication(c *fsmpb.PutApplication) (a *application, err *session.Error) {
	a = newApplication(c.Name, c.Settings, s.ClockMS)
	if err := contract.ValidateApplication(a.Application); err != nil {
		return nil, invalidField("policy", err)
	}
	if err := checkNewApplication(c); err != nil {
		return nil, err
	}
	copy(a.salt[:], c.Salt)
	if _, p := s.policies.find(a.Policy); p == nil {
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
	return a, nil
}

// checkNewApplication checks the fields that only the creation of an application has.
func checkNewApplication(c *fsmpb.PutApplication) *session.Error {
	if !c.Create {
		return check.That("salt", len(c.Salt) == 0, "requires create")
	}
	return cmp.Or(
		check.Len("salt", c.Salt, 32),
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

func (s *state) isSessionKeyOrIDTaken(key *fsmpb.CreateSession) bool {
	return s.isKeyTaken(session.KeyHash(key.KeyHash)) || s.findByID(session.ID(key.Id)) != 0
}

func (s *state) createApplication(c *fsmpb.PutApplication, a *application, r *fsmpb.Result) {
	a.user = s.addUser(c.Name)
	roles := uint8(roleService)
	s.changeUser(a.user, userChange{roles: &roles}, nil)
	version := s.users.recs.At(a.user).version
	s.writeApplicationToAccount(a)
	table.SetVersion(r, version)
	s.emitUserEvent(nil, s.copyAccountForEvent(a.user), version)
	s.emitApplicationEvent(nil, a, version)
	if c.Key != nil {
		s.createPermanentKey(a.user, roleService, c.Key)
	}
}

func (s *state) changeApplication(c *fsmpb.PutApplication, a, next *application, r *fsmpb.Result) {
	before := a.publicCopy()
	next.CreatedAt = a.CreatedAt
	if !sameSessionDetectionSettings(a.Application, next.Application) {
		a.generation, a.reclassifying = a.generation+1, a.memoryBytes() > 0
		s.putMetadata(a, UsersRecognisedKey, nil)
	}
	a.Application = next.Application
	s.writeApplicationToAccount(a)
	version := s.nextVersion()
	s.mutableUser(a.user).version = version
	table.SetVersion(r, version)
	s.emitApplicationEvent(&before, a, version)
	if c.Key != nil {
		s.createPermanentKey(a.user, roleService, c.Key)
	}
}

// createPermanentKey creates the permanent session of an application key or a declared API key. Limits do not apply to
// it.
func (s *state) createPermanentKey(user uint32, roles uint8, key *fsmpb.CreateSession) {
	index, _ := s.policies.find(appKeyPolicyName(key))
	rec := s.newSession(user, index)
	rec.key, rec.id = session.KeyHash(key.KeyHash), session.ID(key.Id)
	rec.roles, rec.methods = roles, methodService
	rec.flags = sessionPermanent
	slot := s.storeSession(rec)
	s.activity.CountLogin()
	if s.events != nil {
		s.emitSessionEvent(EventLogin, slot, func(e *Event) { e.Method = "trusted" })
	}
}

// DeclaredKeyID returns the session ID of a key that is declared in a configuration. It is equal in all clusters.
func DeclaredKeyID(key session.KeyHash) session.ID {
	digest := sha256.Sum256(append([]byte("declared key ID:"), key[:]...))
	return session.ID(digest[:session.IDBytes])
}

// WasKeyIDDeclared reports whether a DeclareKeys command has added or revoked the session ID since the last restore.
func (m *Machine) WasKeyIDDeclared(id session.ID) bool {
	return withReadLock(m, func(s *state) bool { return s.declaredKeys.Has(id) })
}

func (s *state) declareKeys(c *fsmpb.DeclareKeys) *session.Error {
	role, err := parseRoles("role", []fsmpb.Role{c.Role})
	for _, hash := range c.KeyHashes {
		err = cmp.Or(err, check.KeyHash("key_hashes", hash))
	}
	for _, id := range c.RevokedIds {
		err = cmp.Or(err, check.SessionID("revoked_ids", id))
	}
	if err != nil {
		return err
	}
	if err := s.requireAdmin(c.Caller); err != nil {
		return err
	}
	user := s.findUser(c.User)
	switch {
	case !s.hasAccount(user):
		return contract.ErrNoSuchUser()
	case len(c.KeyHashes) > 0 && s.users.recs.At(user).isDisabled():
		return contract.ErrUserDisabled()
	case len(c.KeyHashes) > 0 && s.users.recs.At(user).roles&role == 0:
		return errMissingRole()
	case !s.declaredKeys.HasRoomFor(len(c.KeyHashes) + len(c.RevokedIds)):
		return reject.ClusterLimit("keys")
	case s.sessions.n+len(c.KeyHashes) > maxSessions:
		return reject.ClusterLimit("sessions")
	}
	for _, id := range c.RevokedIds {
		s.declaredKeys.Add(session.ID(id))
	}
	policy := ""
	if listed := s.policiesOf(user); len(listed) > 0 {
		policy = s.policies.byIndex[listed[0]].Name
	}
	for _, hash := range c.KeyHashes {
		id := DeclaredKeyID(session.KeyHash(hash))
		key := &fsmpb.CreateSession{KeyHash: hash, Id: id[:], Policy: policy}
		if !s.declaredKeys.Has(id) && !s.isSessionKeyOrIDTaken(key) {
			s.createPermanentKey(user, role, key)
		}
		s.declaredKeys.Add(id)
	}
	for _, id := range c.RevokedIds {
		if slot := s.findSessionServedByNode(s.Origin, session.ID(id)); slot != 0 && s.sessions.recs.At(slot).user == user {
			s.removeSession(slot, CauseRevoked)
		}
	}
	return nil
}

func (s *state) deleteApplication(c *fsmpb.DeleteApplication, r *fsmpb.Result) *session.Error {
	if err := s.requireAdmin(c.Caller); err != nil {
		return err
	}
	a := s.findApplication(c.Name)
	switch {
	case a == nil:
		return contract.ErrNoSuchApplication()
	case a.sessions > 0:
		return errApplicationInUse()
	}
	account, was, version := s.copyAccountForEvent(a.user), a.publicCopy(), s.nextVersion()
	delete(s.users.applications, a.user)
	for _, index := range a.spaces {
		delete(s.sessions.spaceIndexes, s.sessions.spaces[index].key())
	}
	for db := range a.tables {
		s.clearPlainKeys(a, db)
	}
	s.deleteAccount(a.user)
	table.SetVersion(r, version)
	s.emitApplicationEvent(&was, nil, version)
	s.emitUserEvent(account, nil, version)
	return nil
}

// policyUsedByApplication reports whether any application creates its sessions under the policy.
func (s *state) policyUsedByApplication(policy string) bool {
	for _, a := range s.users.applications {
		if a.Policy == policy {
			return true
		}
	}
	return false
}

// isInApplicationRealm reports whether appUser, a name of the form REALM/ID, has the realm of an existing application.
func (s *state) isInApplicationRealm(appUser string) bool {
	realm, id, _ := strings.Cut(appUser, username.RealmSeparator)
	for _, a := range s.users.applications {
		if id != "" && realm == cmp.Or(a.Realm, a.Name) && a.Realm != session.ClusterRealm {
			return true
		}
	}
	return false
}

// onlyTogglesDisabled reports whether a PutUser only disables or enables the user, the only change allowed for an
// application user.
func onlyTogglesDisabled(c *fsmpb.PutUser) bool {
	return c.Mode == fsmpb.PutUser_MODE_UPDATE && c.Disabled != nil && c.PasswordHash == nil && !changesSettings(c)
}

// changesSettings reports whether c changes anything but the password and whether the user is disabled.
func changesSettings(c *fsmpb.PutUser) bool {
	changesRights := c.Roles != nil || c.Policies != nil || c.Sites != nil || c.Md5Login != nil
	return changesRights || c.NewName != "" || changesUserInfo(c)
}

// errNameReservedForAppUsers rejects an account name that has the form of an application user's.
func errNameReservedForAppUsers() *session.Error {
	return session.Invalid("user", "must not contain %q: users of applications have such names", username.RealmSeparator)
}
