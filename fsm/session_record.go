package fsm

import (
	"cmp"
	"net/netip"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/attrs"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// SessionRecord is a copy of an active session at the replicated clock. The caller owns its slices, except Roles,
// Methods and the values of Attributes, which are shared and must not be modified.
type SessionRecord struct {
	ID     session.ID
	Seq    uint64 // cluster-wide creation order, never reused; the cursor of lists
	Number uint64 // order of creation for this user
	User   string
	Roles  []session.Role // effective roles, sorted
	// the client should rotate its key: the user's roles changed, or the presented key was already replaced
	Rotate           bool
	AuthMS           int64 // when the user last authenticated
	SecondFactor     bool  // that authentication included a second factor
	Methods          []session.Method
	Policy           string
	CreatedMS        int64
	LastUseMS        int64 // last recorded use
	AbsoluteExpiryMS int64 // 0 = never
	DeadlineMS       int64 // last use + idle + window, capped by the other timers; 0 = never
	IdleMS           int64 // per-session or the policy's; 0 = none
	WindowMS         int64 // the effective touch window

	LastActivityMS int64 // last recorded use, excluding tickles under an inactivity timeout
	InactivityMS   int64 // of the policy; 0 = none
	NoTickle       bool  // tickles extend no timer
	Permanent      bool  // never expires
	BindAddress    session.AddressBinding
	Audience       session.Audience
	DeviceBound    bool
	KeyExpiryMS    int64 // when the current key expires; 0 = with the session

	AttributesWrite   session.AttributesWriter
	AttributesLocal   bool        // non-reserved attributes are node-local and not included
	Attributes        []Attribute // sorted by name; the values are read-only
	AttributesVersion uint64
	Address           netip.Addr // invalid = unknown; IPv4 is unmapped
	UserAgent         string

	Label  string     // the user's name for the session
	Parent session.ID // of a delegated session; zero = none
	// Confined is set if a service created the session or its parent. Its key then reaches only those sessions of its user
	// that have the same policy. The results of commands omit it.
	Confined bool

	Info           session.UserInfo // of the account and the session's claims, whether or not those have expired
	DisplayName    string           // of the claims; "" = unknown
	GroupsExpiryMS int64            // when the groups of the claims expire; 0 = there are none

	Application string // the application that stores the session; "" = not an application's session
	Anonymous   bool   // an application session without a user; User is empty
}

// IsSiteSession is session.Session.IsSiteSession.
func (r *SessionRecord) IsSiteSession() bool { return !r.Parent.IsZero() && r.Label == "" }

// sessionRecord returns a copy of a session.
func (s *state) sessionRecord(slot sessionSlot) SessionRecord {
	return s.sessionRecordWithUser(slot, "")
}

// sessionRecordWithUser returns a copy of a session as a SessionRecord. A caller that already has the user's name
// passes it as user, which saves an allocation.
func (s *state) sessionRecordWithUser(slot sessionSlot, user string) SessionRecord {
	r := s.sessions.at(slot)
	login, relations := r, s.sessions.relationsOf(r)
	root := r
	if r.isDelegated() {
		root = s.sessions.at(s.sessions.parentOf(r))
	}
	if relations.label == "" { // a site session has the timers and methods of its parent
		login = root
	}
	p, e := s.policies.at(r.policy), s.timers.clientVisibleExpiries(login)
	if user == "" {
		user = string(s.users.name(r.user))
	}
	out := SessionRecord{
		ID: r.id, Seq: r.seq, Number: r.number, User: user, Policy: p.Name,

		Roles:        roleSets.domain[s.effectiveRoles(r)],
		Methods:      methodSets.domain[login.authMethods()],
		AuthMS:       s.sessions.lastAuthMS(r),
		SecondFactor: r.hasSecondFactor(),
		Confined:     root.methods&confinedToPolicy != 0,
		// a device rotates its session by itself
		Rotate: r.roles != s.rolesAfterRotation(r) && !r.requiresDeviceBinding(),

		CreatedMS:        r.createdMS,
		LastUseMS:        login.lastUseMS,
		LastActivityMS:   login.lastActivity(s.sessions.optionalFieldsOf(login)),
		AbsoluteExpiryMS: zeroIfNeverExpires(e.absolute),
		DeadlineMS:       zeroIfNeverExpires(e.earliest()),
		IdleMS:           s.timers.idleTimeoutMS(login),
		WindowMS:         s.timers.touchWindowMS(login),
		InactivityMS:     s.timers.inactivityTimeoutMS(login),
		NoTickle:         p.NoTickle,
		Permanent:        r.isPermanent(),

		Address:     parseAddress(r.address[:]),
		UserAgent:   string(s.arena.Get(r.userAgent)),
		BindAddress: s.policies.addressBinding(r),
		DeviceBound: s.sessions.isDeviceBound(slot),
		KeyExpiryMS: s.sessions.keyExpiry(slot),

		Attributes:        attrs.Blob(s.arena.Retain(r.attributes)).Decode(),
		AttributesVersion: r.attributesVersion,
		AttributesWrite:   p.AttributesWrite,
		AttributesLocal:   p.Attributes == session.AttributesLocal,

		Label:    relations.label,
		Parent:   relations.parent,
		Audience: cmp.Or(relations.audience, contract.PolicyAudience(p.Name)),
	}
	if s.users.applications[r.user] != nil {
		out.Audience = session.AudienceRedis
	}
	claims := relations.claims
	if r.isDelegated() {
		claims = s.sessions.relationsOf(root).claims
	}
	out.Info, out.GroupsExpiryMS = s.effectiveUserInfo(r, claims)
	out.DisplayName = claims.info.displayName()
	if a := s.applicationOf(r); a != nil {
		out.Application = a.Settings().Name
		out.Anonymous = out.User == a.AnonymousOwner()
		if out.Anonymous {
			out.User = ""
		}
	}
	return out
}

// sessionResultPayload is the payload of a result in one allocation.
type sessionResultPayload struct {
	payload fsmpb.Result_Session
	state   fsmpb.SessionState
	id      session.ID
	address [16]byte
}

// setSessionResult returns a session as a command's result. user is as in sessionRecordWithUser.
func (s *state) setSessionResult(slot sessionSlot, user string, out *fsmpb.Result) {
	s.resultSlot = slot
	if !s.awaited {
		return
	}
	r := s.sessionRecordWithUser(slot, user)
	p := &sessionResultPayload{id: r.ID, address: r.Address.As16(), state: fsmpb.SessionState{
		Seq: r.Seq, Number: r.Number, User: r.User, Policy: r.Policy,
		Roles: roleSets.encode(r.Roles), Methods: methodSets.encode(r.Methods), AuthMs: r.AuthMS, Rotate: r.Rotate,
		CreatedMs: r.CreatedMS, LastUseMs: r.LastUseMS, LastActivityMs: r.LastActivityMS,
		AbsoluteExpiryMs: r.AbsoluteExpiryMS, DeadlineMs: r.DeadlineMS,
		IdleMs: r.IdleMS, WindowMs: r.WindowMS, InactivityMs: r.InactivityMS, NoTickle: r.NoTickle,
		Permanent: r.Permanent, BindAddress: addressBindings.encode(&r.BindAddress),
		DeviceBound: r.DeviceBound, KeyExpiryMs: r.KeyExpiryMS,
		AttributesWrite: attributesWriters.encode(&r.AttributesWrite), AttributesLocal: r.AttributesLocal,
		Attributes: encodeAttributes(r.Attributes), AttributesVersion: r.AttributesVersion,
		UserAgent: r.UserAgent, Label: r.Label, Parent: bytesOrNil(r.Parent), Audience: string(r.Audience),
		Email: r.Info.Email, Groups: r.Info.Groups, GroupsExpiryMs: r.GroupsExpiryMS, SecondFactor: r.SecondFactor,
		DisplayName: r.DisplayName,
	}}
	p.state.Id = p.id[:]
	if r.Address.IsValid() {
		p.state.Address = p.address[:]
	}
	p.payload.Session = &p.state
	out.Payload = &p.payload
}

// SessionRecordFromResult returns the session in a result, which must have one. Results are never about the session
// keys of applications.
func SessionRecordFromResult(result *fsmpb.Result) SessionRecord {
	m := result.GetSession()
	r := SessionRecord{
		Seq: m.Seq, Number: m.Number, User: m.User, Policy: m.Policy,
		Roles: roleSets.decode(m.Roles), Methods: methodSets.decode(m.Methods), AuthMS: m.AuthMs, Rotate: m.Rotate,
		CreatedMS: m.CreatedMs, LastUseMS: m.LastUseMs, LastActivityMS: m.LastActivityMs,
		AbsoluteExpiryMS: m.AbsoluteExpiryMs, DeadlineMS: m.DeadlineMs,
		IdleMS: m.IdleMs, WindowMS: m.WindowMs, InactivityMS: m.InactivityMs, NoTickle: m.NoTickle,
		Permanent: m.Permanent, BindAddress: addressBindings.decode(m.BindAddress),
		DeviceBound: m.DeviceBound, KeyExpiryMS: m.KeyExpiryMs,
		AttributesWrite: attributesWriters.decode(m.AttributesWrite), AttributesLocal: m.AttributesLocal,
		AttributesVersion: m.AttributesVersion, Address: parseAddress(m.Address), UserAgent: m.UserAgent, Label: m.Label,
		Info: session.UserInfo{Email: m.Email, Groups: m.Groups}, GroupsExpiryMS: m.GroupsExpiryMs,
		Audience: session.Audience(m.Audience), SecondFactor: m.SecondFactor, DisplayName: m.DisplayName,
	}
	copy(r.ID[:], m.Id)
	copy(r.Parent[:], m.Parent)
	for _, a := range m.Attributes {
		r.Attributes = append(r.Attributes, Attribute{Name: a.Name, Value: a.Value})
	}
	return r
}

// SessionByID finds an active session.
func (m *Machine) SessionByID(id session.ID) (SessionRecord, bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	slot := stateOf(m).findSessionServedByNode(m.self(), id)
	if slot == 0 {
		return SessionRecord{}, false
	}
	return stateOf(m).sessionRecord(slot), true
}
