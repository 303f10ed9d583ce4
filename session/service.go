package session

import (
	"context"
	"net/netip"
	"time"
)

// Consistency is the consistency level of a read.
type Consistency string

const (
	// Linearizable reads see every write acknowledged anywhere before the read began. The default.
	Linearizable Consistency = ""
	// Local reads use this node's memory without contacting other nodes. They extend no timer.
	Local Consistency = "local"
)

// LogPosition identifies a position in the log as "<history>:<index>", where history is a counter that each restore of
// a backup increments. "" means none.
type LogPosition string

// Call holds the caller's credentials and address, and the required consistency. Every service method takes a Call and
// authenticates it, so no protocol can skip authentication.
type Call struct {
	Key       Key        // the caller's own key; zero = none
	Address   netip.Addr // the caller's address, behind trusted proxies only
	UserAgent string
	// Audience is where the request arrived. Key must have that audience.
	Audience Audience
	// NoAdminScopes withholds AdminScopes: the request arrived at the public listener of a node with an admin listener.
	NoAdminScopes bool
	// Credentials authenticate this call instead of Key; nil = none. They do not work for requests about the caller's own
	// session.
	Credentials *Credentials
	// Subject is the session that a service or admin acts on; nil = the caller's own.
	Subject *PresentedKey
	// Operator marks a call over the node's own Unix socket: it acts as an admin without a key.
	Operator    bool
	Consistency Consistency
	MinIndex    LogPosition // makes a read local, after waiting until this index is applied
	// MaxAuthAge makes a Check fail with CodeReauthenticate if the user's last authentication is older; 0 = no limit.
	MaxAuthAge time.Duration
}

// PresentedKey is a user's key as a service presents it.
type PresentedKey struct {
	Key       Key
	Address   netip.Addr // invalid = not provided
	UserAgent string
}

// ResponseMeta is part of every response.
type ResponseMeta struct {
	Index LogPosition   // log position of the write; for a read, a position that its data includes
	Age   time.Duration // for a local read, the time since this node's data was last known to be current; otherwise -1
	// Node is set if the response, including lists and counts, covers only that node's sessions; "" = the whole cluster.
	Node string
}

// Login requests a new session. It replaces the session whose key comes with the call, as Subject or, for a password
// login, as the caller's own key. That session ends atomically, and its attributes are carried over if it is anonymous
// or belongs to the same user. Another user's key with role service or admin only authenticates the caller and is not
// replaced.
type Login struct {
	User     string
	Password string          // ignored if Trusted or Digest is set
	Digest   *PasswordDigest // instead of the password; nil = none
	// SecondFactor accompanies the password of a user who needs one; see ErrSecondFactorRequired.
	SecondFactor SecondFactorProof
	// Trusted skips the password check: the caller has role service or admin and has authenticated the user itself.
	Trusted bool
	// Anonymous creates a session without a User. The caller must have an account. Any login that replaces the session
	// inherits its attributes.
	Anonymous bool
	Policy    string // "" = the user's first policy
	Permanent bool   // the session never expires; the policy must allow this
	// Site is the host of the protected site at which the key is valid, instead of at the REST API; see SiteAudience.
	// If it is "", a non-permanent login at a site or at the console gets the audience of its Call.
	Site string
	// BindAddress binds the session to its client's address, regardless of the policy.
	BindAddress bool
	// IdleTimeout overrides the policy's; 0 = none, nil = no override. Only services and admins may exceed the policy's.
	IdleTimeout *time.Duration
	// Remember asks for a cookie that outlives the browser, and for this idle timeout if it is longer than the policy's
	// and the policy has LongerIdleAllowed; 0 = neither.
	Remember   time.Duration
	Attributes Attributes
	Sealed     Attributes // further attributes, kept encrypted
	Reserved   Attributes // protocol-specific data; see Session.Reserved
	// Revokes is another session of the user that is revoked atomically if the login succeeds, to free a slot under a
	// limit; zero = none. It is ignored if it has already ended or belongs to another user.
	Revokes ID
	// ClientAddress is the end user's address. Only services and admins may set it. If it is unset, a password login uses
	// Call.Address, and a trusted login has an unknown address.
	ClientAddress  netip.Addr
	UserAgent      string
	IdempotencyKey string // "" = none
	Label          string // shown in session lists, such as "phone"; see ValidateLabel
	// Identity is the user's identity at an identity provider, which lets the provider revoke the session; nil = none.
	// Services and admins only.
	Identity *ProviderIdentity
	// Provider replaces the password: the node has verified the tokens of an identity provider. It needs an Identity and a
	// User for which IsProviderUser holds. It must never be filled from a request; nil = none.
	Provider *ProviderLogin
}

