package fsm_test

import (
	"cmp"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

// allowedWhileClosed reports whether a command applies to a cluster that is not open.
func allowedWhileClosed(c *fsmpb.Command) bool {
	switch c.Kind.(type) {
	case *fsmpb.Command_BeginImport, *fsmpb.Command_ImportRevisions,
		*fsmpb.Command_ImportUsers, *fsmpb.Command_ImportSessions,
		*fsmpb.Command_FinishImport, *fsmpb.Command_CloseCluster,
		*fsmpb.Command_LeaveCluster, *fsmpb.Command_OpenCluster, *fsmpb.Command_SetFormatLevel, *fsmpb.Command_NoOp,
		*fsmpb.Command_PutSealKey, *fsmpb.Command_HoldSealKeys,
		*fsmpb.Command_QuerySealKeys, *fsmpb.Command_ReplySealKeys:
		return true
	}
	return false
}

func (m *model) open() bool { return m.migration.Phase == fsm.PhaseOpen }

func (m *model) accounts() (n int) {
	for _, u := range m.users {
		if u.stored {
			n++
		}
	}
	return n
}

func (m *model) closeCluster(r *fsmpb.Result) {
	switch {
	case m.migration.Phase == fsm.PhaseRestoring:
		set(r, session.CodeConflict, "restoring")
		return
	case m.open():
		m.migration.Phase, m.migration.AtMS = fsm.PhaseClosed, m.clock
	}
	if m.migration.Phase == fsm.PhaseClosed {
		m.migration.CloseNumber++
	}
	r.Payload = &fsmpb.Result_CloseId{CloseId: m.migration.CloseNumber}
}

func (m *model) leaveCluster(c *fsmpb.LeaveCluster, r *fsmpb.Result) {
	current := m.migration.Phase == fsm.PhaseClosed && m.migration.CloseNumber == c.CloseId
	switch {
	case current:
		m.migration.Phase, m.migration.Target = fsm.PhaseMigrated, c.Target
	case m.migration.Phase != fsm.PhaseMigrated:
		set(r, session.CodeConflict, "closing")
	case m.migration.Target != c.Target:
		set(r, session.CodeConflict, "migrated")
	}
}

func (m *model) openCluster(c *fsmpb.OpenCluster, r *fsmpb.Result) {
	switch {
	case m.open():
		return
	case m.migration.Phase != fsm.PhaseClosed && !c.Force:
		set(r, session.CodeConflict, m.migration.Phase.String())
		return
	case m.migration.Phase == fsm.PhaseRestoring:
		m.abortRestore()
		return
	case c.CloseId != 0 && c.CloseId != m.migration.CloseNumber:
		set(r, session.CodeConflict, "closing")
		return
	}
	m.migration.Phase, m.migration.AtMS, m.migration.Target = fsm.PhaseOpen, 0, ""
}

// abortRestore resets the cluster, except for monotonic counters.
func (m *model) abortRestore() {
	m.sealKeys = slices.DeleteFunc(slices.Clone(m.sealKeys), m.isMoved)
	m.banRevoked()
	m.users, m.sessions, m.purges, m.orphans, m.gracesUntil = map[string]*modelUser{}, nil, nil, nil, 0
	clear(m.tombstones)
	fresh := newModel(0)
	m.policies, m.limits, m.limitsVersion = fresh.policies, fresh.limits, fresh.limitsVersion
	m.history++
	m.migration = fsm.MigrationStatus{CloseNumber: m.migration.CloseNumber}
}

func (m *model) finishImport(c *fsmpb.FinishImport, r *fsmpb.Result) {
	switch {
	case m.open() && m.migration.Origin == c.Origin:
		set(r, session.CodeExists, "origin")
	case !m.checkRestoring(c.ImportId, c.Origin, r):
	case c.Users != uint64(m.accounts()):
		set(r, session.CodeConflict, "users")
	case c.Sessions != uint64(len(m.sessions)):
		set(r, session.CodeConflict, "sessions")
	default:
		m.migration.Phase, m.migration.AtMS, m.migration.RestoreNumber = fsm.PhaseOpen, 0, 0
		m.history++
	}
}

func (m *model) checkRestoring(restoreNumber uint64, origin string, r *fsmpb.Result) bool {
	switch {
	case m.migration.Phase != fsm.PhaseRestoring:
		set(r, session.CodeConflict, m.migration.Phase.String())
		return false
	case m.migration.Origin != origin:
		set(r, session.CodeConflict, "origin")
		return false
	case restoreNumber != m.history:
		set(r, session.CodeConflict, "history")
		return false
	}
	return true
}

func (m *model) beginImport(c *fsmpb.BeginImport, r *fsmpb.Result) {
	if m.rejectsImport(c, r) {
		return
	}
	policies := m.movedPolicies(c, r)
	if policies == nil {
		return
	}
	own := slices.DeleteFunc(slices.Clone(m.sealKeys), m.isMoved)
	limits := modelLimits{total: int(c.Limits.GetMaxSessions()), onLimit: max(c.Limits.GetOnLimit(), reject)}
	switch {
	case len(c.SealKeys) > 16:
		set(r, session.CodeTooLarge, "seal_keys")
		return
	case slices.ContainsFunc(c.SealKeys, func(k *fsmpb.StoredSealKey) bool { return k.Id == 0 }):
		set(r, session.CodeInvalid, "seal_keys")
		return
	case limits.impossible() != "" || c.Limits.GetVersion() > c.Version:
		set(r, session.CodeInvalid, "limits")
		return
	}
	m.policies, m.limits, m.limitsVersion = policies, limits, c.Limits.GetVersion()
	m.banRevoked()
	m.users, m.sessions, m.purges, m.orphans, m.gracesUntil = map[string]*modelUser{}, nil, nil, nil, 0
	clear(m.tombstones)
	m.history++
	m.migration = fsm.MigrationStatus{
		Phase:         fsm.PhaseRestoring,
		RestoreNumber: m.history,
		CloseNumber:   m.migration.CloseNumber,
		Origin:        c.Origin,
		AtMS:          m.clock,
		SealOffset:    m.lastSealKey,
	}
	own = own[max(0, len(own)+len(c.SealKeys)-16):]
	for _, k := range c.SealKeys {
		own = append(own, m.lastSealKey+k.Id)
	}
	m.sealKeys, m.lastSealKey = own, m.lastSealKey+c.LastSealKey
	m.migration.SealLast = m.lastSealKey
	m.floor, m.version = max(m.floor, c.Floor), max(m.version, c.Version)
	r.Payload = &fsmpb.Result_ImportId{ImportId: m.history}
}

// isMoved reports whether a seal key came with the restore in progress.
func (m *model) isMoved(id uint32) bool {
	return m.migration.Phase == fsm.PhaseRestoring && id > m.migration.SealOffset && id <= m.migration.SealLast
}

func (m *model) rejectsImport(c *fsmpb.BeginImport, r *fsmpb.Result) bool {
	switch {
	case m.migration.Phase == fsm.PhaseClosed:
		set(r, session.CodeConflict, "closed")
	case c.History != m.history:
		set(r, session.CodeConflict, "history")
	case m.migration.Phase == fsm.PhaseRestoring && m.migration.Origin == c.Origin:
		return false
	case m.migration.Origin == c.Origin:
		set(r, session.CodeExists, "origin")
	case c.Restart:
		return false
	case m.migration.Phase == fsm.PhaseRestoring:
		set(r, session.CodeConflict, "origin")
	case m.migration.Phase == fsm.PhaseMigrated:
		set(r, session.CodeConflict, "migrated")
	case m.accounts() > 0:
		set(r, session.CodeConflict, "users")
	case len(m.sessions) > 0:
		set(r, session.CodeConflict, "sessions")
	case len(m.users) > 0:
		set(r, session.CodeConflict, "users")
	default:
		return false
	}
	return true
}

// movedPolicies builds the policies of an import as if each were put. It returns nil if one is rejected.
func (m *model) movedPolicies(c *fsmpb.BeginImport, r *fsmpb.Result) map[string]*modelPolicy {
	scratch := newModel(0)
	scratch.policies = map[string]*modelPolicy{}
	for _, moved := range c.Policies {
		if moved.Version > c.Version {
			set(r, session.CodeInvalid, "policies")
			return nil
		}
		put := proto.Clone(moved.Policy).(*fsmpb.PutPolicy)
		put.Caller = system()
		scratch.putPolicy(put, r)
		r.Payload = nil
		if r.Rejection != nil {
			return nil
		}
		scratch.policies[put.Name].version = moved.Version
	}
	if scratch.policies["default"] == nil {
		set(r, session.CodeInvalid, "policies")
		return nil
	}
	return scratch.policies
}

func (m *model) importRevisions(c *fsmpb.ImportRevisions, r *fsmpb.Result) {
	if !m.checkRestoring(c.ImportId, c.Origin, r) {
		return
	}
	raises := map[string][]modelRaise{}
	recorded := 0
	for _, history := range c.Policies {
		p := m.policies[history.Policy]
		if p == nil {
			set(r, session.CodeInvalid, "revisions")
			return
		}
		if slices.ContainsFunc(history.Lifetimes, func(l *fsmpb.StoredLifetime) bool { return l.UntilMs > m.clock+60_000 }) {
			set(r, session.CodeInvalid, "until_ms")
			return
		}
		if _, twice := raises[history.Policy]; twice {
			set(r, session.CodeInvalid, "revisions")
			return
		}
		raises[history.Policy] = raisesOf(history.Lifetimes, p.lifetime())
		if same := slices.Equal(p.raises, raises[history.Policy]); !same && len(p.raises) > 0 {
			set(r, session.CodeConflict, "revisions")
			return
		} else if !same {
			recorded++
		}
	}
	if recorded > 0 && len(m.sessions) > 0 {
		set(r, session.CodeConflict, "sessions")
		return
	}
	for name, raises := range raises {
		m.policies[name].raises = raises
	}
	count(r, uint64(recorded))
}

// raisesOf returns the creation times up to which sessions have a shorter lifetime than the policy's. Each gets the
// minimum of all lifetimes that cover it.
func raisesOf(history []*fsmpb.StoredLifetime, lifetime int64) (raises []modelRaise) {
	lowest := func(created int64) int64 {
		l := lifetime
		for _, e := range history {
			if e.LifetimeMs > 0 && e.UntilMs >= created {
				l = min(l, e.LifetimeMs)
			}
		}
		return l
	}
	for _, e := range history {
		if lowest(e.UntilMs) < lowest(e.UntilMs+1) {
			raises = append(raises, modelRaise{e.UntilMs, lowest(e.UntilMs)})
		}
	}
	slices.SortFunc(raises, func(a, b modelRaise) int { return cmp.Compare(a.through, b.through) })
	return slices.Compact(raises)
}

func (m *model) importUsers(c *fsmpb.ImportUsers, r *fsmpb.Result) {
	if !m.checkRestoring(c.ImportId, c.Origin, r) {
		return
	}
	var fresh []*modelUser
	for _, moved := range c.Users {
		a := moved.Account
		unknown := func(name string) bool { return m.policies[name] == nil }
		switch {
		case a != nil && (a.Version == 0 || a.Version > m.version):
			set(r, session.CodeInvalid, "version")
			return
		case a != nil && !m.mayStore(a.Md5Verifier), a != nil && !isWellFormedSealedMD5Hash(a.Md5Verifier):
			set(r, session.CodeInvalid, "md5_login")
			return
		case slices.ContainsFunc(a.GetPolicies(), unknown):
			set(r, session.CodeInvalid, "policies")
			return
		}
		switch known := m.users[moved.Name]; {
		case known == nil:
			fresh = append(fresh, newMovedUser(moved))
		case !proto.Equal(known.moved, moved):
			set(r, session.CodeConflict, "user")
			return
		}
	}
	for _, u := range fresh {
		m.users[u.name] = u
		if !u.stored {
			m.orphans = append(m.orphans, u)
		}
	}
	count(r, uint64(len(fresh)))
}

func newMovedUser(moved *fsmpb.StoredUser) *modelUser {
	u := &modelUser{
		name:        moved.Name,
		lastNumber:  moved.LastNumber,
		roles:       []fsmpb.Role{plain},
		moved:       moved,
		preferences: map[string]string{},
	}
	for _, p := range moved.Preferences {
		u.preferences[p.Name] = string(p.Value)
	}
	if a := moved.Account; a != nil {
		u.stored, u.disabled, u.password, u.md5, u.verifier = true, a.Disabled, a.PasswordHash, a.Md5Login, string(
			a.Md5Verifier,
		)
		u.roles, u.policies, u.version = a.Roles, a.Policies, a.Version
	}
	return u
}

func (m *model) importSessions(c *fsmpb.ImportSessions, r *fsmpb.Result) {
	if !m.checkRestoring(c.ImportId, c.Origin, r) {
		return
	}
	var fresh []*modelSession
	for _, moved := range c.Sessions {
		if m.rejectsSession(moved, r) {
			return
		}
		if known := m.byID(moved.Id); known != nil {
			if !proto.Equal(known.moved, moved) {
				set(r, session.CodeConflict, "id")
				return
			}
			continue
		}
		if m.rejectsConflict(moved, fresh, r) {
			return
		}
		fresh = append(fresh, m.newMovedSession(moved))
	}
	for _, s := range fresh {
		m.adopt(s.user)
		m.lastSeq++
		s.seq = m.lastSeq
		s.policy.latestCreation = max(s.policy.latestCreation, s.created)
		m.sessions = append(m.sessions, s)
	}
	count(r, uint64(len(fresh)))
}

func (m *model) rejectsSession(moved *fsmpb.StoredSession, r *fsmpb.Result) bool {
	u := m.users[moved.User]
	code := session.CodeInvalid
	var field string
	switch {
	case u == nil || u.disabled:
		field = "user"
	case moved.Number == 0 || moved.Number > u.lastNumber:
		field = "number"
	case m.policies[moved.Policy] == nil:
		field = "policy"
	case moved.LastUseMs > m.clock:
		field = "last_use_ms"
	case moved.BindAddress && len(moved.Address) == 0:
		field = "bind_address"
	case slices.ContainsFunc(moved.Attributes, func(a *fsmpb.Attribute) bool { return !m.mayStore(a.Value) }):
		code, field = session.CodeConflict, "attributes"
	default:
		return false
	}
	set(r, code, field)
	return true
}

// rejectsConflict validates a session against the stored ones and those in the same command.
func (m *model) rejectsConflict(moved *fsmpb.StoredSession, with []*modelSession, r *fsmpb.Result) bool {
	keys := [][]byte{moved.KeyHash}
	for _, k := range moved.Retired {
		keys = append(keys, k.Hash)
	}
	slices.Reverse(keys[1:])
	slices.Reverse(keys) // the current one last
	all := append(slices.Clone(m.sessions), with...)
	higher := func(s *modelSession) bool { return s.user == m.users[moved.User] && s.number >= moved.Number }
	twice := func(s *modelSession) bool { return string(s.id[:]) == string(moved.Id) }
	switch {
	case slices.ContainsFunc(with, twice):
		set(r, session.CodeInvalid, "id")
		return true
	case slices.ContainsFunc(all, higher):
		set(r, session.CodeInvalid, "number")
		return true
	}
	for i, key := range keys {
		has := func(s *modelSession) bool {
			return string(s.key[:]) == string(key) ||
				slices.ContainsFunc(s.retired, func(k *modelKey) bool { return string(k.key[:]) == string(key) })
		}
		itself := slices.ContainsFunc(keys[:i], func(k []byte) bool { return string(k) == string(key) })
		switch {
		case itself || slices.ContainsFunc(with, has):
			set(r, session.CodeInvalid, "key_hash")
			return true
		case m.taken(key):
			set(r, session.CodeConflict, "key_hash")
			return true
		}
	}
	return false
}

func (m *model) newMovedSession(moved *fsmpb.StoredSession) *modelSession {
	p := m.policies[moved.Policy]
	s := &modelSession{
		user: m.users[moved.User], policy: p, number: moved.Number, created: moved.CreatedMs, lastUse: moved.LastUseMs,
		activity: moved.LastActivityMs,
		auth:     moved.AuthMs, permanent: moved.Permanent, bound: moved.BindAddress, node: moved.Node, own: moved.IdleMs,
		ownWindow: moved.WindowMs, roles: moved.Roles, methods: moved.Methods, confined: moved.Confined,
		address: string(moved.Address),
		agent:   moved.UserAgent, version: moved.AttributesVersion, attributes: map[string]string{}, moved: moved,
		absoluteEnd: plus(moved.CreatedMs, p.lifetime()),
	}
	for _, raise := range p.raises {
		if moved.CreatedMs <= raise.through {
			s.absoluteEnd = min(s.absoluteEnd, moved.CreatedMs+raise.lifetime)
		}
	}
	if s.permanent {
		s.absoluteEnd = never
	}
	copy(s.key[:], moved.KeyHash)
	copy(s.id[:], moved.Id)
	for _, a := range moved.Attributes {
		s.attributes[a.Name] = string(a.Value)
	}
	for _, k := range moved.Retired {
		key := &modelKey{until: k.GraceMs, sealed: string(k.Sealed)}
		copy(key.key[:], k.Hash)
		s.retired = append(s.retired, key)
	}
	return s
}

// adopt notes that a user has an account or sessions.
func (m *model) adopt(u *modelUser) {
	m.orphans = slices.DeleteFunc(m.orphans, func(o *modelUser) bool { return o == u })
}

// migrated returns the model of a cluster that imported everything active at the given time. Short-lived records,
// sequence numbers and ended sessions are not migrated.
func (m *model) migrated(at int64) *model {
	to := newModel(m.ends)
	to.clock, to.gracesUntil, to.floor, to.version, to.limits, to.limitsVersion =
		m.clock, m.gracesUntil, m.floor, m.version, m.limits, m.limitsVersion
	to.sealKeys, to.lastSealKey = slices.Clone(m.sealKeys), m.lastSealKey
	to.policies = map[string]*modelPolicy{}
	for name, p := range m.policies {
		own := *p
		own.lapsedSpan, own.lapsedQuietSpan, own.latestCreation, own.raises = 0, 0, 0, slices.Clone(p.raises)
		to.policies[name] = &own
	}
	for _, s := range m.sessions {
		lostParent := s.parent != nil && to.byID(s.parent.id[:]) == nil
		if s.revoked || s.user.disabled || at >= s.deadline() || lostParent {
			continue
		}
		own := *s
		if s.parent != nil {
			own.parent = to.byID(s.parent.id[:])
		}
		own.user, own.policy = to.userLike(s.user), to.policies[s.policy.name]
		own.attributes, own.retired = maps.Clone(s.attributes), nil
		for _, k := range s.retired {
			key := *k
			own.retired = append(own.retired, &key)
		}
		if s.value != nil {
			value := *s.value
			value.of = to.userLike(value.of)
			own.value = &value
		}
		to.lastSeq++
		own.seq = to.lastSeq
		own.policy.latestCreation = max(own.policy.latestCreation, own.created)
		to.sessions = append(to.sessions, &own)
	}
	for _, u := range m.users {
		if _, there := to.users[u.name]; !there && u.stored {
			to.userLike(u)
		} else if !there {
			to.floor = max(to.floor, u.lastNumber)
		}
	}
	return to
}

func (m *model) userLike(u *modelUser) *modelUser {
	if known := m.users[u.name]; known != nil {
		return known
	}
	own := *u
	own.preferences = maps.Clone(u.preferences)
	m.users[u.name] = &own
	return &own
}
