package fsm_test

import (
	"bytes"
	"maps"
	"slices"
	"strings"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

const (
	admin   = fsmpb.Role_ROLE_ADMIN
	service = fsmpb.Role_ROLE_SERVICE
	plain   = fsmpb.Role_ROLE_USER
)

// do applies a command. A successful one counts as a use of the caller's session, if that is still active.
func (m *model) do(c *fsmpb.Command, r *fsmpb.Result) {
	m.by = nil
	if !m.open() && !allowedWhileClosed(c) {
		set(r, session.CodeUnavailable, "")
		return
	}
	m.dispatch(c, r)
	if codeOf(r) == "" && m.by != nil && slices.Contains(m.sessions, m.by) && m.alive(m.by) {
		m.useIfStale(m.by)
	}
}

func (m *model) dispatch(c *fsmpb.Command, r *fsmpb.Result) {
	switch k := c.Kind.(type) {
	case *fsmpb.Command_CreateSession:
		m.create(k.CreateSession, r)
	case *fsmpb.Command_TouchSession:
		if s, _ := m.presented(k.TouchSession, k.TouchSession.Caller, r); s != nil {
			at := m.clock
			if used := k.TouchSession.UsedMs; used > 0 && used < at {
				at = used
			}
			s.use(at, k.TouchSession.Tickle)
			m.respond(s, r)
			m.hint(k.TouchSession.KeyHash, s, r)
		}
	case *fsmpb.Command_TouchBatch:
		m.touchBatch(k.TouchBatch, r)
	case *fsmpb.Command_PatchAttributes:
		m.patch(k.PatchAttributes, r)
	case *fsmpb.Command_AlterSession:
		m.alter(k.AlterSession, r)
	case *fsmpb.Command_PatchPreferences:
		m.patchPreferences(k.PatchPreferences, r)
	case *fsmpb.Command_RotateSession:
		m.rotate(k.RotateSession, r)
	case *fsmpb.Command_RevokeSession:
		m.revoke(k.RevokeSession, r)
	case *fsmpb.Command_RevokeSessions:
		m.revokeMany(k.RevokeSessions, r)
	case *fsmpb.Command_RevokeUserSessions:
		m.revokeUser(k.RevokeUserSessions, r)
	case *fsmpb.Command_PutUser:
		m.putUser(k.PutUser, r)
	case *fsmpb.Command_UpgradePassword:
		m.upgradePassword(k.UpgradePassword, r)
	case *fsmpb.Command_DeleteUser:
		m.deleteUser(k.DeleteUser, r)
	case *fsmpb.Command_PutPolicy:
		m.putPolicy(k.PutPolicy, r)
	case *fsmpb.Command_PutChallengeSecret:
		m.putChallengeSecret(k.PutChallengeSecret, r)
	case *fsmpb.Command_UseChallenge:
		m.useChallenge(k.UseChallenge, r)
	case *fsmpb.Command_PutLimits:
		m.putLimits(k.PutLimits, r)
	case *fsmpb.Command_DeletePolicy:
		m.deletePolicy(k.DeletePolicy, r)
	case *fsmpb.Command_LoginFailed:
		c, several := k.LoginFailed, k.LoginFailed.Reason == fsmpb.LoginFailed_REASON_UNREPORTED
		if c.Reason < 1 || c.Reason > 6 || !goodAddress(c.Address) || several != (c.Count > 0) {
			set(r, session.CodeInvalid, "")
		}
	case *fsmpb.Command_BeginImport:
		m.beginImport(k.BeginImport, r)
	case *fsmpb.Command_ImportRevisions:
		m.importRevisions(k.ImportRevisions, r)
	case *fsmpb.Command_ImportUsers:
		m.importUsers(k.ImportUsers, r)
	case *fsmpb.Command_ImportSessions:
		m.importSessions(k.ImportSessions, r)
	case *fsmpb.Command_FinishImport:
		m.finishImport(k.FinishImport, r)
	case *fsmpb.Command_CloseCluster:
		m.closeCluster(r)
	case *fsmpb.Command_LeaveCluster:
		m.leaveCluster(k.LeaveCluster, r)
	case *fsmpb.Command_OpenCluster:
		m.openCluster(k.OpenCluster, r)
	case *fsmpb.Command_PutSealKey:
		m.putSealKey(k.PutSealKey, r)
	case *fsmpb.Command_HoldSealKeys:
		m.holdSealKeys(k.HoldSealKeys, r)
	case *fsmpb.Command_ReplaceSealed:
		m.replaceSealed(k.ReplaceSealed, r)
	case *fsmpb.Command_PutApplication:
		m.putApplication(k.PutApplication, r)
	case *fsmpb.Command_DeleteApplication:
		m.deleteApplication(k.DeleteApplication, r)
	case *fsmpb.Command_Transact:
		m.transact(k.Transact, r)
	case *fsmpb.Command_DelegateSession:
		m.delegate(k.DelegateSession, r)
	case *fsmpb.Command_RevokeIdentity:
		m.endIdentity(k.RevokeIdentity, r)
	case *fsmpb.Command_HoldLease:
		m.holdLease(k.HoldLease, r)
	case *fsmpb.Command_TakeAttempt:
		m.takeAttempt(k.TakeAttempt, r)
	case *fsmpb.Command_RefundAttempt:
		if k.RefundAttempt.Attempt == nil || !m.validAttempt(k.RefundAttempt.Attempt) {
			set(r, session.CodeInvalid, "")
		} else {
			m.giveBack(k.RefundAttempt.Attempt)
			if k.RefundAttempt.Correct {
				m.rememberNetwork(k.RefundAttempt.Attempt.Address)
				m.rememberUser(k.RefundAttempt.Attempt)
			}
		}
	}
}

// authorize returns the caller's session, or nil for the system.
func (m *model) authorize(a *fsmpb.Caller, ownerSlot *modelUser) (*modelSession, session.Code) {
	if a == nil {
		return nil, session.CodeUnauthenticated
	}
	badRole := slices.ContainsFunc(a.AnyOf, func(r fsmpb.Role) bool { return r < plain || r > fsmpb.Role_ROLE_BACKUP })
	if badRole || !goodAddress(a.Address) || (a.Verified != nil && (a.System || len(a.KeyHash) != 0)) {
		return nil, session.CodeInvalid
	}
	if a.Verified != nil {
		return m.authorizeVerified(a, ownerSlot)
	}
	if (!a.System && len(a.KeyHash) != 32) || (a.System && len(a.KeyHash) != 0) {
		return nil, session.CodeInvalid
	}
	if a.System {
		return nil, ""
	}
	s := m.present(a.KeyHash, a.Address, a.Validated)
	if s == nil {
		return nil, session.CodeUnauthenticated
	}
	if !mayAct(a, s.effectiveRoles(), s.user == ownerSlot) {
		return nil, session.CodeForbidden
	}
	m.by = s
	return s, ""
}

func mayAct(a *fsmpb.Caller, has []fsmpb.Role, own bool) bool {
	for _, r := range a.AnyOf {
		if slices.Contains(has, r) {
			return true
		}
	}
	return (a.OrOwner && own) || (!a.OrOwner && len(a.AnyOf) == 0)
}

// authorizeVerified returns a pseudo-session with the rights of a user whose password was verified.
func (m *model) authorizeVerified(a *fsmpb.Caller, owner *modelUser) (*modelSession, session.Code) {
	v := a.Verified
	if v.User == "" || len(v.User) > 128 {
		return nil, session.CodeInvalid
	}
	u := m.users[v.User]
	if u == nil || u.rejectsVerified(v.UserVersion, v.External) || (v.External && u.app != nil) {
		return nil, session.CodeUnauthenticated
	}
	if !mayAct(a, u.roles, u == owner) {
		return nil, session.CodeForbidden
	}
	return &modelSession{user: u, roles: u.roles}, ""
}

// useIfStale records a use when half of the touch window has passed.
func (m *model) useIfStale(s *modelSession) {
	if m.clock-s.activity > s.window()/2 {
		s.use(m.clock, false)
	}
}

func goodAddress(b []byte) bool { return len(b) == 0 || len(b) == 16 }

func privileged(roles []fsmpb.Role) bool {
	return slices.Contains(roles, admin) || slices.Contains(roles, service)
}

// isProtectedFrom reports whether only an admin may revoke the session, and by is none; nil = the system.
func (s *modelSession) isProtectedFrom(by *modelSession) bool {
	if by == nil || by.user == s.user || slices.Contains(by.effectiveRoles(), admin) {
		return false
	}
	return privileged(s.rolesKept()) || (s.user.stored && privileged(s.user.roles))
}

// mayActForOthers reports whether the caller is privileged; nil = the system.
func mayActForOthers(by *modelSession) bool { return by == nil || privileged(by.effectiveRoles()) }

func set(r *fsmpb.Result, code session.Code, field string) {
	if field == "caller" { // an internal field that clients do not know
		field = ""
	}
	r.Rejection = nil
	if code != "" {
		r.Rejection = &fsmpb.Rejection{Code: string(code), Field: field}
	}
}

func (m *model) create(c *fsmpb.CreateSession, r *fsmpb.Result) {
	if !goodAddress(c.Address) || badOptionalLen(c.Replaces, 32) || badOptionalLen(c.CarriedDigest, 32) ||
		badOptionalLen(c.RevokeId, 16) {
		set(r, session.CodeInvalid, "")
		return
	}
	badTrust := c.Trusted && (c.Caller == nil || c.External != nil)
	badLocation := c.WritesLocal && !c.AttributesLocal
	badAttempt := c.Attempt != nil && !m.validAttempt(c.Attempt)
	grantsNoPolicy := c.External.GetGrantsPolicy() && c.Policy == ""
	if badTrust || badLocation || badAttempt || grantsNoPolicy || badRoles(c.External.GetRoles()) ||
		c.KeyFormat > fsmpb.KeyFormat_KEY_FORMAT_WS {
		set(r, session.CodeInvalid, "")
		return
	}
	m.presentAnywhere(c.Replaces, c.ReplacesValidated)
	attributes := map[string]string{}
	for _, a := range c.Attributes {
		if _, twice := attributes[a.Name]; twice {
			set(r, session.CodeInvalid, "attributes")
			return
		}
		attributes[a.Name] = string(a.Value)
	}
	if slices.ContainsFunc(c.Attributes, func(a *fsmpb.Attribute) bool { return !m.mayStore(a.Value) }) {
		set(r, session.CodeConflict, "attributes")
		return
	}
	var free bool            // to set timers and attributes regardless of the policy
	var serviceList []string // the policies that limit a service
	s := &modelSession{
		lastUse:    m.clock,
		activity:   m.clock,
		attributes: attributes,
		version:    m.index,
		address:    string(c.Address),
		agent:      c.UserAgent,

		modelRelations: modelRelations{label: c.Label, subject: string(c.SubjectHash), sid: string(c.SidHash)},
	}
	if c.Caller != nil {
		by, code := m.authorize(c.Caller, nil)
		if code != "" {
			set(r, code, "")
			return
		}
		if !mayActForOthers(by) {
			set(r, session.CodeForbidden, "caller")
			return
		}
		if c.Trusted && by != nil && !slices.Contains(by.effectiveRoles(), admin) {
			serviceList = by.user.servicePolicies()
		}
	}
	u := m.users[c.User]
	if c.Trusted {
		free = true
		if u != nil && (u.disabled || privileged(u.roles)) {
			set(r, session.CodeForbidden, "user")
			return
		}
		s.roles, s.methods = []fsmpb.Role{plain}, []fsmpb.Method{fsmpb.Method_METHOD_SERVICE}
		s.confined = len(serviceList) > 0
	} else {
		by := u
		if by == nil {
			by = &modelUser{}
		}
		if by.rejectsVerified(c.UserVersion, c.External != nil) {
			set(r, session.CodeConflict, "user")
			return
		}
		if c.External != nil && by.app != nil {
			set(r, session.CodeUnauthenticated, "")
			return
		}
		s.roles = by.roles
		if !by.stored {
			s.roles = orPlain(c.External.GetRoles())
		}
		free, s.methods = privileged(s.roles), []fsmpb.Method{verifiedMethod(c.External != nil)}
	}
	allowed := u.allowedPolicies()
	name := c.Policy
	if name == "" {
		name = allowed[0]
	}
	p := m.policies[name]
	anyPolicy := c.Trusted || slices.Contains(s.roles, admin)
	switch {
	case p == nil:
		set(r, session.CodeInvalid, "policy")
		return
	case c.Policy != "" && !anyPolicy && !c.External.GetGrantsPolicy() && !slices.Contains(allowed, name),
		len(serviceList) > 0 && !c.External.GetGrantsPolicy() && !slices.Contains(serviceList, name):
		set(r, session.CodeForbidden, "policy")
		return
	case m.rejectsTimers(c, p, free, r):
		return
	case len(c.SubjectHash) > 0 && !free && c.Caller == nil:
		set(r, session.CodeForbidden, "identity")
		return
	case max(c.KeyFormat, fsmpb.KeyFormat_KEY_FORMAT_NATIVE) != p.keys:
		set(r, session.CodeConflict, "")
		return
	case c.AttributesLocal != p.local:
		set(r, session.CodeConflict, "")
		return
	case p.local && slices.ContainsFunc(c.Attributes, func(a *fsmpb.Attribute) bool {
		return !strings.HasPrefix(a.Name,
			"hydrastore.")
	}):
		set(r, session.CodeInvalid, "attributes")
		return
	case m.taken(c.KeyHash) || m.byID(c.Id) != nil:
		set(r, session.CodeConflict, "key_hash")
		return
	}
	s.user, s.policy, s.bound = u, p, c.BindAddress
	copy(s.key[:], c.KeyHash)
	copy(s.id[:], c.Id)
	s.permanent = c.Permanent
	if c.IdleMs != nil {
		s.own, s.ownWindow = c.IdleMs, p.ownWindow(*c.IdleMs)
	}
	if c.NodeOnly {
		s.node = m.origin
	}
	remember := func() {}
	if c.Idempotency != nil {
		var repeated bool
		if remember, repeated = m.repeat(c, s, r); repeated {
			if codeOf(r) == "" {
				m.passwordWasRight(c)
			}
			return
		}
	}
	supplies := c.WritesLocal ||
		slices.ContainsFunc(c.Attributes, func(a *fsmpb.Attribute) bool { return !strings.HasPrefix(a.Name, "hydrastore.") })
	if supplies && !p.bearer && !free && c.Caller == nil {
		set(r, session.CodeForbidden, "attributes")
		return
	}
	old := m.opened(c.Replaces, c.Address)
	if c.Permanent || (old != nil && old.permanent) {
		old = nil
	}
	carries := old != nil && old.user == u && (p.bearer || !old.policy.bearer)
	if carries && len(c.CarriedDigest) > 0 && !bytes.Equal(c.CarriedDigest, old.carriedDigest()) {
		set(r, session.CodeConflict, "")
		return
	}
	chosen := m.byID(c.RevokeId)
	endsWithOld := chosen != nil && old != nil && (chosen == old || chosen.parent == old)
	if chosen != nil && (!m.serves(chosen) || chosen.user != u || endsWithOld) {
		chosen = nil // with its parent it ends in any case
	}
	if chosen != nil && s.confined && chosen.policy != p {
		chosen = nil
	}
	if !m.enforceLimits(s, old, chosen, r) {
		return
	}
	if old != nil && old.user == u {
		s.attributes = maps.Clone(old.attributes)
		maps.DeleteFunc(s.attributes, func(_, value string) bool { return sealedBy(value) != 0 })
		maps.DeleteFunc(s.attributes, func(name, _ string) bool {
			return (!carries || p.local || old.policy.local) && !strings.HasPrefix(name, "hydrastore.")
		})
		if carries && !p.local && !old.policy.local {
			for _, a := range c.Carried {
				s.attributes[a.Name] = string(a.Value)
			}
		}
		maps.Copy(s.attributes, attributes)
	}
	m.passwordWasRight(c)
	remember()
	m.record(c.User, s)
	m.respond(s, r)
}

// rejectsTimers validates the per-session overrides of the policy.
func (m *model) rejectsTimers(c *fsmpb.CreateSession, p *modelPolicy, free bool, r *fsmpb.Result) bool {
	switch {
	case (p.bind == fsmpb.AddressBinding_ADDRESS_BINDING_STRICT || c.BindAddress) && len(c.Address) == 0:
		set(r, session.CodeInvalid, "client_ip")
	case !p.hasTimeout():
		set(r, session.CodeInvalid, "policy")
	case c.Permanent && c.IdleMs != nil:
		set(r, session.CodeInvalid, "idle_timeout_s")
	case c.Permanent && !p.mayPermanent:
		set(r, session.CodeForbidden, "permanent")
	case impossibleIdle(c.IdleMs):
		set(r, session.CodeInvalid, "idle_timeout_s")
	case c.IdleMs != nil && p.isLonger(*c.IdleMs) && !p.mayLonger && !free:
		set(r, session.CodeForbidden, "idle_timeout_s")
	default:
		return false
	}
	return true
}

func (p *modelPolicy) ownWindow(idle int64) int64 {
	if p.window < 0 {
		return min(idle/32, 60_000)
	}
	return min(p.window, idle)
}

// rejectsVerified checks the account version that a password was verified against.
func (u *modelUser) rejectsVerified(version uint64, external bool) bool {
	rejected := !u.stored || u.disabled || u.version != version
	if external {
		if u.stored {
			rejected = rejected || u.password != ""
		} else {
			rejected = version != 0
		}
	}
	return rejected
}

func verifiedMethod(external bool) fsmpb.Method {
	if external {
		return fsmpb.Method_METHOD_DIRECTORY
	}
	return fsmpb.Method_METHOD_PASSWORD
}

// repeat responds to a retried request; s is the session that it would create now. For a new request, remember records
// it.
func (m *model) repeat(c *fsmpb.CreateSession, s *modelSession, r *fsmpb.Result) (remember func(), repeated bool) {
	i := slices.IndexFunc(m.repeats, func(k *modelRepeat) bool { return k.scope == string(c.Idempotency.ScopeHash) })
	if i < 0 {
		return func() {
			m.repeats = append(
				m.repeats,
				&modelRepeat{string(c.Idempotency.ScopeHash), string(c.Idempotency.BodyHash), m.lastSeq + 1, m.clock},
			)
		}, false
	}
	k := m.repeats[i]
	old := m.find(func(o *modelSession) bool { return o.seq == k.seq })
	if k.body != string(c.Idempotency.BodyHash) || (old != nil && old.user != s.user) {
		set(r, session.CodeIdempotencyMismatch, "Idempotency-Key")
		return nil, true
	}
	if !m.alive(old) {
		return func() { k.seq = m.lastSeq + 1 }, false
	}
	byPassword := slices.Contains(old.methods, verifiedMethod(false)) || slices.Contains(old.methods, verifiedMethod(true))
	if (c.Trusted && byPassword) || old.rejectsAddress(c.Address) {
		set(r, session.CodeIdempotencyMismatch, "Idempotency-Key")
		return nil, true
	}
	old.key, old.node = s.key, s.node
	old.retired = slices.DeleteFunc(old.retired, func(k *modelKey) bool { return m.clock < k.until })
	if c.External != nil && !old.user.stored {
		old.roles = s.roles
	}
	m.use(old, false, r)
	r.Repeated = true
	return nil, true
}

func (m *model) record(name string, s *modelSession) {
	if s.user == nil {
		s.user = &modelUser{name: name, roles: []fsmpb.Role{plain}, lastNumber: m.floor}
		m.users[name] = s.user
	}
	m.adopt(s.user)
	m.lastSeq++
	s.user.lastNumber++
	s.seq, s.number = m.lastSeq, s.user.lastNumber
	s.created = m.clock
	if n := len(s.policy.raises); n > 0 {
		s.created = max(s.created, s.policy.raises[n-1].through+1)
	}
	s.auth = s.created
	s.policy.latestCreation = max(s.policy.latestCreation, s.created)
	s.absoluteEnd = plus(s.created, s.policy.lifetime())
	if s.permanent {
		s.absoluteEnd = never
	}
	m.sessions = append(m.sessions, s)
}

func (m *model) use(s *modelSession, isTickle bool, r *fsmpb.Result) {
	s.use(m.clock, isTickle)
	m.respond(s, r)
}

// use moves the timers. Where there is no inactivity timeout a tickle is as good as an activity.
func (s *modelSession) use(clock int64, isTickle bool) {
	if !isTickle || !s.policy.noTickle || s.permanent {
		s.advance(clock, isTickle)
	}
}

func (s *modelSession) advance(clock int64, isTickle bool) {
	s.lastUse = max(s.lastUse, clock)
	if !isTickle || s.inactivity() == 0 {
		s.activity = max(s.activity, clock)
	}
}

// presented returns the key's session and the caller's, which is nil for the system.
func (m *model) presented(c interface {
	GetKeyHash() []byte
	GetAddress() []byte
	GetValidated() bool
}, a *fsmpb.Caller, r *fsmpb.Result) (s, by *modelSession) {
	if !goodAddress(c.GetAddress()) {
		set(r, session.CodeInvalid, "")
		return nil, nil
	}
	if a != nil {
		var code session.Code
		if by, code = m.authorize(a, nil); code != "" {
			set(r, code, "")
			return nil, nil
		}
	}
	if s = m.present(c.GetKeyHash(), c.GetAddress(), c.GetValidated()); s == nil {
		set(r, session.CodeUnauthenticated, "")
		return nil, nil
	}
	if a == nil {
		by = s
	}
	return s, by
}

func (m *model) patch(c *fsmpb.PatchAttributes, r *fsmpb.Result) {
	if repeatsName(c.Changes) {
		set(r, session.CodeInvalid, "attributes")
		return
	}
	if slices.ContainsFunc(c.Changes, func(c *fsmpb.AttributeChange) bool { return !m.mayStore(c.Value) }) {
		set(r, session.CodeConflict, "attributes")
		return
	}
	s, by := m.presented(c, c.Caller, r)
	switch {
	case s == nil:
		return
	case !mayActForOthers(by) && !s.policy.bearer:
		set(r, session.CodeForbidden, "attributes")
		return
	case s.policy.local:
		set(r, session.CodeConflict, "")
		return
	case c.IfVersion != nil && *c.IfVersion != s.version:
		set(r, session.CodeVersionMismatch, "attributes")
		return
	}
	after := merged(s.attributes, c.Changes)
	if !maps.Equal(after, s.attributes) {
		s.attributes, s.version = after, max(s.version+1, m.index)
	}
	m.use(s, false, r)
	m.hint(c.KeyHash, s, r)
}

func count(r *fsmpb.Result, n uint64) { r.Payload = &fsmpb.Result_Count{Count: n} }

func (m *model) revoke(c *fsmpb.RevokeSession, r *fsmpb.Result) {
	if len(c.KeyHash) > 0 {
		if !goodAddress(c.Address) {
			set(r, session.CodeInvalid, "")
			return
		}
		if c.Caller != nil {
			if _, code := m.authorize(c.Caller, nil); code != "" {
				set(r, code, "caller")
				return
			}
		}
		s := m.presentAnywhere(c.KeyHash, false)
		count(r, 0)
		if s != nil {
			m.remove(s)
			count(r, 1)
		}
		return
	}
	s := m.byID(c.Id)
	if !m.serves(s) {
		s = nil
	}
	var owner *modelUser
	if s != nil {
		owner = s.user
	}
	by, code := m.authorize(c.Caller, owner)
	switch {
	case (code == session.CodeForbidden && c.Caller.OrOwner) || (code == "" && s == nil):
		set(r, session.CodeNotFound, "")
	case code != "":
		set(r, code, "caller")
	case s.isProtectedFrom(by):
		set(r, session.CodeForbidden, "user")
	default:
		m.remove(s)
		count(r, 1)
	}
}

func (m *model) revokeMany(c *fsmpb.RevokeSessions, r *fsmpb.Result) {
	by, code := m.authorize(c.Caller, nil)
	own := code == session.CodeForbidden && c.Caller.OrOwner
	if own {
		if by = m.verified(c.Caller); by == nil {
			m.by = m.liveByKey(c.Caller.KeyHash)
			by = m.by
		}
	} else if code != "" {
		set(r, code, "caller")
		return
	}
	var owner *modelUser
	if own {
		owner = by.user
	}
	for _, id := range c.Ids {
		if s := m.byID(id); !own && m.serves(s) && s.isProtectedFrom(by) {
			set(r, session.CodeForbidden, "user")
			return
		}
	}
	n := uint64(0)
	for _, id := range c.Ids {
		if s := m.byID(id); m.serves(s) && (!own || s.user == owner) {
			before := len(m.sessions)
			m.remove(s)
			n += uint64(before - len(m.sessions))
		}
	}
	count(r, n)
}

// verified returns the caller authenticated by password, or nil if it uses a key.
func (m *model) verified(a *fsmpb.Caller) *modelSession {
	if a.Verified == nil {
		return nil
	}
	return &modelSession{user: m.users[a.Verified.User]}
}

func (m *model) exempt(u *modelUser, id []byte) *modelSession {
	if s := m.byID(id); m.serves(s) && s.user == u {
		return s
	}
	return nil
}

func (m *model) revokeUser(c *fsmpb.RevokeUserSessions, r *fsmpb.Result) {
	u := m.users[c.User]
	by, code := m.authorize(c.Caller, u)
	if code != "" {
		set(r, code, "caller")
		return
	}
	if u != nil {
		ofAccount := &modelSession{user: u, roles: []fsmpb.Role{plain}}
		protected := m.of(func(s *modelSession) bool { return s.user == u && m.alive(s) && s.isProtectedFrom(by) })
		if ofAccount.isProtectedFrom(by) || len(protected) > 0 {
			set(r, session.CodeForbidden, "user")
			return
		}
	}
	count(r, 0)
	if u != nil {
		count(r, m.markRevoked(u, c.Permanent, m.exempt(u, c.ExceptId)))
	}
}

func (m *model) putUser(c *fsmpb.PutUser, r *fsmpb.Result) {
	roles := c.Roles.GetRoles()
	if !isWellFormedSealedMD5Hash(c.Md5Verifier) || (len(c.Md5Verifier) > 0 && c.GetPasswordHash() == "") {
		set(r, session.CodeInvalid, "")
		return
	}
	if c.Mode == 0 {
		set(r, session.CodeInvalid, "mode")
		return
	}
	for i, name := range c.Policies.GetNames() {
		if m.policies[name] == nil {
			set(r, session.CodeInvalid, "policies")
			return
		}
		if slices.Contains(c.Policies.Names[:i], name) {
			set(r, session.CodeInvalid, "policies")
			return
		}
	}
	u := m.users[c.Name]
	by, code := m.authorize(c.Caller, u)
	if code == "" && by != nil && !slices.Contains(by.effectiveRoles(), admin) {
		ownPassword := by.user == u && c.Mode == fsmpb.PutUser_MODE_UPDATE && c.GetPasswordHash() != ""
		if !ownPassword || c.Roles != nil || c.Policies != nil || c.Disabled != nil || c.Md5Login != nil {
			code = session.CodeForbidden
		}
	}
	if code != "" {
		set(r, code, "caller")
		return
	}
	stored, anyAdmin := u != nil && u.stored, false
	for _, o := range m.users {
		anyAdmin = anyAdmin || (o.stored && slices.Contains(o.roles, admin))
	}
	// An admin can create an account for a user who has only sessions.
	loggedIn := u != nil && len(m.of(func(s *modelSession) bool { return s.user == u && m.alive(s) })) > 0
	byAdmin := by == nil || slices.Contains(by.effectiveRoles(), admin)
	// An application user can only be disabled and enabled, with or without a session.
	switches := c.Mode == fsmpb.PutUser_MODE_UPDATE && c.Disabled != nil && c.PasswordHash == nil && c.Roles == nil &&
		c.Policies == nil && c.Md5Login == nil
	switch {
	case c.Mode == fsmpb.PutUser_MODE_UPDATE && !stored && !((loggedIn || m.inKnownRealm(c.Name)) && byAdmin):
		set(r, session.CodeNotFound, "user")
		return
	case c.Mode != fsmpb.PutUser_MODE_UPDATE && stored, c.Mode == fsmpb.PutUser_MODE_BOOTSTRAP_ADMIN && anyAdmin:
		set(r, session.CodeExists, "user")
		return
	case c.ExpectedVersion != nil && (!stored || *c.ExpectedVersion != u.version):
		set(r, session.CodeVersionMismatch, "user")
		return
	case strings.Contains(c.Name, "/") && !switches:
		set(r, session.CodeInvalid, "user")
		return
	case (c.GetMd5Login() || (c.Md5Login == nil && u != nil && u.md5)) && !m.mayStore(c.Md5Verifier):
		set(r, session.CodeConflict, "md5_login")
		return
	case m.lastAdmin(u) && (c.GetDisabled() || removesAdminRole(c, roles)):
		set(r, session.CodeConflict, "user")
		return
	}
	if u == nil {
		u = &modelUser{name: c.Name, roles: []fsmpb.Role{plain}, lastNumber: m.floor}
		m.users[c.Name] = u
	}
	if c.Mode == fsmpb.PutUser_MODE_BOOTSTRAP_ADMIN {
		roles = append(slices.Clone(roles), admin)
	}
	m.changeUser(u, c, roles)
	r.Payload = &fsmpb.Result_Version{Version: u.version}
}

// lastAdmin reports whether u is the only enabled admin.
func (m *model) lastAdmin(u *modelUser) bool {
	enabled := func(o *modelUser) bool { return o != nil && o.stored && !o.disabled && slices.Contains(o.roles, admin) }
	for _, o := range m.users {
		if o != u && enabled(o) {
			return false
		}
	}
	return enabled(u)
}

func (m *model) upgradePassword(c *fsmpb.UpgradePassword, r *fsmpb.Result) {
	u := m.users[c.User]
	switch {
	case (c.PasswordHash == "" && len(c.Md5Verifier) == 0) || !isWellFormedSealedMD5Hash(c.Md5Verifier):
		set(r, session.CodeInvalid, "")
	case u == nil || !u.stored || u.password == "" || u.version != c.ExpectedVersion:
		set(r, session.CodeConflict, "user")
	case !m.mayStore(c.Md5Verifier):
		set(r, session.CodeConflict, "md5_login")
	default:
		if c.PasswordHash != "" {
			u.password = c.PasswordHash
		}
		if u.md5 && len(c.Md5Verifier) > 0 {
			u.verifier = string(c.Md5Verifier)
		}
		r.Payload = &fsmpb.Result_Version{Version: u.version}
	}
}

func (m *model) changeUser(u *modelUser, c *fsmpb.PutUser, roles []fsmpb.Role) {
	all, others := c.GetDisabled(), false
	if len(roles) > 0 {
		u.roles = roles
	}
	if c.PasswordHash != nil && *c.PasswordHash != u.password {
		others, u.password, u.verifier = true, *c.PasswordHash, ""
	}
	if c.Md5Login != nil {
		u.md5 = *c.Md5Login
	}
	if !u.md5 {
		u.verifier = ""
	} else if len(c.Md5Verifier) > 0 {
		u.verifier = string(c.Md5Verifier)
	}
	except := m.exempt(u, c.ExceptId)
	if all {
		except = nil
	}
	former := u.allowedPolicies()
	if c.Policies != nil {
		u.policies = c.Policies.Names
	}
	if c.Disabled != nil {
		u.disabled = *c.Disabled
	}
	m.adopt(u)
	created := !u.stored
	u.stored, u.version = true, m.nextVersion()
	if all || others {
		m.markRevoked(u, false, except)
	}
	if all || (others && (c.RevokePermanent || created)) {
		m.markRevoked(u, true, except)
	}
	for _, s := range m.of(func(s *modelSession) bool {
		return s.user == u && u.app == nil && s.parent == nil && !s.revoked &&
			slices.Contains(former, s.policy.name) && !slices.Contains(u.allowedPolicies(), s.policy.name)
	}) {
		m.remove(s)
	}
}

// allowedPolicies returns the policies that a user may choose, the default first. u may be nil.
func (u *modelUser) allowedPolicies() []string {
	if u != nil && len(u.policies) > 0 {
		return u.policies
	}
	return []string{"default", "netx", "faircom", "flowtraq", "tokenizer", "livejournal-short", "livejournal-long"}
}

// servicePolicies returns the policies under which a service acts for users.
func (u *modelUser) servicePolicies() []string {
	if len(u.policies) > 0 {
		return u.policies
	}
	return []string{session.DefaultPolicyName}
}

func (m *model) deleteUser(c *fsmpb.DeleteUser, r *fsmpb.Result) {
	if _, code := m.authorize(c.Caller, nil); code != "" {
		set(r, code, "caller")
		return
	}
	u := m.users[c.Name]
	if u == nil || !u.stored {
		set(r, session.CodeNotFound, "user")
		return
	}
	if c.ExpectedVersion != nil && *c.ExpectedVersion != u.version {
		set(r, session.CodeVersionMismatch, "user")
		return
	}
	if m.lastAdmin(u) || u.app != nil {
		set(r, session.CodeConflict, "user")
		return
	}
	*u = modelUser{name: u.name, roles: []fsmpb.Role{plain}, lastNumber: u.lastNumber}
	version := m.nextVersion()
	m.markRevoked(u, false, nil)
	m.markRevoked(u, true, nil)
	m.dropIfUnused(u)
	r.Payload = &fsmpb.Result_Version{Version: version}
}

func (m *model) alter(c *fsmpb.AlterSession, r *fsmpb.Result) {
	open := func(change *fsmpb.AttributeChange) bool {
		return strings.HasPrefix(change.Name, contract.ReservedAttributePrefix) &&
			(len(change.Value) == 0 || change.Value[0] != 0)
	}
	switch {
	case repeatsName(c.Changes),
		slices.ContainsFunc(c.Changes, func(change *fsmpb.AttributeChange) bool { return !open(change) }):
		set(r, session.CodeInvalid, "attributes")
		return
	case impossibleIdle(c.IdleMs):
		set(r, session.CodeInvalid, "idle_timeout_s")
		return
	}
	s, by := m.presented(c, c.Caller, r)
	switch {
	case s == nil:
		return
	case c.IdleMs != nil && s.permanent:
		set(r, session.CodeConflict, "idle_timeout_s")
		return
	case c.IdleMs != nil && s.policy.isLonger(*c.IdleMs) && !s.policy.mayLonger && !mayActForOthers(by):
		set(r, session.CodeForbidden, "idle_timeout_s")
		return
	}
	s.attributes = merged(s.attributes, c.Changes)
	s.use(m.clock, false)
	if c.IdleMs != nil {
		s.own, s.ownWindow = c.IdleMs, s.policy.ownWindow(*c.IdleMs)
	}
	m.respond(s, r)
	m.hint(c.KeyHash, s, r)
}

func (m *model) patchPreferences(c *fsmpb.PatchPreferences, r *fsmpb.Result) {
	sealed := func(change *fsmpb.AttributeChange) bool { return len(change.Value) > 0 && change.Value[0] == 0 }
	if repeatsName(c.Changes) || slices.ContainsFunc(c.Changes, sealed) {
		set(r, session.CodeInvalid, "preferences")
		return
	}
	s, _ := m.presented(c, nil, r)
	if s == nil {
		return
	}
	s.user.preferences = merged(s.user.preferences, c.Changes)
	m.use(s, true, r)
	m.hint(c.KeyHash, s, r)
}

func repeatsName(changes []*fsmpb.AttributeChange) bool {
	names := map[string]bool{}
	for _, c := range changes {
		if names[c.Name] {
			return true
		}
		names[c.Name] = true
	}
	return false
}

func merged(before map[string]string, changes []*fsmpb.AttributeChange) map[string]string {
	after := maps.Clone(before)
	if after == nil {
		after = map[string]string{}
	}
	for _, c := range changes {
		if c.Delete {
			delete(after, c.Name)
		} else {
			after[c.Name] = string(c.Value)
		}
	}
	return after
}

func impossibleIdle(ms *int64) bool { return ms != nil && (*ms < 0 || (*ms > 0 && *ms < 1000)) }

// isLonger reports whether an idle timeout is longer than the policy's.
func (p *modelPolicy) isLonger(own int64) bool { return p.idle != 0 && (own == 0 || own > p.idle) }

func (m *model) touchBatch(c *fsmpb.TouchBatch, r *fsmpb.Result) {
	if slices.ContainsFunc(c.Touches, func(t *fsmpb.Touch) bool {
		return len(t.Id) != 16 || t.UsedMs <= 0 || badOptionalLen(t.KeyHash, 32)
	}) {
		set(r, session.CodeInvalid, "")
		return
	}
	for _, t := range c.Touches {
		s := m.byID(t.Id)
		if heir := m.byKey(t.KeyHash); s == nil && heir != nil && heir.value != nil && heir.lastUse < heir.created {
			s = heir
		}
		if s != nil && m.alive(s) && (s.value == nil || s.hasTTL(t.TtlMs)) {
			s.advance(min(t.UsedMs, m.clock), t.Tickle && s.value == nil)
		}
		if s != nil && m.alive(s) && s.value != nil && t.Timestamps != nil { // whose one change is the whole value
			c := t.Timestamps.Changes[0]
			if text := s.value.text; len(text) == len(c.New) && string(c.Old) <= text && text <= string(c.New) {
				s.value.text = string(c.New)
			}
		}
	}
}

// hasTTL reports whether ms is the session's own idle timeout; 0 stands for none.
func (s *modelSession) hasTTL(ms int64) bool {
	if s.own == nil {
		return ms == 0
	}
	return *s.own == ms
}

// removesAdminRole reports whether c, which sets the given roles, leaves its user without the role admin.
func removesAdminRole(c *fsmpb.PutUser, roles []fsmpb.Role) bool {
	if len(roles) == 0 {
		return c.Roles != nil
	}
	return !slices.Contains(roles, admin) && c.Mode != fsmpb.PutUser_MODE_BOOTSTRAP_ADMIN
}

func badOptionalLen(value []byte, n int) bool { return len(value) != 0 && len(value) != n }
