package policyfield

import (
	"strings"
	"time"

	"github.com/hydrastore/hydrastore/session"
)

const (
	// DefaultIdleTimeout and DefaultAbsoluteLifetime are the timeouts of a policy that sets none.
	DefaultIdleTimeout      = 30 * time.Minute
	DefaultAbsoluteLifetime = 12 * time.Hour
	// DefaultRotateGrace is how long a rotated key stays valid by default: long enough for requests in flight, and for a
	// retry after a lost response.
	DefaultRotateGrace = 30 * time.Second
)

// All returns the fields of a policy, apart from its name and version, in the order in which tables show them.
func All() []Field {
	type (
		policy = session.Policy
		change = session.PolicyChange
	)
	return []Field{
		{
			Name: "idle_timeout_s", Kind: Duration, Default: DefaultIdleTimeout,
			Help: "expire sessions after this idle time: 30m, or none",
			of:   func(p *policy, c *change) (any, any) { return &p.IdleTimeout, &c.IdleTimeout },
		},
		{
			Name: "absolute_lifetime_s", Kind: Duration, Default: DefaultAbsoluteLifetime,
			Help: "expire sessions this long after login: 12h, or none",
			of:   func(p *policy, c *change) (any, any) { return &p.AbsoluteLifetime, &c.AbsoluteLifetime },
		},
		{
			Name: "inactivity_timeout_s", Kind: Duration,
			Help: "prompt the user after this long with only touches, and expire the session a minute later: 1h, or none",
			of:   func(p *policy, c *change) (any, any) { return &p.InactivityTimeout, &c.InactivityTimeout },
		},
		{
			Name: "no_tickle", Kind: Bool,
			Help: "if true, touches do not extend a session",
			of:   func(p *policy, c *change) (any, any) { return &p.NoTickle, &c.NoTickle },
		},
		{
			Name: "touch_window_s", Kind: AutoDuration, Default: session.TouchWindowAuto,
			Help: "minimum interval between recorded touches: 20s, 0 to record every touch, or auto for 1/32 of the " +
				"idle timeout (at most 1m)",
			of: func(p *policy, c *change) (any, any) { return &p.TouchWindow, &c.TouchWindow },
		},
		{
			Name: "bind_address", Kind: Enum, Default: session.BindOff,
			Choices: choices(session.BindOff, session.BindLog, session.BindStrict),
			Help: "handling of requests from an address other than the login's: off, log, or strict (the key is " +
				"treated as unknown)",
			of: func(p *policy, c *change) (any, any) { return &p.BindAddress, &c.BindAddress },
		},
		{
			Name: "device_bound", Kind: Enum, Default: session.DeviceOff,
			Choices: choices(session.DeviceOff, session.DeviceOffer, session.DeviceRequire),
			Help: "bind sessions to the browser's device, so that a stolen cookie expires quickly: off, offer " +
				"(browsers that support it), or require (others are logged out after a minute)",
			of: func(p *policy, c *change) (any, any) { return &p.DeviceBound, &c.DeviceBound },
		},
		{
			Name: "allow_permanent", Kind: Bool,
			Help: "allow permanent sessions",
			of:   func(p *policy, c *change) (any, any) { return &p.PermanentAllowed, &c.PermanentAllowed },
		},
		{
			Name: "allow_longer_idle", Kind: Bool,
			Help: "let users request a longer idle timeout than the policy's, or none; if false, only services and " +
				"admins can",
			of: func(p *policy, c *change) (any, any) { return &p.LongerIdleAllowed, &c.LongerIdleAllowed },
		},
		{
			Name: "require_second_factor", Kind: Bool,
			Help: "require a second factor at every password login of the users who may use this policy",
			of:   func(p *policy, c *change) (any, any) { return &p.SecondFactorRequired, &c.SecondFactorRequired },
		},
		{
			Name: "exempt_trusted_logins", Kind: Bool,
			Help: "accept trusted logins despite --require-second-factor",
			of:   func(p *policy, c *change) (any, any) { return &p.TrustedLoginsExempt, &c.TrustedLoginsExempt },
		},
		{
			Name: "attributes", Kind: Enum, Default: session.AttributesShared,
			Choices: choices(session.AttributesShared, session.AttributesLocal),
			Help: "where attributes are stored: shared (on every node) or local (in the memory of the node that wrote " +
				"them)",
			of: func(p *policy, c *change) (any, any) { return &p.Attributes, &c.Attributes },
		},
		{
			Name: "attributes_write", Kind: Enum, Default: session.WriteByService,
			Choices: choices(session.WriteByService, session.WriteByBearer),
			Help:    "who can write attributes: service or bearer",
			of:      func(p *policy, c *change) (any, any) { return &p.AttributesWrite, &c.AttributesWrite },
		},
		{
			Name: "key_format", Kind: Enum, Default: session.KeyNative,
			Choices: choices(session.KeyFormats()...),
			Help:    "format of new session keys: " + strings.Join(choices(session.KeyFormats()...), ", "),
			of:      func(p *policy, c *change) (any, any) { return &p.KeyFormat, &c.KeyFormat },
		},
		{
			Name: "rotate_grace_s", Kind: Duration, Default: DefaultRotateGrace,
			Help: "how long the previous key stays valid after a rotation: 30s, or none",
			of:   func(p *policy, c *change) (any, any) { return &p.RotateGrace, &c.RotateGrace },
		},
		{
			Name: "max_sessions_per_user", Kind: Limit,
			Help: "maximum sessions per user under this policy: a number, or none",
			of:   func(p *policy, c *change) (any, any) { return &p.MaxSessionsPerUser, &c.MaxSessionsPerUser },
		},
		{
			Name: "max_sessions_per_address", Kind: Limit,
			Help: "maximum sessions per client address under this policy: a number, or none",
			of:   func(p *policy, c *change) (any, any) { return &p.MaxSessionsPerAddress, &c.MaxSessionsPerAddress },
		},
		{
			Name: "max_sessions", Kind: Limit,
			Help: "maximum sessions under this policy: a number, or none",
			of:   func(p *policy, c *change) (any, any) { return &p.MaxSessions, &c.MaxSessions },
		},
		{
			Name: "on_limit", Kind: Enum, Default: session.OnLimitReject,
			Choices: choices(session.OnLimitReject, session.OnLimitOldest, session.OnLimitIdle),
			Help:    "action when a login would exceed a limit: reject, evict_oldest or evict_idle",
			of:      func(p *policy, c *change) (any, any) { return &p.OnLimit, &c.OnLimit },
		},
		{
			Name: "single_session", Kind: Bool,
			Help: "if true, a login revokes the user's other sessions under this policy",
			of:   func(p *policy, c *change) (any, any) { return &p.SingleSession, &c.SingleSession },
		},
		{
			Name: "count_permanent", Kind: Bool,
			Help: "count permanent sessions toward this policy's limits",
			of:   func(p *policy, c *change) (any, any) { return &p.PermanentCounted, &c.PermanentCounted },
		},
	}
}

func choices[S ~string](values ...S) []string {
	texts := make([]string, len(values))
	for i, value := range values {
		texts[i] = string(value)
	}
	return texts
}
