package session

import (
	"slices"
	"time"
)

// Role determines what a user's sessions may do.
type Role string

const (
	RoleUser     Role = "user"     // own sessions
	RoleService  Role = "service"  // create and check sessions for users, under the service's policies
	RoleReadOnly Role = "readonly" // read sessions, users, policies, applications and the cluster's status
	RoleHelpDesk Role = "helpdesk" // as RoleReadOnly; also revoke sessions and reset the login throttle
	RoleBackup   Role = "backup"   // download backups
	RoleAdmin    Role = "admin"    // everything
)

// Method is a way in which a session's user authenticated.
type Method string

const (
	MethodDirectory Method = "directory" // a password that a directory verified
	// MethodDelegation marks a delegated session, created from another session without authentication.
	MethodDelegation Method = "delegation"
	MethodOIDC       Method = "oidc" // a login through an OpenID Connect provider
	MethodPassword   Method = "password"
	MethodService    Method = "service" // a trusted login by a service
	// MethodSiteKey marks a key that a logged-in user has created for one site.
	MethodSiteKey Method = "site_key"
)

// User is the public part of a user's record: it never holds the password or its hash.
type User struct {
	Name     string // folded: trimmed, in NFKC and in lower case
	Roles    []Role // sorted, without repeats, never empty
	Policies []string
	Sites    []string // sorted; see UserChange
	UserInfo
	Pin         Pin // zero unless the user belongs to an identity provider
	Disabled    bool
	HasPassword bool
	MD5Login    bool      // MD5 logins are accepted; see UserChange
	Sessions    int       // live sessions, at the moment of the read
	CreatedAt   time.Time // UTC
	Version     uint64    // log index of the last change
}

// Pin ties a user's name to one subject of one identity provider, from the user's first login until an admin deletes
// the user. A pinned user logs in only through that provider.
type Pin struct {
	Issuer  string // the claim "iss"
	Subject string // the claim "sub"
}

// HasRole reports whether the user has role r.
func (u User) HasRole(r Role) bool { return slices.Contains(u.Roles, r) }

// UserInfo is what protected sites learn about a user besides the name. Groups grant no permission in Hydrastore
// itself; only a Role does.
type UserInfo struct {
	Email  string   // "" = unknown
	Groups []string // case-sensitive, sorted, without repeats; nil = none
}

// IsZero reports whether i has neither an e-mail address nor a group.
func (i UserInfo) IsZero() bool { return i.Email == "" && len(i.Groups) == 0 }

// NewUser describes a user to create. An empty Password allows only trusted logins.
type NewUser struct {
	Name     string
	Password string
	Roles    []Role
	Policies []string
	Sites    []string // see UserChange
	UserInfo
	Disabled bool
	MD5Login bool // see UserChange
}

// UserChange is a merge patch of a user; nil fields are unchanged. A new password revokes the user's sessions except
// the caller's API session, and resets the user's login throttle.
type UserChange struct {
	// Name renames the user, whose sessions stay valid. CodeExists: the name is taken. CodeConflict: an application
	// stores a session of the user.
	Name     *string
	Password *string
	// CurrentPassword is given only when callers change their own password.
	CurrentPassword *string
	Roles           *[]Role
	// Policies are those that the user may log in under, the default first. For a service they also bound the sessions
	// that it may create, check and observe; with an empty list, that is the policy "default" only.
	Policies *[]string
	// Sites are the host names for which a service may perform trusted logins (Login.Site). An empty list allows none.
	Sites    *[]string
	Disabled *bool
	// Email and Groups replace those of the account, and apply to its sessions at once.
	Email  *string
	Groups *[]string
	// MD5Login allows logins by password MD5 or challenge-response, which some protocols need. The cluster then stores the
	// sealed MD5 from the user's next login or password change. CodeConflict: the cluster has no seal key.
	MD5Login *bool
	IfMatch  *uint64 // version that must be current
	// RevokePermanent makes a new password also revoke the user's permanent sessions.
	RevokePermanent bool
}

// UserResult is one user.
type UserResult struct {
	User
	ResponseMeta
}

// UserList is one page of users in the order of their names.
type UserList struct {
	Items      []User
	NextCursor string
	ResponseMeta
}
