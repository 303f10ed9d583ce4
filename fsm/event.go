package fsm

import (
	"errors"
	"net/netip"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

// EventKind names what happened, as audit lines spell it. Each has a line in docs/audit.md.
type EventKind string

const (
	EventLogin         EventKind = "login"          // a session was made
	EventLoginRepeated EventKind = "login_repeated" // a repeated create: the session made first has a new key
	EventLoginFailed   EventKind = "login_failed"   // Reason tells why
	EventKeyRotated    EventKind = "key_rotated"    // a session has another key
	// EventLoginAfterRevoke: see session.EventLoginAfterRevoke.
	EventLoginAfterRevoke EventKind = "login_after_revoke"
	// the same, and its user has proved anew who it is: Method tells how
	EventReauthenticated     EventKind = "reauthenticated"
	EventDeviceBound         EventKind = "device_bound"          // a session is bound to a device from now on
	EventKeyRefused          EventKind = "key_refused"           // a key of a bound session was used after its time
	EventSessionEnded        EventKind = "session_ended"         // Cause tells why
	EventUserSessionsRevoked EventKind = "user_sessions_revoked" // all of a user's, but Session: dead from here on
	EventUserCreated         EventKind = "user_created"
	EventUserChanged         EventKind = "user_changed"
	EventUserDeleted         EventKind = "user_deleted"
	EventPolicyCreated       EventKind = "policy_created"
	EventPolicyChanged       EventKind = "policy_changed"
	EventPolicyDeleted       EventKind = "policy_deleted"
	EventLimitsChanged       EventKind = "limits_changed" // of the cluster
	EventApplicationCreated  EventKind = "application_created"
	EventApplicationChanged  EventKind = "application_changed"
	EventApplicationDeleted  EventKind = "application_deleted"
	EventUnlocked            EventKind = "unlocked" // the wrong passwords of a user, or of an address, are forgotten
	EventFormatLevel         EventKind = "format_level_raised"
	// nothing that was there is there any more: what follows comes from another home
	EventImportBegun     EventKind = "import_begun"
	EventUserImported    EventKind = "user_imported"    // an account
	EventSessionImported EventKind = "session_imported" // a session that was made in another home
	EventImportFinished  EventKind = "import_finished"
	EventImportDropped   EventKind = "import_dropped" // it was given up: nothing of it is there any more
	EventClusterClosed   EventKind = "cluster_closed" // nothing changes until it is opened
	EventClusterMoved    EventKind = "cluster_moved"  // another cluster serves its sessions from here on
	EventClusterOpened   EventKind = "cluster_opened"
	EventBackupStarted   EventKind = "backup_started"
)

// Event is something that an entry did and that an audit trail tells. It comes from the log alone, so that the events
// of an entry, and their order, are the same on every node and at every replay. It holds no key, no password and no
// hash of one.
type Event struct {
	Kind EventKind

	// What it is about. Zero = not said.
	User    string
	Session session.ID
	Number  uint64
	Policy  string
	// Application that keeps the session in a form of its own; "" = a key opens it. Audit lines leave it out.
	Application string
	Address     netip.Addr // where the session's user logged in, or tried to
	UserAgent   string
	Version     uint64 // of the user or policy after the change; the format level

	// how a log-in, or a reauthentication, was proved: "password", "directory", "trusted", "application" where a value of
	// one names the user, or "delegation" where a session of the user made one for a program
	Method    string
	Label     string     // what its user calls the session
	Parent    session.ID // that the session, a program's, acts for and ends with
	Cause     Cause      // why a session ended, or those that were revoked at once
	Reason    string     // why a log-in was refused
	Field     string     // what Reason speaks of
	Permanent bool       // the session, or those revoked at once, are permanent ones
	// sessions revoked at once, or that a cluster has whose sessions are moved; failed log-ins reported at once
	Count  uint64
	Users  uint64 // accounts that such a cluster has
	Origin string // the home that it was filled from

	// What a change made of a user or policy; nil before the first value and after the last.
	UserBefore, UserAfter     *session.User
	PolicyBefore, PolicyAfter *session.Policy
	LimitsBefore, LimitsAfter *session.ClusterLimits
	PasswordChanged           bool

	ApplicationBefore, ApplicationAfter *session.Application

	Actor Actor
}

// Actor is who caused an event: a session, or the cluster itself and its operator, or, with neither, time.
type Actor struct {
	System  bool
	User    string
	Session session.ID
	Address netip.Addr // where the command came from; invalid = unknown
}

// recorder gathers the events of one entry. A nil one gathers nothing; who builds an event looks first.
type recorder struct {
	events []Event
	actor  Actor // of the present command
}

// add reports e, as an act of the present command's actor.
func (r *recorder) add(e Event) {
	e.Actor = r.actor
	r.events = append(r.events, e)
}

// take hands over the entry's events and readies r for the next one.
func (r *recorder) take() []Event {
	if r == nil {
		return nil
	}
	events := r.events
	*r = recorder{}
	return events
}

// nobody is the actor until a command's authority has been judged.
func (r *recorder) nobody() {
	if r != nil {
		r.actor = Actor{}
	}
}

// stranger is the actor of what a key does that opens nothing, unless a service presents it.
func (r *recorder) stranger(address []byte) {
	if r != nil && r.actor == (Actor{}) {
		r.actor = Actor{Address: addressOf(address)}
	}
}

func (r *recorder) system() {
	if r != nil {
		r.actor = Actor{System: true}
	}
}

// actsBySession makes a living session the actor of what follows, asking from address.
func (s *state) actsBySession(slot uint32, address []byte) {
	if s.events == nil {
		return
	}
	r := s.sessions.recs.At(slot)
	s.events.actor = Actor{User: string(s.userName(r.user)), Session: r.id, Address: addressOf(address)}
}

// actsByPassword makes a user without session the actor of what follows, asking from address.
func (s *state) actsByPassword(user string, address []byte) {
	if s.events != nil {
		s.events.actor = Actor{User: user, Address: addressOf(address)}
	}
}

// actsByLogin makes the session that a log-in with a password is about to make the actor of what follows.
func (s *state) actsByLogin(c *fsmpb.CreateSession, id session.ID) {
	if s.events != nil && !c.Trusted {
		s.events.actor = Actor{User: c.User, Session: id, Address: addressOf(c.Address)}
	}
}

// byTime runs f as an act of nobody.
func (s *state) byTime(f func()) {
	if s.events == nil {
		f()
		return
	}
	actor := s.events.actor
	s.events.nobody()
	f()
	s.events.actor = actor
}

func addressOf(b []byte) netip.Addr {
	if len(b) != 16 || [16]byte(b) == ([16]byte{}) {
		return netip.Addr{}
	}
	return netip.AddrFrom16([16]byte(b)).Unmap()
}

// reportSession reports something about a recorded session; finish adds what is particular.
func (s *state) reportSession(kind EventKind, slot uint32, finish func(*Event)) {
	r := s.sessions.recs.At(slot)
	e := Event{
		Kind: kind, User: string(s.userName(r.user)), Session: r.id, Number: r.number,
		Policy:  s.policies.byIndex[r.policy].Name,
		Address: addressOf(r.address[:]), Permanent: r.permanent(),
	}
	related := s.relationsOf(r)
	e.Label, e.Parent = related.label, related.parent
	if a := s.applicationOf(r); a != nil {
		e.Application = a.Name
	}
	finish(&e)
	s.events.add(e)
}

// reportRotation tells that a session has another key.
func (s *state) reportRotation(slot uint32, rot *rotation) {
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
	s.reportSession(kind, slot, func(e *Event) { e.Method = method })
}

// reportLogin tells what a create came to.
func (s *state) reportLogin(c *fsmpb.CreateSession, repeated bool, err *session.Error) {
	if s.events == nil {
		return
	}
	e := Event{Kind: EventLogin, Address: addressOf(c.Address), Method: "password"}
	if validUserName(c.User) && len(c.Policy) <= session.MaxPolicyNameBytes {
		e.User, e.Policy = c.User, c.Policy
	}
	switch {
	case c.Trusted:
		e.Method = "trusted"
	case c.External != nil:
		e.Method = "directory"
	}
	if err != nil && errors.As(err.Err, new(Outdated)) { // the node retries
		return
	}
	if err != nil {
		e.Kind, e.Reason, e.Field = EventLoginFailed, string(err.Code), err.Field
		if slot := s.findUser(c.User); c.Trusted && e.Field == "user" && slot != 0 && s.users.recs.At(slot).disabled() {
			e.Reason, e.Field = loginFailures[fsmpb.LoginFailed_REASON_DISABLED], ""
		}
		s.events.add(e)
		return
	}
	e.Label = c.Label
	if repeated {
		e.Kind = EventLoginRepeated
	}
	made := s.sessions.recs.At(s.shown)
	e.Session, e.Number, e.Permanent = made.id, made.number, made.permanent()
	e.Policy, e.UserAgent = s.policies.byIndex[made.policy].Name, string(s.arena.Get(made.agent))
	if !c.Trusted {
		s.events.actor = Actor{User: e.User, Session: e.Session, Address: e.Address}
	}
	s.events.add(e)
}

func (s *state) reportBackup(c *fsmpb.ReportBackup) *session.Error {
	if err := s.requireAdmin(c.Caller); err != nil {
		return err
	}
	if s.events != nil {
		s.events.add(Event{Kind: EventBackupStarted})
	}
	return nil
}

// loginFailed reports a log-in that no create followed.
func (s *state) loginFailed(c *fsmpb.LoginFailed) *session.Error {
	reason, known := loginFailures[c.Reason]
	if !known || !validAddress(c.Address) || c.User != "" && !validUserName(c.User) ||
		(c.Count != 0) != (c.Reason == fsmpb.LoginFailed_REASON_UNREPORTED) {
		return errMalformed()
	}
	if s.events != nil {
		s.events.add(
			Event{
				Kind:    EventLoginFailed,
				User:    c.User,
				Address: addressOf(c.Address),
				Reason:  reason,
				Count:   c.Count,
				Method:  "password",
			},
		)
	}
	return nil
}

var loginFailures = map[fsmpb.LoginFailed_Reason]string{
	fsmpb.LoginFailed_REASON_UNKNOWN_USER: "unknown_user",
	fsmpb.LoginFailed_REASON_NO_PASSWORD:  "no_password",
	fsmpb.LoginFailed_REASON_DIRECTORY:    "directory",
	fsmpb.LoginFailed_REASON_PASSWORD:     "wrong_password",
	fsmpb.LoginFailed_REASON_DISABLED:     "user_disabled",
	fsmpb.LoginFailed_REASON_UNREPORTED:   "unreported",
	fsmpb.LoginFailed_REASON_THROTTLED:    "throttled",
	fsmpb.LoginFailed_REASON_CHALLENGE:    "challenge",
	fsmpb.LoginFailed_REASON_NO_VERIFIER:  "no_md5_login",
}

// account copies an account for an event, nil when there is none or nobody asks.
func (s *state) account(slot uint32) *UserRecord {
	if s.events == nil || slot == 0 || !s.users.recs.At(slot).stored() {
		return nil
	}
	u := s.userRecord(slot)
	return &u
}

// reportUser reports what became of an account.
func (s *state) reportUser(before, after *UserRecord, version uint64) {
	if s.events == nil {
		return
	}
	e := Event{Kind: EventUserChanged, Version: version}
	switch {
	case before == nil:
		e.Kind, e.User, e.UserAfter, e.PasswordChanged = EventUserCreated, after.Name, &after.User, after.PasswordHash != ""
	case after == nil:
		e.Kind, e.User, e.UserBefore = EventUserDeleted, before.Name, &before.User
	default:
		e.User, e.UserBefore, e.UserAfter = after.Name, &before.User, &after.User
		e.PasswordChanged = before.PasswordHash != after.PasswordHash
	}
	s.events.add(e)
}

// reportPolicy reports what became of a policy.
func (s *state) reportPolicy(before, after *session.Policy, version uint64) {
	if s.events == nil {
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
	s.events.add(e)
}

// reportApplication reports what became of an application. a is nil when it is deleted.
func (s *state) reportApplication(before *session.Application, a *application, version uint64) {
	if s.events == nil {
		return
	}
	e := Event{Kind: EventApplicationChanged, Version: version, ApplicationBefore: before}
	if a != nil {
		after := a.shown()
		e.User, e.ApplicationAfter = after.Name, &after
	}
	switch {
	case before == nil:
		e.Kind = EventApplicationCreated
	case a == nil:
		e.Kind, e.User = EventApplicationDeleted, before.Name
	}
	s.events.add(e)
}

// Cause says why a session ended. Each has a name below, and a line in docs/audit.md.
type Cause uint8

const (
	CauseIdle     Cause = iota + 1 // unused for longer than its idle timeout and window
	CauseAbsolute                  // at the end of its absolute lifetime
	CauseUser                      // its user was disabled, deleted, given a new password, or had its sessions revoked
	CauseLogout                    // whoever presents its key logged out
	CauseRevoked                   // named by its id, by its user or an admin
	// nothing but tickles for longer than the policy's inactivity timeout, the time to answer, and window
	CauseInactive
	CauseReused   // a rotated key was used after its grace
	CauseReplaced // by a log-in that presented its key, or by one under a policy with one session a user
	CauseEvicted  // to make room for a new session under a limit
	CauseParent   // with the session that had made it for a program
	CauseProvider // its user's identity provider has logged the user out
	CauseUnbound  // its policy has device_bound: require, and no device was bound to it in time
)

var causeNames = [...]string{
	CauseIdle: "idle", CauseAbsolute: "absolute", CauseUser: "user", CauseLogout: "logout", CauseRevoked: "revoked",
	CauseInactive: "inactive",
	CauseReused:   "reused_key", CauseReplaced: "replaced", CauseEvicted: "evicted",
	CauseParent: "parent", CauseProvider: "identity_provider",
	CauseUnbound: "unbound",
}

// Causes are all that there are.
func Causes() []Cause {
	all := make([]Cause, 0, len(causeNames)-1)
	for c := range causeNames[1:] {
		all = append(all, Cause(c+1))
	}
	return all
}

// String names the cause as metrics and events spell it.
func (c Cause) String() string {
	if c == 0 || int(c) >= len(causeNames) {
		return "unknown"
	}
	return causeNames[c]
}
