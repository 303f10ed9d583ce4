package fsm

// SessionEndCause is the reason why a session ended. Each is listed in causeNames and docs/audit.md.
type SessionEndCause uint8

const (
	CauseIdle     SessionEndCause = iota + 1 // unused for longer than its idle timeout plus the touch window
	CauseAbsolute                            // at the end of its absolute lifetime
	// its user was disabled, deleted, given a new password, or had its sessions revoked
	CauseUser
	CauseLogout  // a client presented its key to log out
	CauseRevoked // revoked by id, by its user or an admin
	// CauseInactive means that the session had tickles but no user activity for longer than its inactivity timeout, prompt
	// period and touch window combined.
	CauseInactive
	CauseReused   // a rotated key was used after its grace period
	CauseReplaced // replaced by a login that presented its key, or by a new login under single_session
	CauseEvicted  // by a new session at a limit
	CauseParent   // the parent of a delegated session ended
	CauseProvider // an identity provider logged the user out
	CauseUnbound  // its policy has device_bound: require, and no device was bound to it in time
	CauseQuota    // evicted at its user's memory quota

	CauseRefused     // its identity provider or directory refused to confirm it
	CauseNotAllowed  // the configuration does not admit the current claims of its user
	CauseRenamed     // its user has another name at the identity provider
	CauseUnconfirmed // its claims expired while its identity provider or directory gave no result
)

var causeNames = [...]string{
	CauseIdle: "idle", CauseAbsolute: "absolute", CauseUser: "user", CauseLogout: "logout", CauseRevoked: "revoked",
	CauseInactive: "inactive",
	CauseReused:   "reused_key", CauseReplaced: "replaced", CauseEvicted: "evicted",
	CauseParent: "parent", CauseProvider: "identity_provider",
	CauseUnbound: "unbound", CauseQuota: "quota",
	CauseRefused: "refused", CauseNotAllowed: "not_allowed", CauseRenamed: "renamed", CauseUnconfirmed: "unconfirmed",
}

// SessionEndCauses returns all causes.
func SessionEndCauses() []SessionEndCause {
	all := make([]SessionEndCause, 0, len(causeNames)-1)
	for c := range causeNames[1:] {
		all = append(all, SessionEndCause(c+1))
	}
	return all
}

// String returns the name used in metrics and events.
func (c SessionEndCause) String() string {
	if c == 0 || int(c) >= len(causeNames) {
		return "unknown"
	}
	return causeNames[c]
}

// ReasonTTL is the Event.Reason of CauseIdle if the timeout was the TTL that an application gave its session key.
const ReasonTTL = "ttl"

// ReasonDirectory is the Event.Reason of CauseRefused, CauseNotAllowed and CauseUnconfirmed for a directory's session.
const ReasonDirectory = "directory"

// endReason returns the Event.Reason for the end of a session, or "".
func endReason(r *sessionRec, cause SessionEndCause) string {
	if cause == CauseIdle && r.flags&sessionInApplication != 0 && r.hasIdleOverride() {
		return ReasonTTL
	}
	isAboutClaims := cause == CauseRefused || cause == CauseNotAllowed || cause == CauseUnconfirmed
	if isAboutClaims && r.methods&methodDirectory != 0 {
		return ReasonDirectory
	}
	return ""
}
