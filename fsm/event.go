package fsm

import (
	"cmp"
	"errors"
	"net/netip"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/session"
)

// EventKind is the name of an event in the audit log. docs/audit.md lists all kinds.
type EventKind string

const (
	EventLogin         EventKind = "login"          // a session was created
	EventLoginRepeated EventKind = "login_repeated" // a retried login: the original session has a new key
	EventLoginFailed   EventKind = "login_failed"   // see Reason
	EventKeyRotated    EventKind = "key_rotated"    // a session has a new key
	// EventLoginAfterRevoke: see session.EventLoginAfterRevoke.
	EventLoginAfterRevoke EventKind = "login_after_revoke"
	// EventReauthenticated is a rotation in which the user authenticated again; see Method.
	EventReauthenticated     EventKind = "reauthenticated"
	EventDeviceBound         EventKind = "device_bound"          // a session was bound to a device
	EventKeyRejected         EventKind = "key_rejected"          // an expired key of a bound session was used
	EventSessionEnded        EventKind = "session_ended"         // see Cause
	EventUserSessionsRevoked EventKind = "user_sessions_revoked" // all of a user's sessions except Session
	EventUserCreated         EventKind = "user_created"
	EventUserChanged         EventKind = "user_changed"
	EventUserDeleted         EventKind = "user_deleted"
	EventSecondFactorChanged EventKind = "second_factor_changed" // see Reason
	EventPolicyCreated       EventKind = "policy_created"
	EventPolicyChanged       EventKind = "policy_changed"
	EventPolicyDeleted       EventKind = "policy_deleted"
	EventLimitsChanged       EventKind = "limits_changed" // of the cluster
	EventApplicationCreated  EventKind = "application_created"
	EventApplicationChanged  EventKind = "application_changed"
	EventApplicationDeleted  EventKind = "application_deleted"
	EventUnlocked            EventKind = "unlocked" // the failed logins of a user or address were reset
	EventFormatLevel         EventKind = "format_level_raised"
	// EventImportBegun: the state was cleared, and imported data follows.
	EventImportBegun     EventKind = "import_begun"
	EventUserImported    EventKind = "user_imported"    // an account
	EventSessionImported EventKind = "session_imported" // a session from another cluster or a backup
	EventImportFinished  EventKind = "import_finished"
	EventImportDropped   EventKind = "import_dropped" // aborted: the imported data was discarded
	EventClusterClosed   EventKind = "cluster_closed" // nothing changes until it is reopened
	EventClusterMigrated EventKind = "cluster_moved"  // another cluster now serves its sessions
	EventClusterOpened   EventKind = "cluster_opened"
	EventBackupStarted   EventKind = "backup_started"
)

// Event is an effect of an entry, for the audit log. It depends only on the log, so an entry's events and their order
// are the same on every node and in every replay. It contains no key or password, and no hash of one.
type Event struct {
	Kind EventKind

	// The subject of the event. Zero fields do not apply.
	User    string
	Session session.ID
	Number  uint64
	Policy  string
	// Application is the application that stores the session; "" = a native session. The audit log omits it.
	Application string
	Address     netip.Addr // client address of the login or login attempt
	UserAgent   string
	Version     uint64 // the user's or policy's version after the change, or the new format level

	// The authentication method of a login or reauthentication: "password", "directory", "oidc", "trusted",
	// "application" if an application's session value names the user, or "delegation" for a delegated session.
	Method    string
	Label     string          // the user's name for the session
	Parent    session.ID      // of a delegated session
	Cause     SessionEndCause // why the session or sessions ended
	Reason    string          // why a login was rejected, or how the second factors changed
	Field     string          // the field that Reason refers to
	Permanent bool            // the session, or the sessions revoked together, are permanent
	// Count is the number of sessions revoked or migrated, or of failed logins reported together.
	Count  uint64
	Users  uint64 // accounts migrated
	Origin string // the source of an import

	// The values before and after a change. Before is nil for a creation, and After for a deletion.
	UserBefore, UserAfter     *session.User
	PolicyBefore, PolicyAfter *session.Policy
	LimitsBefore, LimitsAfter *session.ClusterLimits
	PasswordChanged           bool

	ApplicationBefore, ApplicationAfter *session.Application

	Actor Actor
}

