package fsm

import (
	"net/netip"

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
	// EventWriteSuppressed: see session.EventWriteSuppressed, and Reason.
	EventWriteSuppressed EventKind = "write_suppressed"
	// EventAnonymousEvicted: an application's anonymous session was evicted. Its creation and other ends have no event.
	EventAnonymousEvicted EventKind = "anonymous_session_evicted"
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
	EventSetupLinkIssued     EventKind = "setup_link_issued"     // see Reason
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

// The Reason of EventWriteSuppressed.
const (
	SuppressedAfterLogout     = "logout"
	SuppressedAfterRevocation = "revocation"
)

// Event is an effect of an entry, for the audit log. It depends only on the log, so an entry's events and their order
// are the same on every node and in every replay. It contains no key, key name or password, and no hash that could
// confirm a guess of one.
type Event struct {
	Kind EventKind

	// The subject of the event. Zero fields do not apply.
	User    string
	Session session.ID
	Number  uint64
	Policy  string
	// Application is the application that stores the session; "" = a native session. The audit log omits it.
	Application string
	// KeyFingerprint identifies the name of an application's session key: see AppSettings.KeyFingerprint.
	KeyFingerprint uint64
	Address        netip.Addr // client address of the login or login attempt
	UserAgent      string
	Version        uint64 // the user's or policy's version after the change, or the new format level

	// The authentication method of a login or reauthentication: "password", "directory", "oidc", "trusted", "application"
	// if an application's session value names the user, or "delegation" for a delegated session.
	Method string
	// SecondFactor reports that the login or reauthentication included a second factor.
	SecondFactor bool

	Subject   string          // the claim sub of an identity provider's user whose login was rejected
	Label     string          // the user's name for the session
	Parent    session.ID      // of a delegated session
	Cause     SessionEndCause // why the session or sessions ended
	Reason    string          // why a login failed or a write was suppressed, how second factors changed, or ReasonTTL
	Field     string          // the field that Reason refers to
	Permanent bool            // the session, or the sessions revoked together, are permanent
	// Count is the number of sessions revoked or migrated, or of failed logins reported together. For a suppressed write
	// or an anonymous eviction, it is the number of earlier ones that have no event.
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