// SessionChange changes per-session settings. Only protocol handlers use it; users cannot request it directly.
type SessionChange struct {
	IdleTimeout *time.Duration // 0 = none; nil = unchanged
	Reserved    AttributePatch // nil = unchanged
}

// IssuedSession is the result of Login, Rotate, Reauthenticate and device requests, the only calls that reveal a key.
type IssuedSession struct {
	Key Key
	Session
	// Registration is the challenge with which a browser binds the session to its device; "" = the policy has
	// device_bound: off, or the session is bound already or permanent.
	Registration string
	// CookieLifetime is the cookie lifetime of a bound or remembered session; 0 = a browser session cookie.
	CookieLifetime time.Duration
	// RecoveryCodes are set if the call enrolled the user's first second factor. They cannot be read again.
	RecoveryCodes []string
	Attributes    Attributes
	Sealed        Attributes // may be nil
	ResponseMeta
}

// CheckResult is the result of checking a valid key.
type CheckResult struct {
	Session
	Roles []Role // effective roles: those given to the session that its user still has
	// UserInfo combines the current values of the user's account with those from a directory or an identity provider.
	// A delegated session has its parent's.
	UserInfo
	// GroupsExpired reports that the groups from a directory have expired. Groups is empty until the user reauthenticates.
	GroupsExpired bool
	// Rotate reports that the client should rotate its key: the session's roles would change, or the presented key has
	// already been replaced.
	Rotate     bool
	Attributes Attributes
	// decrypted sealed attributes, visible to the key's holder and to services; nil = none, or not visible
	Sealed Attributes
	At     time.Time // replicated time, as known to the responding node
	ResponseMeta
}

// ReauthCredentials holds the credentials for a reauthentication.
type ReauthCredentials struct {
	Password string // ignored if Trusted
	Trusted  bool   // the service that presents the key has authenticated the user
	// SecondFactor accompanies the password, as in a Login.
	SecondFactor SecondFactorProof
}

// Filter selects sessions; the zero Filter selects all that are not permanent. Fields combine with "and".
type Filter struct {
	User           string
	UserPrefix     string // matches users whose names start with it
	ClientAddress  netip.Addr
	Policy         string
	IdleLongerThan time.Duration // 0 = any
	Permanent      bool          // selects permanent sessions instead of the others
	Application    string        // selects this application's sessions
}

// IsZero reports whether no field of the filter is set.
func (f Filter) IsZero() bool { return f == Filter{} }

// UserSessionFilter selects sessions of one user. The zero value selects all that are not permanent.
type UserSessionFilter struct {
	Permanent     bool // the permanent ones instead
	ExceptCurrent bool // not the caller's own
	// Numbers selects at most MaxSessionNumbers sessions, permanent or not; nil = all. Numbers without an active session
	// are ignored. It cannot be combined with the other fields.
	Numbers []uint64
}

// SessionNumberSet validates the selection and returns Numbers as a set.
func (w UserSessionFilter) SessionNumberSet() (map[uint64]bool, error) {
	switch {
	case w.Permanent || w.ExceptCurrent:
		return nil, Invalid("numbers", "cannot be combined with other selections")
	case len(w.Numbers) > MaxSessionNumbers:
		return nil, TooLarge("numbers", "at most %d sessions can be named at once", MaxSessionNumbers)
	}
	named := make(map[uint64]bool, len(w.Numbers))
	for _, number := range w.Numbers {
		named[number] = true
	}
	return named, nil
}

// Preferences of one user.
type Preferences struct {
	Values Attributes
	ResponseMeta
}

// PageRequest requests one page of a list. Cursor "" = from the start; Limit 0 = DefaultPageSize.
type PageRequest struct {
	Limit  int
	Cursor string
	Newest bool // sessions only: newest first instead of oldest; must be the same for all pages
}

// SessionList is one page of sessions, in creation order or reversed. NextCursor is empty on the last page.
type SessionList struct {
	Items      []Session
	NextCursor string
	ResponseMeta
}

// RevokeResult is the result of a bulk revocation.
type RevokeResult struct {
	Count int // active sessions that were revoked
	ResponseMeta
}

// NewUser describes a user to create. An empty Password allows only trusted logins.
type NewUser struct {
	Name     string
	Password string
	Roles    []Role
	Policies []string
	UserInfo
	Disabled bool
	MD5Login bool // see UserChange
}