// Actor is the cause of an event: a session, or the system (the cluster or its operator). The zero Actor means a
// timeout.
type Actor struct {
	System  bool
	User    string
	Session session.ID
	Address netip.Addr // where the command came from; invalid = unknown
}

// eventRecorder collects the events of one entry. It is nil if events are disabled, and its methods then do
// nothing.
type eventRecorder struct {
	events []Event
	actor  Actor // of the current command
}

// add records e with the current command's actor.
func (r *eventRecorder) add(e Event) {
	if r != nil {
		e.Actor = r.actor
		r.events = append(r.events, e)
	}
}

// take returns the entry's events and resets r.
func (r *eventRecorder) take() []Event {
	if r == nil {
		return nil
	}
	events := r.events
	*r = eventRecorder{}
	return events
}

// clearActor resets the actor to which events are attributed. It stays empty until the next command's caller is
// authorized.
func (r *eventRecorder) clearActor() {
	if r != nil {
		r.actor = Actor{}
	}
}

// setUnauthenticatedActor attributes the events caused by an invalid key to the address it came from, unless a service
// presented the key.
func (r *eventRecorder) setUnauthenticatedActor(address []byte) {
	if r != nil && r.actor == (Actor{}) {
		r.actor = Actor{Address: parseAddress(address)}
	}
}

func (r *eventRecorder) setSystemActor() {
	if r != nil {
		r.actor = Actor{System: true}
	}
}

// setSessionActor attributes the following events to an active session at address.
func (s *state) setSessionActor(slot sessionSlot, address []byte) {
	if s.events == nil {
		return
	}
	r := s.sessions.at(slot)
	s.events.actor = Actor{User: string(s.users.name(r.user)), Session: r.id, Address: parseAddress(address)}
}

// setUserActor attributes the following events to a user without a session, at address.
func (r *eventRecorder) setUserActor(user string, address []byte) {
	if r != nil {
		r.actor = Actor{User: user, Address: parseAddress(address)}
	}
}

// setLoginActor attributes the following events to the session that a password login is about to create.
func (r *eventRecorder) setLoginActor(c *fsmpb.CreateSession, id session.ID) {
	if r != nil && !c.Trusted {
		r.actor = Actor{User: c.User, Session: id, Address: parseAddress(c.Address)}
	}
}

// withoutActor runs f with an empty actor, as for a timeout.
func (r *eventRecorder) withoutActor(f func()) {
	if r == nil {
		f()
		return
	}
	actor := r.actor
	r.clearActor()
	f()
	r.actor = actor
}

func parseAddress(b []byte) netip.Addr {
	if len(b) != 16 || [16]byte(b) == ([16]byte{}) {
		return netip.Addr{}
	}
	return netip.AddrFrom16([16]byte(b)).Unmap()
}

// emitSessionEvent emits e with the fields that describe a stored session.
func (s *state) emitSessionEvent(slot sessionSlot, e Event) {
	if s.events == nil {
		return
	}
	r := s.sessions.at(slot)
	related := s.sessions.relationsOf(r)
	e.User = string(s.users.name(r.user))
	e.Session, e.Number = r.id, r.number
	e.Policy = s.policies.at(r.policy).Name
	e.Address = parseAddress(r.address[:])
	e.Permanent = r.isPermanent()
	e.Label, e.Parent = related.label, related.parent
	if a := s.applicationOf(r); a != nil {
		e.Application = a.Settings().Name
	}
	s.events.add(e)
}

// emitRotationEvent emits the event for a rotation or reauthentication.
func (s *state) emitRotationEvent(slot sessionSlot, rot *rotationRequest) {
	if s.events == nil {
		return
	}
	kind, method := EventKeyRotated, ""
	switch {
	case rot.methods&methodPassword != 0:
		kind, method = EventReauthenticated, "password"
	case rot.methods&methodDirectory != 0:
		kind, method = EventReauthenticated, "directory"
	case rot.methods&methodService != 0:
		kind, method = EventReauthenticated, "trusted"
	}
	s.emitSessionEvent(slot, Event{Kind: kind, Method: method})
}

