package contract

import "github.com/hydrastore/hydrastore/session"

func validateOnLimit(o session.OnLimit) error {
	if o != session.OnLimitReject && !o.Evicts() {
		return session.Invalid("on_limit", "must be %q, %q or %q", session.OnLimitReject, session.OnLimitOldest,
			session.OnLimitIdle)
	}
	return nil
}

func validatePolicyLimits(l session.PolicyLimits) error {
	for _, limit := range []struct {
		field          string
		value, maxSize int
	}{
		{"max_sessions_per_user", l.MaxSessionsPerUser, MaxSessionsPerOwner},
		{"max_sessions_per_address", l.MaxSessionsPerAddress, MaxSessionsPerOwner},
		{"max_sessions", l.MaxSessions, MaxSessions},
	} {
		if limit.value < 0 || limit.value > limit.maxSize {
			return session.Invalid(limit.field, "must be between 0 (no limit) and %d", limit.maxSize)
		}
	}
	return validateOnLimit(l.OnLimit)
}

// ValidateClusterLimits returns the first rule that l violates.
func ValidateClusterLimits(l session.ClusterLimits) error {
	if l.MaxUserBytes != 0 && (l.MaxUserBytes < MinUserBytes || l.MaxUserBytes > MaxUserBytes) {
		return session.Invalid("max_user_bytes", "must be 0 (the default), or between %d and %d", MinUserBytes, MaxUserBytes)
	}
	return validatePolicyLimits(session.PolicyLimits{MaxSessions: l.MaxSessions, OnLimit: l.OnLimit})
}

// ApplyClusterLimitsChange returns l with the change applied.
func ApplyClusterLimitsChange(ch session.ClusterLimitsChange, l session.ClusterLimits) session.ClusterLimits {
	setIfPresent(&l.MaxSessions, ch.MaxSessions)
	setIfPresent(&l.MaxUserBytes, ch.MaxUserBytes)
	setIfPresent(&l.OnLimit, ch.OnLimit)
	return l
}