// UserChange is a merge patch of a user; nil fields are unchanged. A new password revokes the user's sessions except
// the caller's, and resets the user's login throttle.
type UserChange struct {
	// Name renames the user, whose sessions stay valid. CodeExists: the name is taken.
	Name     *string
	Password *string
	// CurrentPassword is given only when callers change their own password.
	CurrentPassword *string
	Roles           *[]Role
	Policies        *[]string
	Disabled        *bool
	// Email and Groups replace those of the account, and apply to its sessions at once.
	Email  *string
	Groups *[]string
	// MD5Login allows logins by password MD5 or challenge-response, which some protocols need. The cluster then stores the
	// sealed MD5 from the user's next login or password change. CodeConflict: the cluster has no seal key.
	MD5Login *bool
	IfMatch  *uint64 // version that must be current
	// RevokePermanent makes a new password also revoke the user's permanent sessions.
	RevokePermanent bool
}

// LoginThrottleResetRequest selects the failed-login counters to reset: a user's at all addresses, or those of an
// address and its networks for all users. One of the two fields is required.
type LoginThrottleResetRequest struct {
	User          string // need not have an account, such as a directory user
	ClientAddress netip.Addr
}

// LoginThrottleResetResult is the result of Unlock.
type LoginThrottleResetResult struct {
	Count int // address and network counters that were reset
	ResponseMeta
}

// UserResult is one user.
type UserResult struct {
	User
	ResponseMeta
}

// UserList is one page of users in the order of their names.
type UserList struct {
	Items      []User
	NextCursor string
	ResponseMeta
}

// PolicyResult is one policy.
type PolicyResult struct {
	Policy
	ResponseMeta
}

// PolicyChange is a merge patch of a policy. Nil fields are unchanged, or take the default in a new policy.
type PolicyChange struct {
	IdleTimeout          *time.Duration
	AbsoluteLifetime     *time.Duration
	TouchWindow          *time.Duration // TouchWindowAuto = default
	Attributes           *AttributesLocation
	AttributesWrite      *AttributesWriter
	InactivityTimeout    *time.Duration
	NoTickle             *bool
	BindAddress          *AddressBinding
	PermanentAllowed     *bool
	LongerIdleAllowed    *bool
	RotateGrace          *time.Duration
	KeyFormat            *KeyFormat
	DeviceBound          *DeviceBinding
	SecondFactorRequired *bool
	LimitsChange
	IfMatch *uint64
}

// PolicyList has all policies in the order of their names; there are at most MaxPolicies.
type PolicyList struct {
	Items []Policy
	ResponseMeta
}

