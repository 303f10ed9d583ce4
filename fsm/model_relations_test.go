package fsm_test

import (
	"bytes"
	"slices"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// modelRelations are a session's parent, label and identity.
type modelRelations struct {
	parent       *modelSession // of a delegated session
	label        string
	subject, sid string
}

// publicAbsoluteExpiry is the expiry reported to clients.
func (s *modelSession) publicAbsoluteExpiry() int64 {
	if s.parent != nil {
		return min(s.absoluteEnd, s.parent.deadline())
	}
	return s.absoluteEnd
}

func (s *modelSession) publicDeadline() int64 { return min(s.deadline(), s.publicAbsoluteExpiry()) }

// removeDelegated removes a session's delegated sessions.
func (m *model) removeDelegated(s *modelSession) {
	for _, child := range m.of(func(o *modelSession) bool { return o.parent == s }) {
		m.endNow(child, fsm.CauseParent)
	}
}

// commonRoles returns the roles that both lists allow.
func commonRoles(a, b []fsmpb.Role) (out []fsmpb.Role) {
	limit := min(highest(a), highest(b))
	for _, r := range []fsmpb.Role{plain, service, admin} {
		if rank(r) <= limit && (slices.Contains(a, r) || slices.Contains(b, r)) {
			out = append(out, r)
		}
	}
	return out
}

func (m *model) delegate(c *fsmpb.DelegateSession, r *fsmpb.Result) {
	if c.Label == "" || contract.ValidateLabel(c.Label) != nil {
		set(r, session.CodeInvalid, "label")
		return
	}
	parent, _ := m.presented(c, c.Caller, r)
	switch {
	case parent == nil:
		return
	case parent.parent != nil, parent.user.app != nil:
		set(r, session.CodeForbidden, "")
		return
	case len(m.of(func(s *modelSession) bool { return s.parent == parent })) == contract.MaxDelegatedSessions:
		set(r, session.CodeSessionLimit, "label")
		return
	case c.IdleMs != nil && parent.permanent:
		set(r, session.CodeConflict, "idle_timeout_s")
		return
	case impossibleIdle(c.IdleMs):
		set(r, session.CodeInvalid, "idle_timeout_s")
		return
	case m.taken(c.NewKeyHash) || m.byID(c.Id) != nil:
		set(r, session.CodeConflict, "key_hash")
		return
	}
	s := &modelSession{
		modelRelations: modelRelations{parent: parent, label: c.Label},
		policy:         parent.policy, user: parent.user, lastUse: m.clock, activity: m.clock, version: m.index,
		roles: parent.effectiveRoles(), methods: []fsmpb.Method{fsmpb.Method_METHOD_DELEGATION},
		permanent: parent.permanent, bound: parent.bound, node: parent.node, address: string(c.Address), agent: c.UserAgent,
		attributes: map[string]string{},
	}
	if !s.permanent {
		s.own = ptr(c.GetIdleMs())
		s.ownWindow = s.policy.ownWindow(*s.own)
	}
	copy(s.key[:], c.NewKeyHash)
	copy(s.id[:], c.Id)
	m.record(s.user.name, s)
	s.absoluteEnd, s.auth = never, min(parent.auth, m.clock)
	parent.use(m.clock, false)
	m.respond(s, r)
}

func (m *model) endIdentity(c *fsmpb.RevokeIdentity, r *fsmpb.Result) {
	by, code := m.authorize(c.Caller, nil)
	if code == "" && !mayActForOthers(by) {
		code = session.CodeForbidden
	}
	if code != "" {
		set(r, code, "")
		return
	}
	if len(c.TokenHash) > 0 {
		switch {
		case c.TokenExpiryMs <= m.clock || c.TokenExpiryMs > m.clock+contract.MaxLogoutTokenLifetime.Milliseconds():
			set(r, session.CodeInvalid, "token")
			return
		case m.logouts[string(c.TokenHash)] > m.clock:
			set(r, session.CodeExists, "token")
			return
		}
		m.logouts[string(c.TokenHash)] = c.TokenExpiryMs
	}
	n := uint64(0)
	for _, s := range m.of(func(s *modelSession) bool {
		if len(c.SidHash) > 0 {
			return s.subject != "" && s.sid == string(c.SidHash)
		}
		return s.subject != "" && s.subject == string(c.SubjectHash)
	}) {
		byService := by != nil && !slices.Contains(by.effectiveRoles(), admin)
		ofOtherPolicy := byService && !slices.Contains(by.user.servicePolicies(), s.policy.name)
		if s.isProtectedFrom(by) || ofOtherPolicy {
			continue
		}
		if !m.alive(s) {
			m.endNow(s, m.endCause(s))
			continue
		}
		before := len(m.sessions)
		m.removeFor(s, fsm.CauseProvider)
		n += uint64(before - len(m.sessions))
	}
	for _, name := range c.RealmUsers {
		if u := m.users[name]; u != nil {
			n += m.markRevoked(u, false, nil)
		}
	}
	count(r, n)
}

// identityOf returns the identity hash of the n-th provider user.
func identityOf(n int) []byte { return bytes.Repeat([]byte{byte(n + 1)}, 16) }

func delegate(c *fsmpb.DelegateSession) *fsmpb.Command {
	return &fsmpb.Command{Kind: &fsmpb.Command_DelegateSession{DelegateSession: c}}
}

func endIdentity(c *fsmpb.RevokeIdentity) *fsmpb.Command {
	return &fsmpb.Command{Kind: &fsmpb.Command_RevokeIdentity{RevokeIdentity: c}}
}

// delegation returns the command by which session n creates a delegated session.
func delegation(n, made int) *fsmpb.DelegateSession {
	return &fsmpb.DelegateSession{
		KeyHash: bytesOf(keyOf(n)), NewKeyHash: bytesOf(keyOf(made)), Id: bytesOf(idOf(made)), Label: "backup script",
	}
}

// relation returns a command about delegation or identities.
func (h *history) relation() *fsmpb.Command {
	if h.chance(25) {
		c := &fsmpb.RevokeIdentity{Caller: h.caller(), SubjectHash: identityOf(h.IntN(6))}
		if h.chance(50) {
			c.SidHash = identityOf(20 + h.IntN(12))
		}
		if h.chance(20) {
			c.RealmUsers = []string{pick(h, []string{historyUsers[0], "shop/1", "shop/2"})}
		}
		if h.chance(40) && h.m != nil {
			c.TokenHash, c.TokenExpiryMs = identityOf(h.IntN(20)), h.m.ClockMS()+int64(h.IntN(20_000))-500
		}
		return endIdentity(c)
	}
	made := h.made
	if h.chance(4) {
		made = h.known()
	} else {
		h.made++
	}
	c := delegation(h.known(), made)
	c.Address, c.Caller, c.Validated = h.address(), h.optionalCaller(), h.chance(50)
	if h.chance(40) {
		c.IdleMs = ptr(pick(h, []int64{-1, 0, 10, 1000, 5000, 60_000}))
	}
	if h.chance(3) {
		c.Label = pick(h, []string{"", "two\nlines"})
	}
	return delegate(c)
}

// relate gives some logins a label and an identity.
func (h *history) relate(c *fsmpb.CreateSession) {
	if h.chance(15) {
		c.Label = "phone"
	}
	if h.chance(25) {
		n := h.IntN(12)
		c.SubjectHash, c.SidHash = identityOf(n/2), identityOf(20+n)
	}
}

// rank orders the roles by their rights, each of which includes those below.
func rank(r fsmpb.Role) int { return slices.Index([]fsmpb.Role{plain, service, admin}, r) }

func highest(roles []fsmpb.Role) int {
	limit := 0
	for _, r := range roles {
		limit = max(limit, rank(r))
	}
	return limit
}

// effectiveRoles are the roles that both the session and its user allow.
func (s *modelSession) effectiveRoles() []fsmpb.Role {
	if s.user.app != nil {
		return []fsmpb.Role{plain}
	}
	return s.rolesKept()
}

func (s *modelSession) rolesKept() []fsmpb.Role {
	switch {
	case s.parent != nil:
		return commonRoles(s.roles, s.parent.rolesKept())
	case !s.user.stored:
		return s.roles
	}
	return commonRoles(s.roles, s.user.roles)
}

// rolesDue are those that a rotation leaves it with.
func (s *modelSession) rolesDue() []fsmpb.Role {
	isTrustedOnly := len(s.methods) == 1 && s.methods[0] == fsmpb.Method_METHOD_SERVICE
	if s.parent != nil || !s.user.stored || isTrustedOnly {
		return s.roles
	}
	return s.user.roles
}

func (s *modelSession) shouldRotate() bool {
	return !slices.Equal(sortedRoles(s.roles), sortedRoles(s.rolesDue()))
}

func (m *model) taken(key []byte) bool {
	_, retired := m.byRetired(key)
	return retired != nil || m.byKey(key) != nil
}

// hint sets Rotate if the presented key was rotated.
func (m *model) hint(key []byte, s *modelSession, r *fsmpb.Result) {
	if string(s.key[:]) != string(key) {
		r.GetSession().Rotate = true
	}
}

func (s *modelSession) capGraces(end int64) {
	for _, k := range s.retired {
		k.until = min(k.until, end)
	}
}

func badRoles(l *fsmpb.RoleList) bool {
	return slices.ContainsFunc(l.GetRoles(), func(r fsmpb.Role) bool { return r < plain || r > admin })
}

// orPlain are the roles that a directory gives.
func orPlain(l *fsmpb.RoleList) []fsmpb.Role {
	if len(l.GetRoles()) == 0 {
		return []fsmpb.Role{plain}
	}
	return l.Roles
}

func (m *model) rotate(c *fsmpb.RotateSession, r *fsmpb.Result) {
	a := c.Reauthentication
	badTrust := a.GetTrusted() && (c.Caller == nil || a.UserVersion != 0 || a.External)
	hasStrayRoles := a != nil && !a.External && a.Roles != nil
	if len(c.SuccessorHash) != 32 || len(c.SealedSuccessor) != 48 || badTrust || hasStrayRoles ||
		badRoles(a.GetRoles()) {
		set(r, session.CodeInvalid, "")
		return
	}
	s, by := m.presented(c, c.Caller, r)
	if s == nil {
		return
	}
	if string(s.key[:]) != string(c.KeyHash) {
		m.succeed(c, s, r)
		return
	}
	before, grace := highest(s.roles), s.policy.grace
	if a != nil {
		grace = 0
	}
	if highest(s.rolesDue()) > before {
		grace = 0
	}
	inGrace := 0
	for _, k := range s.retired {
		if m.clock < k.until {
			inGrace++
		}
	}
	switch {
	case a != nil && s.parent != nil:
		set(r, session.CodeForbidden, "")
		return
	case a != nil && !a.Trusted && s.user.rejectsVerified(a.UserVersion, a.External):
		set(r, session.CodeConflict, "user")
		return
	case a.GetExternal() && s.user.app != nil:
		set(r, session.CodeUnauthenticated, "")
		return
	case a.GetTrusted() && !mayActForOthers(by):
		set(r, session.CodeForbidden, "caller")
		return
	case a.GetTrusted() && privileged(s.user.roles):
		set(r, session.CodeForbidden, "user")
		return
	case m.taken(c.SuccessorHash):
		set(r, session.CodeConflict, "successor_hash")
		return
	case inGrace == 16 && grace > 0:
		set(r, session.CodeConflict, "")
		return
	}
	s.capGraces(m.clock + grace)
	s.retired = append(s.retired, &modelKey{s.key, m.clock + grace, string(c.SealedSuccessor)})
	s.retired = s.retired[max(0, len(s.retired)-16):]
	copy(s.key[:], c.SuccessorHash)
	if a != nil {
		method := verifiedMethod(a.External)
		if a.Trusted {
			method = fsmpb.Method_METHOD_SERVICE
		}
		s.auth = m.clock
		if !slices.Contains(s.methods, method) {
			s.methods = append(slices.Clone(s.methods), method)
		}
	}
	s.roles = s.rolesDue()
	if a.GetExternal() && !s.user.stored {
		s.roles = orPlain(a.Roles)
	}
	m.use(s, false, r)
}

// succeed responds to a key in its grace period with all its successors.
func (m *model) succeed(c *fsmpb.RotateSession, s *modelSession, r *fsmpb.Result) {
	if c.Reauthentication != nil {
		set(r, session.CodeConflict, "")
		return
	}
	m.use(s, false, r)
	keys, from := []fsmpb.Successor{}, false
	for _, k := range s.retired {
		if from = from || string(k.key[:]) == string(c.KeyHash); from {
			keys = append(keys, fsmpb.Successor{Sealed: []byte(k.sealed)})
		}
	}
	at := len(s.retired) - len(keys)
	for i := range keys {
		hash := s.key
		if at+i+1 < len(s.retired) {
			hash = s.retired[at+i+1].key
		}
		r.Successors = append(r.Successors, &fsmpb.Successor{Hash: hash[:], Sealed: keys[i].Sealed})
	}
}