// emitLoginEvent emits the event for the outcome of a CreateSession.
func (s *state) emitLoginEvent(c *fsmpb.CreateSession, repeated bool, err *session.Error) {
	if s.events == nil {
		return
	}
	e := Event{Kind: EventLogin, Address: parseAddress(c.Address), Method: "password"}
	if check.UserName("user", c.User) == nil && len(c.Policy) <= session.MaxPolicyNameBytes {
		e.User, e.Policy = c.User, c.Policy
	}
	switch {
	case c.Trusted:
		e.Method = "trusted"
	case c.External.GetProvider() != nil:
		e.Method = "oidc"
	case c.External != nil:
		e.Method = "directory"
	}
	if err != nil && errors.As(err.Err, new(StaleStateError)) { // the node retries
		return
	}
	if err != nil {
		e.Kind = EventLoginFailed
		e.Reason, e.Field = string(err.Code), err.Field
		if slot := s.users.find(c.User); c.Trusted && e.Field == "user" && slot != 0 && s.users.at(slot).isDisabled() {
			e.Reason, e.Field = loginFailures[fsmpb.LoginFailed_REASON_DISABLED], ""
		}
		s.events.add(e)
		return
	}
	e.Label = c.Label
	if repeated {
		e.Kind = EventLoginRepeated
	}
	made := s.sessions.at(s.resultSlot)
	e.Session, e.Number = made.id, made.number
	e.Permanent = made.isPermanent()
	e.Policy, e.UserAgent = s.policies.at(made.policy).Name, string(s.arena.Get(made.agent))
	if !c.Trusted {
		s.events.actor = Actor{User: e.User, Session: e.Session, Address: e.Address}
	}
	s.events.add(e)
}

func (s *state) emitBackupStartedEvent(c *fsmpb.ReportBackup) *session.Error {
	by, err := s.authorize(c.Caller, 0)
	if err != nil {
		return err
	}
	if !by.isAdmin() && by.roles&roleBackup == 0 {
		return errMissingRole()
	}
	s.events.add(Event{Kind: EventBackupStarted})
	return nil
}

// reportFailedLogin reports a login that failed before a CreateSession was proposed.
func (s *state) reportFailedLogin(c *fsmpb.LoginFailed) *session.Error {
	reason, known := loginFailures[c.Reason]
	isSummary := c.Reason == fsmpb.LoginFailed_REASON_UNREPORTED
	err := cmp.Or(
		check.That("reason", known, "is unknown"),
		check.Address("address", c.Address),
		check.LenRange("user", c.User, 0, session.MaxUserNameBytes),
		check.That("count", (c.Count != 0) == isSummary, "must be set exactly for unreported failures"),
	)
	if err != nil {
		return err
	}
	s.events.add(Event{
		Kind: EventLoginFailed, User: c.User, Address: parseAddress(c.Address), Method: "password",
		Reason: reason, Count: c.Count,
	})
	return nil
}

var loginFailures = map[fsmpb.LoginFailed_Reason]string{
	fsmpb.LoginFailed_REASON_UNKNOWN_USER:  "unknown_user",
	fsmpb.LoginFailed_REASON_NO_PASSWORD:   "no_password",
	fsmpb.LoginFailed_REASON_DIRECTORY:     "directory",
	fsmpb.LoginFailed_REASON_PASSWORD:      "wrong_password",
	fsmpb.LoginFailed_REASON_DISABLED:      "user_disabled",
	fsmpb.LoginFailed_REASON_UNREPORTED:    "unreported",
	fsmpb.LoginFailed_REASON_THROTTLED:     "throttled",
	fsmpb.LoginFailed_REASON_CHALLENGE:     "challenge",
	fsmpb.LoginFailed_REASON_NO_VERIFIER:   "no_md5_login",
	fsmpb.LoginFailed_REASON_SECOND_FACTOR: "wrong_second_factor",
}

