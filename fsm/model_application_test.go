package fsm_test

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/session"
)

// modelApp is what makes a user an application.
type modelApp struct {
	put     *fsmpb.PutApplication
	created int64
	salt    []byte
	// a session has had a user since the settings that classify keys last changed
	recognisesUsers bool
}

// modelValue is what an application keeps in a session.
type modelValue struct {
	of       *modelUser
	database uint32
	name     string
	text     string
}

// modelTombstone records the final end of an application session.
type modelTombstone struct {
	user      string
	until     int64
	seq       uint64
	observed  bool
	succeeded bool // by a session of another user, after a logout
}

func (s *modelSession) isAnonymous() bool {
	return s.value != nil && s.user.name == s.value.of.name+"/"
}

// recordEnd records the end of an application session, which is final unless it was idle.
func (m *model) recordEnd(s *modelSession, cause fsm.SessionEndCause) {
	if s.value == nil || !m.mayBeBanned(s.value.of, s.user.name) {
		return
	}
	if cause != fsm.CauseIdle && cause != fsm.CauseInactive && !s.isAnonymous() {
		m.addTombstone(s)
	}
	if s.revoked || cause == fsm.CauseUser || cause == fsm.CauseRevoked || cause == fsm.CauseProvider {
		m.ban(s)
	}
}

// modelAppKey is a key of one application.
type modelAppKey struct {
	application string
	hash        session.KeyHash
}

func (s *modelSession) applicationKey() modelAppKey { return modelAppKey{s.value.of.name, s.key} }

type modelBan struct {
	key  modelAppKey
	user string
}

func (m *model) ban(s *modelSession) {
	m.bans[modelBan{s.applicationKey(), s.user.name}] = m.clock + max(600_000, s.deadline()-s.lastUse)
}

func (m *model) awaitsBan(s *modelSession) bool {
	isRevoked := s != nil && s.value != nil && !m.alive(s) && (s.revoked || m.endCause(s) == fsm.CauseUser)
	return isRevoked && m.mayBeBanned(s.value.of, s.user.name)
}

// mayBeBanned is false for the anonymous owner of an application whose users are recognised.
func (m *model) mayBeBanned(app *modelUser, user string) bool {
	return user != app.name+"/" || !m.recognisesUsers(app)
}

func (m *model) banRevoked() {
	for _, s := range m.of(m.awaitsBan) {
		m.ban(s)
	}
}

func (m *model) isBanned(k foundKey, user string) bool {
	if !m.mayBeBanned(m.users[k.application], user) {
		return false
	}
	return m.bans[modelBan{k.modelAppKey, user}] > m.clock || (m.awaitsBan(k.ended) && k.ended.user.name == user)
}

const revokedSession = "NOPERM this session was revoked"

func (m *model) addTombstone(s *modelSession) {
	m.tombstones[s.applicationKey()] = &modelTombstone{user: s.user.name, seq: s.seq, until: m.clock + 600_000}
}

func (m *model) putApplication(c *fsmpb.PutApplication, r *fsmpb.Result) {
	policy := c.Key.GetPolicy()
	if policy == "" {
		policy = "default"
	}
	switch {
	case m.policies[c.Settings.Policy] == nil, c.Key != nil && m.policies[policy] == nil:
		set(r, session.CodeNotFound, "policy")
		return
	}
	by, code := m.authorize(c.Caller, nil)
	if code == "" && by != nil && !slices.Contains(by.effectiveRoles(), admin) {
		code = session.CodeForbidden
	}
	if code != "" {
		set(r, code, "caller")
		return
	}
	u := m.users[c.Name]
	switch {
	case c.Create && u != nil:
		if m.isTaken(u) {
			set(r, session.CodeExists, "user")
		} else {
			set(r, session.CodeOverloaded, "user")
		}
		return
	case !c.Create && (u == nil || u.app == nil):
		set(r, session.CodeNotFound, "application")
		return
	case c.Key != nil && u != nil && u.disabled:
		set(r, session.CodeForbidden, "user")
		return
	case c.Key != nil && (m.taken(c.Key.KeyHash) || m.byID(c.Key.Id) != nil):
		set(r, session.CodeConflict, "key_hash")
		return
	}
	if c.Create {
		u = &modelUser{
			name: c.Name, stored: true, roles: []fsmpb.Role{service}, lastNumber: m.floor,
			app: &modelApp{created: m.clock, salt: c.Salt},
		}
		m.users[c.Name] = u
	}
	if old := u.app.put.GetSettings(); old.GetRealm() != c.Settings.Realm || old.GetUserField() != c.Settings.UserField {
		u.app.recognisesUsers = false
	}
	u.app.put, u.version = c, m.nextVersion()
	r.Payload = &fsmpb.Result_Version{Version: u.version}
	if c.Key == nil {
		return
	}
	s := &modelSession{
		user: u, policy: m.policies[policy], permanent: true, roles: []fsmpb.Role{service}, version: m.index,
		methods: []fsmpb.Method{fsmpb.Method_METHOD_SERVICE}, lastUse: m.clock, activity: m.clock,
	}
	copy(s.key[:], c.Key.KeyHash)
	copy(s.id[:], c.Key.Id)
	m.record(c.Name, s)
}

