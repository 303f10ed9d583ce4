package contract

import (
	"slices"
	"time"

	"github.com/hydrastore/hydrastore/session"
)

// Scope is a set of permissions. A key has those that both its roles and its audience allow.
type Scope uint16

const (
	// ScopeSession allows to check, touch, change, rotate, delegate and log out the key's own session.
	ScopeSession Scope = 1 << iota
	// ScopeAccount allows to list the sessions of the key's user, and to change that user's password.
	ScopeAccount
	// ScopeRevokeOwn allows to revoke the sessions of the key's user.
	ScopeRevokeOwn
	// ScopeActForUsers allows trusted logins, to present the keys of users, and to subscribe to their events.
	ScopeActForUsers
	// ScopeRead allows to read all sessions, users, policies, applications, events and the cluster's status.
	ScopeRead
	// ScopeRevoke allows to revoke sessions and to reset the login throttle. For privileged users, it needs role admin.
	ScopeRevoke
	// ScopeBackup allows to download a backup.
	ScopeBackup
	// ScopeAdmin allows to change users, policies, limits, applications and members.
	ScopeAdmin

	// AdminScopes are withheld at the public listener of a node that has an admin listener.
	AdminScopes = ScopeRead | ScopeRevoke | ScopeBackup | ScopeAdmin
	// SensitiveScopes require of a browser that its user has authenticated within RecentLogin.
	SensitiveScopes = ScopeRevokeOwn | ScopeRevoke | ScopeBackup | ScopeAdmin

	userScopes = ScopeSession | ScopeAccount | ScopeRevokeOwn
	allScopes  = userScopes | ScopeActForUsers | AdminScopes
)

// RecentLogin is how long after an authentication a browser may use SensitiveScopes, and a key that is not permanent
// ScopeAdmin. It equals the idle timeout of NIST SP 800-63B at AAL3.
const RecentLogin = 15 * time.Minute

// Has reports whether s includes all of needed.
func (s Scope) Has(needed Scope) bool { return s&needed == needed }

// Roles returns the roles that grant all of s, the least privileged first.
func (s Scope) Roles() []session.Role {
	return slices.DeleteFunc(Roles(), func(r session.Role) bool { return !scopesOfRole(r).Has(s) })
}

func scopesOfRole(r session.Role) Scope {
	switch r {
	case session.RoleUser:
		return userScopes
	case session.RoleService:
		return userScopes | ScopeActForUsers
	case session.RoleReadOnly:
		return userScopes | ScopeRead
	case session.RoleHelpDesk:
		return userScopes | ScopeRead | ScopeRevoke
	case session.RoleBackup:
		return userScopes | ScopeBackup
	case session.RoleAdmin:
		return allScopes
	}
	return 0
}

// ScopesOfRoles returns the permissions that any of the roles grants.
func ScopesOfRoles(roles []session.Role) (granted Scope) {
	for _, r := range roles {
		granted |= scopesOfRole(r)
	}
	return granted
}

// ScopesOfAudience returns the most that a key of this audience may do, whatever its roles. It is empty for
// AudienceRedis, whose keys only open a keyspace, and for an unknown audience.
func ScopesOfAudience(a session.Audience) Scope {
	_, isSiteKey := a.KeySite()
	switch _, isSite := a.Site(); {
	case isSiteKey:
		return ScopeSession
	case a == session.AudienceAPI:
		return allScopes
	case a == session.AudienceConsole:
		return userScopes | ScopeRead | ScopeRevoke | ScopeAdmin
	case a == session.AudienceFairCom:
		return userScopes | ScopeRead // its admins list the sessions of all users
	case isSite, a == session.AudienceNetX, a == session.AudienceLiveJournal:
		return userScopes
	}
	return 0
}

// GainsRights reports whether after allows anything that before does not.
func GainsRights(before, after []session.Role) bool {
	return !(ScopesOfRoles(before) | userScopes).Has(ScopesOfRoles(after))
}
