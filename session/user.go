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
)

// RoleNames lists the known roles for help texts and errors.
const RoleNames = "user, service, readonly, helpdesk, backup or admin"

// Roles lists the known roles. Each precedes those that include it.
func Roles() []Role {
	return []Role{RoleUser, RoleService, RoleReadOnly, RoleHelpDesk, RoleBackup, RoleAdmin}
}

// User is the public part of a user's record: it never holds the password or its hash.
type User struct {
	Name     string // folded: see FoldUserName
	Roles    []Role // sorted, without repeats, never empty
	Policies []string
	UserInfo
	Disabled    bool
	HasPassword bool
	MD5Login    bool      // MD5 logins are accepted; see UserChange
	Sessions    int       // live sessions, at the moment of the read
	CreatedAt   time.Time // UTC
	Version     uint64    // log index of the last change
}

// HasRole reports whether the user has role r.
func (u User) HasRole(r Role) bool { return slices.Contains(u.Roles, r) }

// NormalizeRoles validates, sorts and dedupes roles; none means RoleUser.
func NormalizeRoles(roles []Role) ([]Role, error) {
	if len(roles) == 0 {
		return []Role{RoleUser}, nil
	}
	for _, r := range roles {
		if !slices.Contains(Roles(), r) {
			return nil, Invalid("roles", "%q is not a role: use %s", truncateForError(string(r)), RoleNames)
		}
	}
	sorted := slices.Clone(roles)
	slices.Sort(sorted)
	return slices.Compact(sorted), nil
}

// ValidatePassphrase validates a passphrase from which seal keys are derived. The error never contains it.
func ValidatePassphrase(password string) error {
	switch {
	case password == "" || password == "default_password":
		return Invalid(
			"encryption.passphrase",
			"must not be empty or the example value: generate one, for example with: head -c 24 /dev/urandom | base64",
		)
	case len(password) < MinPassphraseBytes:
		return Invalid("encryption.passphrase", "has at least %d bytes, this has %d", MinPassphraseBytes, len(password))
	case len(password) > MaxPasswordBytes:
		return TooLarge("encryption.passphrase", "has at most %d bytes", MaxPasswordBytes)
	}
	return nil
}

// truncateForError shortens untrusted input for an error message.
func truncateForError(s string) string {
	const maxSize = 40
	if len(s) <= maxSize {
		return s
	}
	return s[:maxSize] + "…"
}