// isTaken reports whether a user has an account or an active session.
func (m *model) isTaken(u *modelUser) bool {
	return u.stored || m.find(func(s *modelSession) bool { return s.user == u && m.alive(s) }) != nil
}

func (m *model) deleteApplication(c *fsmpb.DeleteApplication, r *fsmpb.Result) {
	by, code := m.authorize(c.Caller, nil)
	if code == "" && by != nil && !slices.Contains(by.effectiveRoles(), admin) {
		code = session.CodeForbidden
	}
	if code != "" {
		set(r, code, "caller")
		return
	}
	u := m.users[c.Name]
	switch {
	case u == nil || u.app == nil:
		set(r, session.CodeNotFound, "application")
	case m.find(func(s *modelSession) bool { return s.value != nil && s.value.of == u }) != nil:
		set(r, session.CodeConflict, "sessions")
	default:
		version := m.nextVersion()
		*u = modelUser{name: u.name, roles: []fsmpb.Role{plain}, lastNumber: u.lastNumber}
		m.markRevoked(u, false, nil)
		m.markRevoked(u, true, nil)
		m.dropIfUnused(u)
		r.Payload = &fsmpb.Result_Version{Version: version}
	}
}

// authorizeApplication returns the application whose key is the caller.
func (m *model) authorizeApplication(a *fsmpb.Caller, r *fsmpb.Result) *modelUser {
	by, code := m.authorize(a, nil)
	if code == "" && (by == nil || by.user == nil || by.user.app == nil || !slices.Contains(by.rolesKept(), service)) {
		code = session.CodeForbidden
	}
	if code != "" {
		set(r, code, "caller")
		return nil
	}
	return by.user
}

func (m *model) endOf(name modelAppKey) *modelTombstone {
	if e := m.tombstones[name]; e != nil && e.until > m.clock {
		return e
	}
	return nil
}

// transact models session keys with strings, one command to a transaction. The commands as such are compared with
// Redis.
func (m *model) transact(c *fsmpb.Transact, r *fsmpb.Result) {
	of := m.authorizeApplication(c.Caller, r)
	if of == nil {
		return
	}
	results := &fsmpb.TransactResult{}
	r.Payload = &fsmpb.Result_Transact{Transact: results}
	for _, tx := range c.Transactions {
		reply, rejection := m.runOperation(of, tx)
		out := &fsmpb.Outcome{Error: rejection}
		results.Outcomes = append(results.Outcomes, out)
		if rejection == "" {
			out.Replies = []*fsmpb.Reply{{Kind: uint32(reply.Kind), Int: reply.Int, Str: []byte(reply.Str)}}
		}
	}
}

const malformedOperation = "ERR malformed operation"

// foundKey is a session key with what is recorded under it.
type foundKey struct {
	modelAppKey
	name        string
	live, ended *modelSession
	foreign     bool
}

func (m *model) lookup(of *modelUser, db uint32, key []byte) (k foundKey) {
	k.application = of.name
	k.name, k.hash = string(key), hashOfName(string(key), db)
	switch s := m.byKey(k.hash[:]); {
	case s == nil:
		k.foreign = m.taken(k.hash[:])
	case s.value == nil || s.value.of != of:
		k.foreign = true
	case m.alive(s):
		k.live = s
	default:
		k.ended = s
	}
	return k
}

func (m *model) removeEnded(k foundKey) {
	if k.ended != nil {
		m.endNow(k.ended, m.endCause(k.ended))
	}
}

