package contract

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hydrastore/hydrastore/internal/keyformat"
	"github.com/hydrastore/hydrastore/internal/policyfield"
	"github.com/hydrastore/hydrastore/session"
)

// DefaultPolicy returns the initial values of the policy "default".
func DefaultPolicy() session.Policy { return defaultPolicy() }

var defaultPolicy = sync.OnceValue(func() session.Policy {
	p := session.Policy{Name: session.DefaultPolicyName}
	for _, f := range policyfield.All() {
		if f.Default != nil {
			f.Set(&p, f.Default)
		}
	}
	return p
})

// NewPolicy returns the values that a policy has in the fields that its creator omits.
func NewPolicy(name string) session.Policy {
	if name == PresetApplication {
		return applicationPreset()
	}
	p := DefaultPolicy()
	p.Name = name
	return p
}

// ValidateSessionIdleTimeout validates a per-session idle timeout; 0 = none.
func ValidateSessionIdleTimeout(idle time.Duration) error {
	if idle != 0 && (idle < MinIdleTimeout || idle > MaxTimeout) {
		return session.Invalid(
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

// ValidatePolicy returns the first rule that p violates.
func ValidatePolicy(p session.Policy) error {
	if err := ValidatePolicyName(p.Name); err != nil {
		return err
	}
	switch {
	case p.IdleTimeout < 0 || p.IdleTimeout > MaxTimeout:
		return session.Invalid("idle_timeout_s", "must be between 0 (none) and %.0f seconds", MaxTimeout.Seconds())
	case p.IdleTimeout != 0 && p.IdleTimeout < MinIdleTimeout:
		return session.Invalid("idle_timeout_s", "must be 0 (none) or at least %.0f second", MinIdleTimeout.Seconds())
	case p.AbsoluteLifetime < 0 || p.AbsoluteLifetime > MaxTimeout:
		return session.Invalid("absolute_lifetime_s", "must be between 0 (none) and %.0f seconds", MaxTimeout.Seconds())
	case p.AbsoluteLifetime != 0 && p.AbsoluteLifetime < MinIdleTimeout:
		return session.Invalid("absolute_lifetime_s", "must be 0 (none) or at least %.0f second", MinIdleTimeout.Seconds())
	case p.InactivityTimeout < 0 || p.InactivityTimeout > MaxTimeout:
		return session.Invalid("inactivity_timeout_s", "must be between 0 (none) and %.0f seconds", MaxTimeout.Seconds())
	case p.InactivityTimeout != 0 && p.InactivityTimeout < MinIdleTimeout:
		return session.Invalid("inactivity_timeout_s", "must be 0 (none) or at least %.0f second", MinIdleTimeout.Seconds())
	case !p.HasTimeout() && p.Name == session.DefaultPolicyName:
		return ErrPolicyNeedsTimeout()
	case p.TouchWindow != session.TouchWindowAuto && p.TouchWindow < 0:
		return session.Invalid("touch_window_s", "must be 0 (every use is written) or more")
	case p.HasTimeout() && p.TouchWindow > p.SlidingTimeout():
		return session.Invalid("touch_window_s", "must not exceed the idle timeout, nor the inactivity timeout")
	case p.RotateGrace < 0 || p.RotateGrace > MaxRotateGrace:
		return session.Invalid(
			"rotate_grace_s",
			"must be between 0 (a rotated key ends at once) and %.0f seconds",
			MaxRotateGrace.Seconds(),
		)
	}
	if err := validatePolicyChoices(p); err != nil {
		return err
	}
	return validatePolicyLimits(p.PolicyLimits)
}

// ErrPolicyNeedsTimeout rejects a policy without a timeout that may have sessions other than those of applications.
func ErrPolicyNeedsTimeout() *session.Error {
	return session.Invalid("idle_timeout_s",
		"this policy needs an idle timeout, an inactivity timeout or an absolute lifetime: its sessions would never end")
}

// ValidatePolicyName returns CodeInvalid or CodeTooLarge if name is not a valid policy name.
func ValidatePolicyName(name string) error {
	if name == "" {
		return session.Invalid("policy", "a policy needs a name")
	}
	if len(name) > session.MaxPolicyNameBytes {
		return session.TooLarge("policy", "a policy's name has at most %d bytes", session.MaxPolicyNameBytes)
	}
	if !isPolicyName(name) {
		return session.Invalid(
			"policy",
			"a policy's name has lower-case letters, digits, '.', '_' and '-', and begins and ends with a letter or digit",
		)
	}
	if keyformat.Detect(name) != "" { // names are logged, and a client may send a key by mistake
		return session.Invalid("policy", "a policy's name must not have the form of a session key")
	}
	return nil
}

// validatePolicyChoices checks that each enumeration has one of its values. It leaves on_limit to
// validatePolicyLimits: the state machine reports the first invalid field, so the order is part of the log format.
func validatePolicyChoices(p session.Policy) error {
	for _, f := range policyfield.All() {
		if f.Kind != policyfield.Enum || f.Name == "on_limit" || slices.Contains(f.Choices, fmt.Sprint(f.Get(p))) {
			continue
		}
		last := len(f.Choices) - 1
		return session.Invalid(f.Name, `must be "%s" or %q`, strings.Join(f.Choices[:last], `", "`), f.Choices[last])
	}
	return nil
}

// Policies manages policies and limits. Reads require ScopeRead, and changes ScopeAdmin.
type Policies interface {
	ListPolicies(ctx context.Context, c Call) (session.PolicyList, error)
	GetPolicy(ctx context.Context, c Call, name string) (session.PolicyResult, error)
	// PutPolicy creates or replaces (absent fields take their default), PatchPolicy merges into an existing one.
	PutPolicy(ctx context.Context, c Call, name string, ch session.PolicyChange) (session.PolicyResult, error)
	PatchPolicy(ctx context.Context, c Call, name string, ch session.PolicyChange) (session.PolicyResult, error)
	DeletePolicy(ctx context.Context, c Call, name string) (session.ResponseMeta, error)
	// GetLimits and PatchLimits read and update the cluster-wide limits. nil fields of a change are left unchanged.
	GetLimits(ctx context.Context, c Call) (session.ClusterLimitsResult, error)
	PatchLimits(ctx context.Context, c Call, ch session.ClusterLimitsChange) (session.ClusterLimitsResult, error)
}
