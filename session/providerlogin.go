package session

import (
	"strings"
	"time"
)

// MaxRefreshTokenBytes bounds an encrypted refresh token.
const MaxRefreshTokenBytes = 8 << 10

// IsProviderUser reports whether name is valid for a user of an identity provider: the provider's name, RealmSeparator
// and the user's name there, such as "corp/ann". No account that can log in has such a name.
func IsProviderUser(name string) bool {
	provider, id, _ := strings.Cut(name, RealmSeparator)
	return provider != "" && id != "" && isTrimmedLine(id) && len(name) <= MaxUserNameBytes && !IsAnonymousOwner(name)
}

// ProviderGrant is what the claims of an identity provider give a session. All fields are in canonical form.
type ProviderGrant struct {
	UserInfo
	Roles    []Role
	ValidFor time.Duration // the session ends unless the provider confirms it within this time
}

// ProviderLogin is an authentication by an identity provider, which the caller has verified.
type ProviderLogin struct {
	ProviderGrant
	AuthAge      time.Duration // since the user authenticated at the provider
	RefreshToken []byte        // encrypted by the caller; empty = none
	RevalidateIn time.Duration // until the session is first due
}

// DueSession is a session that its identity provider must confirm.
type DueSession struct {
	ID           ID
	User         string
	DueAt        time.Time // identifies this revalidation
	RefreshToken []byte    // see ProviderLogin
}

// Revalidation is the outcome for a DueSession, whose RefreshToken replaces the stored one.
type Revalidation struct {
	DueSession
	Revoke bool // the user may no longer have the session; the other fields are ignored
	// Grant replaces the session's groups, e-mail address and expiry. The session loses the roles that are not in it, and
	// gains none. nil = the provider did not respond, and the session keeps all of them.
	Grant        *ProviderGrant
	RevalidateIn time.Duration // until the session is due again
}

// validateProviderLogin validates a login with a Provider.
func (l Login) validateProviderLogin() error {
	switch {
	case !IsProviderUser(l.User) || l.Identity == nil || l.Trusted || l.Anonymous || l.Permanent:
		return Invalid("user", "a login through an identity provider needs one of its users and a non-permanent session")
	case len(l.Provider.RefreshToken) > MaxRefreshTokenBytes:
		return TooLarge("refresh_token", "the provider's refresh token has more than %d bytes", MaxRefreshTokenBytes)
	}
	return nil
}
