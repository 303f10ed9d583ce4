package session

import (
	"slices"
	"time"
)

// Role says what a user's sessions may do.
type Role string

const (
	RoleUser    Role = "user"    // own sessions
	RoleService Role = "service" // create and check sessions for users
	RoleAdmin   Role = "admin"   // everything
)

// Method is a way in which a session's user proved who it is.
type Method string

const (
	MethodDirectory Method = "directory" // a password that a directory verified
	// MethodDelegation: it has not. The session is a program's, and another session's user has made it.
	MethodDelegation Method = "delegation"
	MethodPassword   Method = "password"
	MethodService    Method = "service" // a service vouched for the user
)

// Roles lists the known roles.
func Roles() []Role { return []Role{RoleUser, RoleService, RoleAdmin} }

// User is the public part of a user's record: it never holds the password or its hash.
type User struct {
	Name        string // folded: see FoldUserName
	Roles       []Role // sorted, without repeats, never empty
	Policies    []string
	Disabled    bool
	HasPassword bool
	MD5Login    bool      // log-ins by the MD5 of its password are taken: see UserChange
	Sessions    int       // live sessions, at the moment of the read
	CreatedAt   time.Time // UTC
	Version     uint64    // log index of the last change
}

// Has tells whether the user has role r.
func (u User) Has(r Role) bool { return slices.Contains(u.Roles, r) }

// NormalRoles validates, sorts and dedupes roles; none means RoleUser.
func NormalRoles(roles []Role) ([]Role, error) {
	if len(roles) == 0 {
		return []Role{RoleUser}, nil
	}
	for _, r := range roles {
		if !slices.Contains(Roles(), r) {
			return nil, Invalid("roles", "%q is no role: use user, service or admin", cut(string(r)))
		}
	}
	sorted := slices.Clone(roles)
	slices.Sort(sorted)
	return slices.Compact(sorted), nil
}

// ValidateSafePassword tells what is wrong with a password from which seal keys are derived. The password itself is
// never part of the error.
func ValidateSafePassword(password string) error {
	switch {
	case password == "" || password == "default_password":
		return Invalid(
			"encryption.passphrase",
			"the empty one and the one of the example are refused: draw one, for example with: head -c 24 /dev/urandom | base64",
		)
	case len(password) < MinSafePasswordBytes:
		return Invalid("encryption.passphrase", "has at least %d bytes, this has %d", MinSafePasswordBytes, len(password))
	case len(password) > MaxPasswordBytes:
		return TooLarge("encryption.passphrase", "has at most %d bytes", MaxPasswordBytes)
	}
	return nil
}

// cut shortens foreign text for an error message.
func cut(s string) string {
	const most = 40
	if len(s) <= most {
		return s
	}
	return s[:most] + "…"
}
