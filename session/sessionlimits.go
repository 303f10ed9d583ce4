package session

// OnLimit specifies what happens when a login would exceed a session limit.
type OnLimit string

const (
	OnLimitReject OnLimit = "reject"       // the default: CodeSessionLimit
	OnLimitOldest OnLimit = "evict_oldest" // evict the oldest session
	OnLimitIdle   OnLimit = "evict_idle"   // evict the least recently used session, accurate to the touch window
)

// Evicts reports whether a login at the limit evicts another session.
func (o OnLimit) Evicts() bool { return o == OnLimitOldest || o == OnLimitIdle }

func (o OnLimit) validate() error {
	if o != OnLimitReject && !o.Evicts() {
		return Invalid("on_limit", "must be %q, %q or %q", OnLimitReject, OnLimitOldest, OnLimitIdle)
	}
	return nil
}

// PolicyLimits bound the active sessions of one policy; 0 = no limit. Limits are enforced at login, so lowering one
// does not revoke sessions.
type PolicyLimits struct {
	MaxSessionsPerUser    int // at most MaxSessionsPerOwner
	MaxSessionsPerAddress int // limit per client address (IPv6: per /64); sessions without an address are not counted
	MaxSessions           int // at most MaxSessions
	OnLimit               OnLimit
	SingleSession         bool // a login revokes the user's other sessions under this policy
	PermanentCounted      bool // permanent sessions count toward these limits, but are never evicted
}

func (l PolicyLimits) validate() error {
	for _, limit := range []struct {
		field          string
		value, maxSize int
	}{
		{"max_sessions_per_user", l.MaxSessionsPerUser, MaxSessionsPerOwner},
		{"max_sessions_per_address", l.MaxSessionsPerAddress, MaxSessionsPerOwner},
		{"max_sessions", l.MaxSessions, MaxSessions},
	} {
		if limit.value < 0 || limit.value > limit.maxSize {
			return Invalid(limit.field, "must be between 0 (no limit) and %d", limit.maxSize)
		}
	}
	return l.OnLimit.validate()
}

func (l PolicyLimits) asChange() LimitsChange {
	return LimitsChange{
		MaxSessionsPerUser: &l.MaxSessionsPerUser, MaxSessionsPerAddress: &l.MaxSessionsPerAddress,
		MaxSessions: &l.MaxSessions,
		OnLimit:     &l.OnLimit, SingleSession: &l.SingleSession, PermanentCounted: &l.PermanentCounted,
	}
}

// LimitsChange is the limits part of a PolicyChange; nil fields are unchanged.
type LimitsChange struct {
	MaxSessionsPerUser    *int
	MaxSessionsPerAddress *int
	MaxSessions           *int
	OnLimit               *OnLimit
	SingleSession         *bool
	PermanentCounted      *bool
}

// ApplyTo returns l with the change applied.
func (ch LimitsChange) ApplyTo(l PolicyLimits) PolicyLimits {
	setIfPresent(&l.MaxSessionsPerUser, ch.MaxSessionsPerUser)
	setIfPresent(&l.MaxSessionsPerAddress, ch.MaxSessionsPerAddress)
	setIfPresent(&l.MaxSessions, ch.MaxSessions)
	setIfPresent(&l.OnLimit, ch.OnLimit)
	setIfPresent(&l.SingleSession, ch.SingleSession)
	setIfPresent(&l.PermanentCounted, ch.PermanentCounted)
	return l
}

func setIfPresent[T any](field *T, value *T) {
	if value != nil {
		*field = *value
	}
}

// ClusterLimits apply to the whole cluster, regardless of policy.
type ClusterLimits struct {
	MaxSessions int // 0 = only the constant MaxSessions applies
	OnLimit     OnLimit
	Version     uint64 // log index of the last change; 0 = never changed
}

// Validate returns the first rule that l violates.
func (l ClusterLimits) Validate() error {
	return PolicyLimits{MaxSessions: l.MaxSessions, OnLimit: l.OnLimit}.validate()
}

// ClusterLimitsChange is a merge patch of the cluster's limits; nil fields are unchanged.
type ClusterLimitsChange struct {
	MaxSessions *int
	OnLimit     *OnLimit
	IfMatch     *uint64
}

// ApplyTo returns l with the change applied.
func (ch ClusterLimitsChange) ApplyTo(l ClusterLimits) ClusterLimits {
	setIfPresent(&l.MaxSessions, ch.MaxSessions)
	setIfPresent(&l.OnLimit, ch.OnLimit)
	return l
}

// ClusterLimitsResult is the response that carries the cluster's limits.
type ClusterLimitsResult struct {
	ClusterLimits
	ResponseMeta
}
