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

// PolicyLimits bound the active sessions of one policy; 0 = no limit. Limits are enforced at login, so lowering one
// does not revoke sessions.
type PolicyLimits struct {
	MaxSessionsPerUser    int // at most 10,000
	MaxSessionsPerAddress int // limit per client address (IPv6: per /64); sessions without an address are not counted
	MaxSessions           int // at most 33,554,432
	OnLimit               OnLimit
	SingleSession         bool // a login revokes the user's other sessions under this policy
	PermanentCounted      bool // permanent sessions count toward these limits, but are never evicted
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

// ClusterLimits apply to the whole cluster, regardless of policy.
type ClusterLimits struct {
	MaxSessions int // 0 = the highest value, 33,554,432
	// MaxUserBytes is the memory quota of one user's sessions, from 256 KiB to 1 TiB. At the quota, the user's oldest
	// sessions are evicted. 0 = 1/1024 of the cluster's memory budget.
	MaxUserBytes int64
	OnLimit      OnLimit // of MaxSessions
	Version      uint64  // log index of the last change; 0 = never changed
}

// ClusterLimitsChange is a merge patch of the cluster's limits; nil fields are unchanged.
type ClusterLimitsChange struct {
	MaxSessions  *int
	MaxUserBytes *int64
	OnLimit      *OnLimit
	IfMatch      *uint64
}

// ClusterLimitsResult is the response that carries the cluster's limits.
type ClusterLimitsResult struct {
	ClusterLimits
	ResponseMeta
}
