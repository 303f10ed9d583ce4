package session

import "time"

const (
	// DefaultPolicyName is the policy of users who have no other.
	DefaultPolicyName = "default"
	// MaxTouchWindow and TouchWindowFraction define the default touch window: idle/32, at most a minute.
	MaxTouchWindow      = time.Minute
	TouchWindowFraction = 32
	// TouchWindowAuto in Policy.TouchWindow selects that default.
	TouchWindowAuto time.Duration = -1
	// PromptPeriod is the time before an inactivity timeout during which the user is prompted to stay. Any activity
	// confirms the prompt.
	PromptPeriod = time.Minute
)

// AttributesWriter specifies who may change a session's attributes.
type AttributesWriter string

const (
	WriteByService AttributesWriter = "service" // the default: the application, not the browser that holds the key
	WriteByBearer  AttributesWriter = "bearer"  // also any client that presents the session's key
)

// AttributesLocation specifies where a session's attributes are stored.
type AttributesLocation string

const (
	AttributesShared AttributesLocation = "shared" // the default: replicated to every node
	// AttributesLocal keeps attributes only in the memory of the node that wrote them. They are lost when that node stops
	// or the session ends.
	AttributesLocal AttributesLocation = "local"
)

// AddressBinding specifies how the login address restricts later use of a session.
type AddressBinding string

const (
	BindOff AddressBinding = "off" // the default: no restriction
	// uses from an address other than the login's (IPv6: another /64) are counted and logged
	BindLog AddressBinding = "log"
	// uses from an address other than the login's (IPv6: another /64) are rejected and extend no timeout
	BindStrict AddressBinding = "strict"
)

// Policy is a named, replicated set of timers and rules. All durations are whole milliseconds.
type Policy struct {
	Name             string
	IdleTimeout      time.Duration // 0 = none
	AbsoluteLifetime time.Duration // since login; 0 = none
	TouchWindow      time.Duration // TouchWindowAuto = idle/32, at most one minute; 0 = every use is written
	Attributes       AttributesLocation
	AttributesWrite  AttributesWriter
	// InactivityTimeout expires a session that has received only tickles for this long, plus a PromptPeriod; 0 = none.
	InactivityTimeout time.Duration
	NoTickle          bool // tickles are accepted but extend no timer
	BindAddress       AddressBinding
	PermanentAllowed  bool          // sessions without timers may be created
	LongerIdleAllowed bool          // users may request a longer idle timeout, or none
	RotateGrace       time.Duration // how long a key stays valid after rotation; 0 = not at all
	// KeyFormat applies to future logins. A rotation keeps the format of the old key.
	KeyFormat   KeyFormat
	DeviceBound DeviceBinding // applies to future sessions
	// SecondFactorRequired makes every user who may use this policy present a second factor with the password, under
	// whichever policy they log in. It applies to future logins, and rejects trusted logins of those users.
	SecondFactorRequired bool
	// TrustedLoginsExempt accepts trusted logins despite SecondFactorRequired, because the service verifies the factor.
	TrustedLoginsExempt bool
	PolicyLimits
	Version uint64 // log index of its last change; 0 before it is stored
}

// DeviceBinding specifies whether a policy's sessions are bound to their users' devices. The browser of a bound session
// periodically proves possession of a non-exportable private key, so a stolen cookie expires quickly.
type DeviceBinding string

const (
	DeviceOff   DeviceBinding = "off"   // the default
	DeviceOffer DeviceBinding = "offer" // binds sessions of supporting browsers; others stay unbound
	// DeviceRequire expires a session that is not bound within a minute, unless it is permanent.
	DeviceRequire DeviceBinding = "require"
)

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
	TrustedLoginsExempt  *bool
	LimitsChange
	IfMatch *uint64
}

// PolicyList has all policies in the order of their names; there are at most 256.
type PolicyList struct {
	Items []Policy
	ResponseMeta
}

// PolicyPreview is the predicted effect of a policy change.
type PolicyPreview struct {
	Policy    PolicyResult // the policy as it would be after the change, but with its current Version
	Sessions  int          // live sessions of the policy
	EndNow    int          // those that would expire immediately
	EndSooner int          // number of sessions that would expire earlier, but not immediately
}
