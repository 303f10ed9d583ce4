package session

import (
	"strings"
	"time"
)

const (
	// DefaultPolicyName is the policy of users who have no other.
	DefaultPolicyName = "default"
	// DefaultIdleTimeout and DefaultAbsoluteLifetime are the initial values of the policy "default".
	DefaultIdleTimeout      = 30 * time.Minute
	DefaultAbsoluteLifetime = 12 * time.Hour
	// MaxTouchWindow and TouchWindowFraction define the default touch window: idle/32, at most a minute.
	MaxTouchWindow      = time.Minute
	TouchWindowFraction = 32
	// TouchWindowAuto in Policy.TouchWindow selects that default.
	TouchWindowAuto time.Duration = -1
	// PromptPeriod is the time before an inactivity timeout during which the user is prompted to stay. Any activity
	// confirms the prompt.
	PromptPeriod = time.Minute
	// DefaultRotateGrace is how long a rotated key stays valid by default: long enough for requests in flight, and for a
	// retry after a lost response.
	DefaultRotateGrace = 30 * time.Second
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
	// whichever policy they log in. It applies to future logins.
	SecondFactorRequired bool
	PolicyLimits
	Version uint64 // log index of its last change; 0 before it is stored
}

// DefaultPolicy returns the initial values of the policy "default".
func DefaultPolicy() Policy {
	return Policy{
		Name: DefaultPolicyName, IdleTimeout: DefaultIdleTimeout, AbsoluteLifetime: DefaultAbsoluteLifetime,
		TouchWindow: TouchWindowAuto, Attributes: AttributesShared, AttributesWrite: WriteByService, BindAddress: BindOff,
		RotateGrace:  DefaultRotateGrace,
		KeyFormat:    KeyNative,
		DeviceBound:  DeviceOff,
		PolicyLimits: PolicyLimits{OnLimit: OnLimitReject},
	}
}

// EffectiveTouchWindow returns the touch window. TouchWindowAuto becomes a fraction of the idle or inactivity timeout,
// whichever is shorter.
func (p Policy) EffectiveTouchWindow() time.Duration {
	if p.TouchWindow != TouchWindowAuto {
		return p.TouchWindow
	}
	return defaultTouchWindow(p.shortestSlidingTimeout())
}

func defaultTouchWindow(timer time.Duration) time.Duration {
	return min(timer/TouchWindowFraction, MaxTouchWindow).Truncate(time.Millisecond)
}

// shortestSlidingTimeout is the shorter of idle and inactivity timeout, 0 when there is neither.
func (p Policy) shortestSlidingTimeout() time.Duration {
	if p.IdleTimeout == 0 || p.InactivityTimeout > 0 && p.InactivityTimeout < p.IdleTimeout {
		return p.InactivityTimeout
	}
	return p.IdleTimeout
}

// SessionTouchWindow returns the touch window of a session with a per-session idle timeout.
func (p Policy) SessionTouchWindow(idle time.Duration) time.Duration {
	if p.TouchWindow == TouchWindowAuto {
		return defaultTouchWindow(idle)
	}
	return min(p.TouchWindow, idle)
}

// ValidateSessionIdleTimeout validates a per-session idle timeout; 0 = none.
func ValidateSessionIdleTimeout(idle time.Duration) error {
	if idle < 0 || idle > MaxTimeout || idle != 0 && idle < MinIdleTimeout {
		return Invalid(
			"idle_timeout_s", "must be 0 (none) or between %.0f and %.0f seconds", MinIdleTimeout.Seconds(),
			MaxTimeout.Seconds(),
		)
	}
	return nil
}

// isPolicyName avoids a regular expression, which would cost more than all other checks of a login together.
func isPolicyName(name string) bool {
	const alnum = "abcdefghijklmnopqrstuvwxyz0123456789"
	return name != "" && strings.Trim(name, alnum+"._-") == "" &&
		strings.IndexByte(alnum, name[0]) >= 0 && strings.IndexByte(alnum, name[len(name)-1]) >= 0
}