// Sessions creates, checks and revokes sessions.
//
// It and the other interfaces of this package are the contract of the session service; each protocol declares the
// methods that it uses. All methods are safe for concurrent use, return only *Error, and return within the node's
// request timeout or when ctx ends. A write whose ctx has ended may still be applied.
type Sessions interface {
	// Login creates a session. Errors: CodeUnauthenticated for any wrong credentials, CodeForbidden, CodeInvalid,
	// CodeTooLarge, CodeConflict (the user changed concurrently; retry), CodeIdempotencyMismatch, CodeThrottled (too many
	// wrong passwords), CodeSessionLimit.
	Login(ctx context.Context, c Call, l Login) (IssuedSession, error)
	// Check returns the target session (the caller's, or Subject). It counts as a use unless the read is local.
	Check(context.Context, Call) (CheckResult, error)
	// Peek is like Check, but does not count as a use.
	Peek(context.Context, Call) (CheckResult, error)
	// Touch keeps the target session alive without counting as activity: a tickle.
	Touch(ctx context.Context, c Call) (CheckResult, error)
	// Rotate issues a new key for the target session. The old key stays valid for the policy's RotateGrace and yields the
	// same successor for every caller. If the rotation grants the session a role, the old key expires at once. Using it
	// after it has expired revokes the session. Errors: CodeConflict (too many rotations within the grace period),
	// CodeForbidden (the session is bound to a device, or must be soon).
	Rotate(ctx context.Context, c Call) (IssuedSession, error)
	// Reauthenticate is a Rotate that sets AuthTime and has no grace period. CodeConflict: the key already has a
	// successor, or the user changed concurrently.
	Reauthenticate(ctx context.Context, c Call, p ReauthCredentials) (IssuedSession, error)
	// Delegate creates a delegated session for a program that acts for the target session's user. It ends with the target
	// session, its parent, has no role that the parent lacks, and cannot delegate. It has separate attributes, and limits
	// do not count it. Errors: CodeForbidden, CodeSessionLimit (the parent has MaxDelegatedSessions).
	Delegate(ctx context.Context, c Call, d DelegationRequest) (IssuedSession, error)
	// RevokeIdentity revokes the sessions of a user whom an identity provider has logged out. It is for services and
	// admins. CodeExists: the token was already used, and nothing is revoked.
	RevokeIdentity(ctx context.Context, c Call, e ProviderLogout) (RevokeResult, error)
	// PatchAttributes changes attributes and counts as a use. ifMatch nil = unconditionally.
	PatchAttributes(ctx context.Context, c Call, p AttributePatch, ifMatch *uint64) (CheckResult, error)
	// SealAttributes is PatchAttributes for values that are stored encrypted. Only the session's bearer and services can
	// read them. The last patch that names an attribute decides whether it is sealed. CodeConflict: the cluster has no
	// seal key.
	SealAttributes(ctx context.Context, c Call, p AttributePatch, ifMatch *uint64) (CheckResult, error)
	// Logout revokes the target session. It is idempotent: an invalid key is not an error. A key of another audience
	// counts as invalid, and is not revoked.
	Logout(ctx context.Context, c Call) (ResponseMeta, error)
	// ListSessions lists active sessions. A caller without ScopeRead must filter by their own user.
	ListSessions(ctx context.Context, c Call, f Filter, p PageRequest) (SessionList, error)
	// RevokeSessions revokes exactly the sessions that ListSessions would have returned at one point in time, and returns
	// when all are revoked.
	RevokeSessions(ctx context.Context, c Call, f Filter) (RevokeResult, error)
	// GetSession and RevokeSession are for the session's user and callers with ScopeRead or ScopeRevoke, respectively.
	// For others the session does not exist.
	GetSession(ctx context.Context, c Call, id ID) (CheckResult, error)
	RevokeSession(ctx context.Context, c Call, id ID) (ResponseMeta, error)
	// RevokeUserSessions revokes a user's sessions in one log entry: all of them, the permanent ones, or the listed ones.
	RevokeUserSessions(ctx context.Context, c Call, user string, which UserSessionFilter) (RevokeResult, error)
}

// DeviceBinder binds sessions to their users' devices: Device Bound Session Credentials (docs/device-bound.md). The
// caller needs no key, because the device's signature authenticates it.
type DeviceBinder interface {
	// BindDevice binds a session to a device and issues its next key. The proof must sign the challenge from
	// IssuedSession.Registration, which identifies the session. Errors: CodeUnauthenticated, CodeConflict
	// (ErrDeviceNotBindable).
	BindDevice(ctx context.Context, c Call, p DeviceProof) (IssuedSession, error)
	// RefreshDevice issues the next key of a bound session, or a challenge if the proof signs no valid one. The current
	// key stays valid until it expires. CodeUnauthenticated: the session has ended or is not bound, or the proof is from
	// another device.
	RefreshDevice(ctx context.Context, c Call, p DeviceProof) (DeviceResponse, error)
}

// ChallengeAuth authenticates callers by other means than a key or a password.
type ChallengeAuth interface {
	// IssueChallenge returns a challenge for a Digest. It needs no authentication. CodeConflict: see ErrNoMD5Login.
	IssueChallenge(ctx context.Context, c Call) (Challenge, error)
	// Identify authenticates the caller by the call's Credentials or key. It creates no session.
	Identify(ctx context.Context, c Call) (IdentifyResult, error)
}

// Users manages user accounts. Reads require ScopeRead, Unlock ScopeRevoke, and changes ScopeAdmin. As an exception,
// users may call UpdateUser to change their own password; it returns CodeForbidden if the current password is wrong.
type Users interface {
	CreateUser(ctx context.Context, c Call, u NewUser) (UserResult, error)
	GetUser(ctx context.Context, c Call, name string) (UserResult, error)
	ListUsers(ctx context.Context, c Call, p PageRequest) (UserList, error)
	UpdateUser(ctx context.Context, c Call, name string, ch UserChange) (UserResult, error)
	DeleteUser(ctx context.Context, c Call, name string) (ResponseMeta, error)
	// ResetSecondFactors removes all second factors of a user. CodeNotFound: the user has none.
	ResetSecondFactors(ctx context.Context, c Call, name string) (ResponseMeta, error)
	// Unlock resets the counters of wrong passwords, so that throttled logins are accepted again at once.
	Unlock(ctx context.Context, c Call, w LoginThrottleResetRequest) (LoginThrottleResetResult, error)
}

