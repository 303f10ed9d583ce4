package session

import (
	"slices"
	"strings"
	"time"
)

// Audience names where a session's key is valid. Anywhere else the key is treated as unknown (docs/adr/0106).
type Audience string

// The audiences other than those of SiteAudience. That of a protocol equals the protocol's name.
const (
	AudienceAPI         Audience = "" // the REST API, as a bearer token
	AudienceConsole     Audience = "console"
	AudienceRedis       Audience = "redis" // an application's key
	AudienceFairCom     Audience = "faircom"
	AudienceNetX        Audience = "netx"
	AudienceLiveJournal Audience = "livejournal"
)

const (
	siteAudiencePrefix = "site:"
	// MaxAudienceBytes bounds an audience, so that its length fits into one byte.
	MaxAudienceBytes = 255
)

// SiteAudience returns the audience of a protected site: forward auth, the pages and the session cookie at one host.
// host is in lower case and has no port, because browsers do not separate cookies by port (RFC 6265, section 8.5).
func SiteAudience(host string) Audience { return Audience(siteAudiencePrefix + host) }

// Site returns the host of a SiteAudience, and false for any other audience.
func (a Audience) Site() (host string, isSite bool) {
	if host, isSite = strings.CutPrefix(string(a), siteAudiencePrefix); !isSite {
		return "", false
	}
	return host, true
}

// IsBrowser reports whether a is the audience of a site or of the console, whose keys are kept in cookies.
func (a Audience) IsBrowser() bool {
	_, isSite := a.Site()
	return isSite || a == AudienceConsole
}

// ValidateSiteHost returns CodeInvalid unless host is a valid argument of SiteAudience.
func ValidateSiteHost(host string) error {
	isIPv6 := strings.Count(host, ":") > 1 && strings.Trim(host, "0123456789abcdef:.") == ""
	isName := host != "" && strings.Trim(host, "abcdefghijklmnopqrstuvwxyz0123456789.-_") == ""
	if !isName && !isIPv6 || len(siteAudiencePrefix)+len(host) > MaxAudienceBytes {
		return Invalid("site", "must be a host name in lower case, without scheme and port, such as wiki.example.com")
	}
	return nil
}

// PolicyAudience returns the audience of a session that is neither a site's nor the console's. The policy of a
// compatibility protocol is for that protocol only.
func PolicyAudience(policy string) Audience {
	switch policy {
	case PresetFairCom:
		return AudienceFairCom
	case PresetNetX:
		return AudienceNetX
	case PresetLiveJournalShort, PresetLiveJournalLong:
		return AudienceLiveJournal
	}
	return AudienceAPI
}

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
	// ScopeRevoke allows to revoke any session, and to reset the login throttle.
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

// RecentLogin is how long after an authentication a browser may use SensitiveScopes. It equals the idle timeout of
// NIST SP 800-63B at AAL3.
const RecentLogin = 15 * time.Minute

// Has reports whether s includes all of needed.
func (s Scope) Has(needed Scope) bool { return s&needed == needed }

// Roles returns the roles that grant all of s, the least privileged first.
func (s Scope) Roles() []Role {
	return slices.DeleteFunc(Roles(), func(r Role) bool { return !r.scopes().Has(s) })
}

func (r Role) scopes() Scope {
	switch r {
	case RoleUser:
		return userScopes
	case RoleService:
		return userScopes | ScopeActForUsers
	case RoleReadOnly:
		return userScopes | ScopeRead
	case RoleHelpDesk:
		return userScopes | ScopeRead | ScopeRevoke
	case RoleBackup:
		return userScopes | ScopeBackup
	case RoleAdmin:
		return allScopes
	}
	return 0
}

// ScopesOfRoles returns the permissions that any of the roles grants.
func ScopesOfRoles(roles []Role) (granted Scope) {
	for _, r := range roles {
		granted |= r.scopes()
	}
	return granted
}

// Scopes returns the most that a key of this audience may do, whatever its roles. It is empty for AudienceRedis, whose
// keys only open a keyspace, and for an unknown audience.
func (a Audience) Scopes() Scope {
	switch _, isSite := a.Site(); {
	case a == AudienceAPI:
		return allScopes
	case a == AudienceConsole:
		return userScopes | ScopeRead | ScopeRevoke | ScopeAdmin
	case a == AudienceFairCom:
		return userScopes | ScopeRead // its admins list the sessions of all users
	case isSite, a == AudienceNetX, a == AudienceLiveJournal:
		return userScopes
	}
	return 0
}

// GainsRights reports whether after allows anything that before does not.
func GainsRights(before, after []Role) bool {
	return !(ScopesOfRoles(before) | userScopes).Has(ScopesOfRoles(after))
}
