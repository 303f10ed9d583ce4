package appdb

// The library decides how long a session key lives. Only a timeout that an operator has added to the policy ends it
// earlier, and TTL then reports that end. Other commands see the library's TTL alone, so that a write never turns the
// policy's timeout into the key's own.

// PolicyTimeouts are the limits that a policy puts on a session key, in milliseconds; 0 = none.
type PolicyTimeouts struct {
	IdleMS           int64 // only for a key without a TTL
	InactivityMS     int64
	AbsoluteExpiryMS int64
}

// reportsExpiry reports whether the running command is TTL or one of its relatives. As in Redis, they do not count as a
// use of the key.
func (o *overlay) reportsExpiry() bool {
	switch o.command.Name {
	case "ttl", "pttl", "expiretime", "pexpiretime":
		return true
	}
	return false
}

// effectiveExpiry returns when an existing session key ends unless it is used again; 0 = never.
func (o *overlay) effectiveExpiry(k *txKey) int64 {
	var policy PolicyTimeouts
	usedMS := o.now
	if k.keepsSession() {
		policy = k.continues.policy
		if !k.renewsSession() {
			usedMS = k.continues.timer.UsedMS
		}
	} else {
		policy = o.t.sessions.NewSessionTimeouts(o.app, o.now)
	}
	expiry := earlierExpiry(k.ExpireAt, policy.AbsoluteExpiryMS)
	if policy.IdleMS != 0 && k.ExpireAt == 0 {
		expiry = earlierExpiry(expiry, usedMS+policy.IdleMS)
	}
	if policy.InactivityMS != 0 {
		expiry = earlierExpiry(expiry, usedMS+policy.InactivityMS)
	}
	return expiry
}

// earlierExpiry returns the earlier of two times; 0 = never.
func earlierExpiry(a, b int64) int64 {
	if a == 0 || b == 0 {
		return max(a, b)
	}
	return min(a, b)
}

// sessionsWithoutTTL counts the session keys to which the library has given no TTL.
func (a *Application) sessionsWithoutTTL() int {
	n := a.sessions
	for _, g := range a.groups {
		if g != nil {
			n -= g.expiring
		}
	}
	return n
}