// Validate returns the first rule that p violates.
func (p Policy) Validate() error {
	if err := ValidatePolicyName(p.Name); err != nil {
		return err
	}
	switch {
	case p.IdleTimeout < 0 || p.IdleTimeout > MaxTimeout:
		return Invalid("idle_timeout_s", "must be between 0 (none) and %.0f seconds", MaxTimeout.Seconds())
	case p.IdleTimeout != 0 && p.IdleTimeout < MinIdleTimeout:
		return Invalid("idle_timeout_s", "must be 0 (none) or at least %.0f second", MinIdleTimeout.Seconds())
	case p.AbsoluteLifetime < 0 || p.AbsoluteLifetime > MaxTimeout:
		return Invalid("absolute_lifetime_s", "must be between 0 (none) and %.0f seconds", MaxTimeout.Seconds())
	case p.AbsoluteLifetime != 0 && p.AbsoluteLifetime < MinIdleTimeout:
		return Invalid("absolute_lifetime_s", "must be 0 (none) or at least %.0f second", MinIdleTimeout.Seconds())
	case p.InactivityTimeout < 0 || p.InactivityTimeout > MaxTimeout:
		return Invalid("inactivity_timeout_s", "must be between 0 (none) and %.0f seconds", MaxTimeout.Seconds())
	case p.InactivityTimeout != 0 && p.InactivityTimeout < MinIdleTimeout:
		return Invalid("inactivity_timeout_s", "must be 0 (none) or at least %.0f second", MinIdleTimeout.Seconds())
	case p.IdleTimeout == 0 && p.AbsoluteLifetime == 0 && p.InactivityTimeout == 0:
		return Invalid(
			"idle_timeout_s",
			"a policy needs an idle timeout, an inactivity timeout or an absolute lifetime: its sessions would never end",
		)
	case p.TouchWindow != TouchWindowAuto && p.TouchWindow < 0:
		return Invalid("touch_window_s", "must be 0 (every use is written) or more")
	case p.TouchWindow > p.shortestSlidingTimeout():
		return Invalid("touch_window_s", "must not exceed the idle timeout, nor the inactivity timeout")
	case p.Attributes != AttributesShared && p.Attributes != AttributesLocal:
		return Invalid("attributes", "must be %q or %q", AttributesShared, AttributesLocal)
	case p.AttributesWrite != WriteByService && p.AttributesWrite != WriteByBearer:
		return Invalid("attributes_write", "must be %q or %q", WriteByService, WriteByBearer)
	case p.BindAddress != BindOff && p.BindAddress != BindLog && p.BindAddress != BindStrict:
		return Invalid("bind_address", "must be %q, %q or %q", BindOff, BindLog, BindStrict)
	case p.DeviceBound != DeviceOff && p.DeviceBound != DeviceOffer && p.DeviceBound != DeviceRequire:
		return Invalid("device_bound", "must be %q, %q or %q", DeviceOff, DeviceOffer, DeviceRequire)
	case p.RotateGrace < 0 || p.RotateGrace > MaxRotateGrace:
		return Invalid(
			"rotate_grace_s",
			"must be between 0 (a rotated key ends at once) and %.0f seconds",
			MaxRotateGrace.Seconds(),
		)
	}
	if err := p.KeyFormat.validate(); err != nil {
		return err
	}
	return p.PolicyLimits.validate()
}

// ValidatePolicyName returns CodeInvalid or CodeTooLarge if name is not a valid policy name.
func ValidatePolicyName(name string) error {
	if name == "" {
		return Invalid("policy", "a policy needs a name")
	}
	if len(name) > MaxPolicyNameBytes {
		return TooLarge("policy", "a policy's name has at most %d bytes", MaxPolicyNameBytes)
	}
	if !isPolicyName(name) {
		return Invalid(
			"policy",
			"a policy's name has lower-case letters, digits, '.', '_' and '-', and begins and ends with a letter or digit",
		)
	}
	if detectKeyFormat(name) != "" { // names are logged, and a client may send a key by mistake
		return Invalid("policy", "a policy's name must not have the form of a session key")
	}
	return nil
}