// Policies manages policies and limits. Reads require ScopeRead, and changes ScopeAdmin.
type Policies interface {
	ListPolicies(ctx context.Context, c Call) (PolicyList, error)
	GetPolicy(ctx context.Context, c Call, name string) (PolicyResult, error)
	// PutPolicy creates or replaces (absent fields take their default), PatchPolicy merges into an existing one.
	PutPolicy(ctx context.Context, c Call, name string, ch PolicyChange) (PolicyResult, error)
	PatchPolicy(ctx context.Context, c Call, name string, ch PolicyChange) (PolicyResult, error)
	DeletePolicy(ctx context.Context, c Call, name string) (ResponseMeta, error)
	// GetLimits and PatchLimits read and update the cluster-wide limits. nil fields of a change are left unchanged.
	GetLimits(ctx context.Context, c Call) (ClusterLimitsResult, error)
	PatchLimits(ctx context.Context, c Call, ch ClusterLimitsChange) (ClusterLimitsResult, error)
}

// Cluster manages the cluster. The status requires ScopeRead, and changes ScopeAdmin. Every method works on any node.
type Cluster interface {
	ClusterStatus(ctx context.Context, c Call) (ClusterStatus, error)
	// AddMember invites the node that waits at peerAddress (host:port of its peer port) into this cluster.
	AddMember(ctx context.Context, c Call, peerAddress string) (ResponseMeta, error)
	RemoveMember(ctx context.Context, c Call, nodeID string) (ResponseMeta, error)
	// RepairLog replaces an unreadable log in Redis or DynamoDB with this server's state. It is for operators only.
	// Without force it fails while another server may still be using the log.
	RepairLog(ctx context.Context, c Call, force bool) (ResponseMeta, error)
	// Reseal re-encrypts, under the current passphrase, the values that earlier passphrases sealed. It processes one page
	// of the sessions after cursor.
	Reseal(ctx context.Context, c Call, cursor string) (ResealResult, error)
	// TransferLeadership makes nodeID the leader; "" = the most up-to-date voter.
	TransferLeadership(ctx context.Context, c Call, nodeID string) (ResponseMeta, error)
}

// LeftUnknown in ResealResult.Left means that the number of values still to be re-encrypted is not tracked.
// Re-encryption is then complete after a full pass that finds nothing, once all servers have the current passphrase.
const LeftUnknown = -1

// ResealResult is the result of Reseal. NextCursor is empty on the last page.
type ResealResult struct {
	Count      int // values resealed
	Left       int // values still sealed under earlier passphrases, cluster-wide, or LeftUnknown
	NextCursor string
	ResponseMeta
}

// ClusterStatus is one node's view of the cluster.
type ClusterStatus struct {
	ClusterID   string
	NodeID      string // the responding node
	LeaderID    string // "" = none known
	Term        uint64
	CommitIndex uint64
	Applied     uint64 // by the responding node
	FormatLevel uint32
	Time        time.Time // the replicated clock
	Sessions    int
	SessionsOf  string // the node whose Sessions are counted; "" = all of the cluster
	Healthy     bool
	Failures    int // servers that can fail without losing quorum
	// Phase specifies whether the cluster is serving. PhaseSince is when the phase began; zero while open.
	Phase      MigrationPhase
	PhaseSince time.Time
	Members    []Member
	// MemoryBytes is the size of the replicated data, as counted for memory limits. MemoryBudgetBytes is its limit; 0 =
	// not determined yet.
	MemoryBytes, MemoryBudgetBytes int64
}

// NonVoter is the Role of a Member without a vote, whose loss does not affect quorum.
const NonVoter = "non-voter"

// Peer is the Role of every Member when the servers share a store and there is no leader.
const Peer = "peer"

// Alive is the State of a reachable Member.
const Alive = "alive"

// Member is one server of the cluster.
type Member struct {
	ID            string
	Name          string
	PeerAddress   string
	APIAddress    string
	GossipAddress string
	Role          string // leader, follower, NonVoter or Peer
	Healthy       bool
	// Alive if it responds to the leader, or to this node when there is no leader; otherwise unreachable
	State       string
	Applied     uint64        // last known; 0 = unknown
	Lag         uint64        // entries behind the commit index; 0 when Applied is unknown
	LastContact time.Duration // since its last response to the leader; -1 = unknown or the leader itself
	DiskFree    *uint64       // free bytes on the disk of its data directory; nil = unknown or no disk
	Version     string
	FormatLevel uint32

	SentinelAddress string // host:port of its Redis Sentinel port; "" = none
}