// copyAccountForEvent copies an account for an event. It returns nil if there is no account or events are disabled.
func (s *state) copyAccountForEvent(slot userSlot) *UserRecord {
	if s.events == nil || slot == 0 || !s.users.at(slot).hasAccount() {
		return nil
	}
	u := s.userRecord(slot)
	return &u
}

// addUserEvent emits the event for a created, changed or deleted account.
func (r *eventRecorder) addUserEvent(before, after *UserRecord, version uint64) {
	if r == nil {
		return
	}
	var e Event
	switch {
	case before == nil:
		e = Event{Kind: EventUserCreated, User: after.Name, UserAfter: &after.User}
		e.PasswordChanged = after.PasswordHash != ""
	case after == nil:
		e = Event{Kind: EventUserDeleted, User: before.Name, UserBefore: &before.User}
	default:
		e = Event{Kind: EventUserChanged, User: after.Name, UserBefore: &before.User, UserAfter: &after.User}
		e.PasswordChanged = before.PasswordHash != after.PasswordHash
	}
	e.Version = version
	r.add(e)
}

// addPolicyEvent emits the event for a created, changed or deleted policy.
func (r *eventRecorder) addPolicyEvent(before, after *session.Policy, version uint64) {
	if r == nil {
		return
	}
	e := Event{Kind: EventPolicyChanged, Version: version, PolicyBefore: before, PolicyAfter: after}
	switch {
	case before == nil:
		e.Kind, e.Policy = EventPolicyCreated, after.Name
	case after == nil:
		e.Kind, e.Policy = EventPolicyDeleted, before.Name
	default:
		e.Policy = after.Name
	}
	r.add(e)
}

// addApplicationEvent emits the event for a created, changed or deleted application.
func (r *eventRecorder) addApplicationEvent(before, after *session.Application, version uint64) {
	if r == nil {
		return
	}
	e := Event{Version: version, ApplicationBefore: before, ApplicationAfter: after}
	switch {
	case before == nil:
		e.Kind, e.User = EventApplicationCreated, after.Name
	case after == nil:
		e.Kind, e.User = EventApplicationDeleted, before.Name
	default:
		e.Kind, e.User = EventApplicationChanged, after.Name
	}
	r.add(e)
}

// SessionEndCause is the reason why a session ended. Each is listed in causeNames and docs/audit.md.
type SessionEndCause uint8

const (
	CauseIdle     SessionEndCause = iota + 1 // unused for longer than its idle timeout plus the touch window
	CauseAbsolute                            // at the end of its absolute lifetime
	// its user was disabled, deleted, given a new password, or had its sessions revoked
	CauseUser
	CauseLogout  // a client presented its key to log out
	CauseRevoked // revoked by id, by its user or an admin
	// CauseInactive means that the session had keep-alives but no user activity for longer than its inactivity timeout,
	// prompt period and touch window combined.
	CauseInactive
	CauseReused   // a rotated key was used after its grace period
	CauseReplaced // replaced by a login that presented its key, or by a new login under single_session
	CauseEvicted  // by a new session at a limit
	CauseParent   // the parent of a delegated session ended
	CauseProvider // an identity provider logged the user out, or no longer confirms the session
	CauseUnbound  // its policy has device_bound: require, and no device was bound to it in time
)

var causeNames = [...]string{
	CauseIdle: "idle", CauseAbsolute: "absolute", CauseUser: "user", CauseLogout: "logout", CauseRevoked: "revoked",
	CauseInactive: "inactive",
	CauseReused:   "reused_key", CauseReplaced: "replaced", CauseEvicted: "evicted",
	CauseParent: "parent", CauseProvider: "identity_provider",
	CauseUnbound: "unbound",
}

// SessionEndCauses returns all causes.
func SessionEndCauses() []SessionEndCause {
	all := make([]SessionEndCause, 0, len(causeNames)-1)
	for c := range causeNames[1:] {
		all = append(all, SessionEndCause(c+1))
	}
	return all
}

// String returns the name used in metrics and events.
func (c SessionEndCause) String() string {
	if c == 0 || int(c) >= len(causeNames) {
		return "unknown"
	}
	return causeNames[c]
}