func (m *model) tombstoneOf(k foundKey) *modelTombstone {
	s := k.ended
	hasUser := s != nil && !s.isAnonymous()
	if hasUser && (m.endCause(s) == fsm.CauseUser || m.endCause(s) == fsm.CauseAbsolute) {
		return &modelTombstone{user: s.user.name, seq: s.seq}
	}
	return m.endOf(k.modelAppKey)
}

func (m *model) runOperation(of *modelUser, tx *fsmpb.Transaction) (reply keyspace.Reply, rejection string) {
	op := tx.Operations[0]
	k := m.lookup(of, op.Db, op.Args[0])
	switch s := k.live; {
	case k.foreign:
		return reply, malformedOperation
	case op.Name == "set":
		return m.setValue(of, tx, k)
	case op.Name == "get":
		m.removeEnded(k)
		if end := m.endOf(k.modelAppKey); end != nil {
			end.observed = true
		}
		if s != nil {
			m.access(s)
			m.renew(s, keepTTL)
			reply = keyspace.Bulk(s.value.text)
		}
		return reply, ""
	case s == nil:
		m.removeEnded(k)
		if op.Name == "rename" {
			return keyspace.ErrorReply(keyspace.Error("ERR no such key")), ""
		}
		return keyspace.Int(0), ""
	case op.Name == "rename":
		return keyspace.OK(), m.renameValue(s, m.lookup(of, op.Db, op.Args[1]))
	case op.Name == "del":
		m.removeFor(s, fsm.CauseLogout)
	default:
		m.access(s)
		m.renew(s, ttlArgument(op))
	}
	return keyspace.Int(1), ""
}

const keepTTL = -1

// ttlArgument returns keepTTL for a command that leaves the expiry as it is, and 0 for none.
func ttlArgument(op *fsmpb.Operation) int64 {
	last := string(op.Args[len(op.Args)-1])
	ttl, _ := strconv.ParseInt(last, 10, 64)
	switch {
	case op.Name == "set" && len(op.Args) == 2:
		return 0
	case last == "keepttl":
		return keepTTL
	}
	return ttl
}

func (m *model) renew(s *modelSession, ttl int64) {
	if ttl != keepTTL || s.own == nil {
		s.use(m.clock, false)
		s.setTTL(max(ttl, 0))
	}
}

// replace ends a session whose key gets another one.
func (m *model) replace(k foundKey, anonymous bool) {
	m.removeEnded(k)
	if k.live != nil && anonymous {
		m.removeFor(k.live, fsm.CauseLogout)
	} else if k.live != nil {
		m.endNow(k.live, fsm.CauseReplaced)
	}
}

func (m *model) renameValue(s *modelSession, to foundKey) (rejection string) {
	if to.foreign {
		return malformedOperation
	}
	if to.live == s {
		return ""
	}
	if m.isBanned(to, s.user.name) {
		return revokedSession
	}
	m.replace(to, s.isAnonymous())
	m.recordEnd(s, fsm.CauseReplaced)
	m.renew(s, keepTTL)
	s.key, s.value.name = to.hash, to.name
	return ""
}

func (m *model) isStale(k foundKey, hint *fsmpb.OwnerHint) bool {
	end := m.tombstoneOf(k)
	if end == nil || end.user != hint.Owner {
		return false
	}
	loadedEnded := hint.LoadedSeq != 0 && hint.LoadedSeq == end.seq
	recreates := k.live == nil && (!end.observed || hint.FreshIds)
	overwritesOther := k.live != nil && k.live.user.name != hint.Owner && (!end.observed || end.succeeded)
	return loadedEnded || hint.LoginChangesId || recreates || overwritesOther
}

func (m *model) setValue(of *modelUser, tx *fsmpb.Transaction, k foundKey) (reply keyspace.Reply, rejection string) {
	op, old := tx.Operations[0], k.live
	owner, ttl, nx := op.Hints[0].Owner, ttlArgument(op), string(op.Args[len(op.Args)-1]) == "nx"
	appUser := cmp.Or(owner, of.name+"/")
	value := &modelValue{of: of, database: op.Db, name: k.name, text: string(op.Args[1])}
	switch u := m.users[appUser]; {
	case nx && old != nil:
		return reply, ""
	case !nx && (m.isBanned(k, appUser) || m.isStale(k, op.Hints[0])):
		m.removeEnded(k)
		return keyspace.OK(), ""
	case owner == of.name+"/":
		return reply, malformedOperation
	case old != nil && old.user.name == appUser:
		old.value = value
		m.access(old)
		m.renew(old, ttl)
		return keyspace.OK(), ""
	case !strings.Contains(appUser, "/") && of.app.put.Settings.Realm != "cluster":
		return reply, malformedOperation
	case u != nil && u.disabled:
		return reply, "NOPERM the user of this session is disabled"
	case m.isBanned(k, appUser):
		return reply, revokedSession
	}
	m.replace(k, owner == "")
	if end := m.endOf(k.modelAppKey); end != nil && owner != "" && (old == nil || old.isAnonymous()) {
		end.succeeded = end.user != owner
	}
	s := &modelSession{
		user: m.users[appUser], policy: m.policies[of.app.put.Settings.Policy], roles: []fsmpb.Role{plain}, value: value,
		methods: []fsmpb.Method{fsmpb.Method_METHOD_SERVICE}, lastUse: m.clock, activity: m.clock,
		key: k.hash, id: firstID(tx),
	}
	s.setTTL(max(ttl, 0))
	if ttl == keepTTL && old != nil && old.own != nil {
		s.own, s.ownWindow, s.lastUse, s.activity = old.own, old.ownWindow, old.lastUse, old.lastUse
	}
	m.enforceLimitsFor(s, owner == "")
	m.record(appUser, s)
	if owner != "" {
		of.app.recognisesUsers = true
	}
	return keyspace.OK(), ""
}

func (s *modelSession) setTTL(ttl int64) {
	s.own, s.ownWindow = nil, 0
	if ttl != 0 {
		s.own, s.ownWindow = &ttl, s.policy.ownWindow(ttl)
	}
}

func (m *model) recognisesUsers(app *modelUser) bool {
	hasUser := func(s *modelSession) bool { return s.value != nil && s.value.of == app && !s.isAnonymous() }
	return app.app.recognisesUsers || m.find(hasUser) != nil
}

func (s *modelSession) lastAccess() int64 { return max(s.lastUse, s.accessed) }

// access records the first access of an anonymous session after its first second, and then one a minute.
func (m *model) access(s *modelSession) {
	due := s.created + 1000
	if s.lastAccess() > due {
		due = s.lastAccess() + 60_000
	}
	if s.isAnonymous() && m.recognisesUsers(s.value.of) && m.clock > due {
		s.accessed = m.clock
	}
}

// evictionOrder lists the sessions that an application loses at its memory quota.
func (m *model) evictionOrder(app *modelUser) (ids []session.ID) {
	var unused, used []*modelSession
	for _, s := range m.of(func(s *modelSession) bool { return s.isAnonymous() && s.value.of == app }) {
		if s.lastAccess()-s.created > 1000 {
			used = append(used, s)
		} else {
			unused = append(unused, s)
		}
	}
	byAccess := func(a, b *modelSession) int { return cmp.Compare(a.lastAccess(), b.lastAccess()) }
	slices.SortStableFunc(unused, byAccess)
	slices.SortStableFunc(used, byAccess)
	for _, s := range slices.Concat(unused, used) {
		ids = append(ids, s.id)
	}
	return ids
}

// inKnownRealm reports whether the name is in the realm of some application.
func (m *model) inKnownRealm(appUser string) bool {
	realm, id, _ := strings.Cut(appUser, "/")
	for _, u := range m.users {
		if u.app != nil && id != "" && cmp.Or(u.app.put.Settings.Realm, u.name) == realm {
			return true
		}
	}
	return false
}

// enforceLimitsFor evicts sessions of the same application.
func (m *model) enforceLimitsFor(s *modelSession, anonymous bool) {
	m.pinned = s.user
	meets := *s
	if anonymous {
		meets.user = nil
	}
	for _, l := range m.limitsOf(&meets) {
		l.onLimit = oldest
		for n := 0; m.count(l) >= l.limit; n++ {
			ended := m.firstEnded(l)
			if ended == nil || !m.spend(n) {
				break
			}
			m.endNow(ended, m.endCause(ended))
		}
		for n := 0; m.count(l) >= l.limit && m.spend(n); n++ {
			victim, cause := m.applicationVictim(l, s, anonymous), l.cause
			if victim == nil {
				break
			}
			if !m.alive(victim) {
				cause = m.endCause(victim)
			}
			m.endNow(victim, cause)
		}
	}
	m.pinned = nil
}
