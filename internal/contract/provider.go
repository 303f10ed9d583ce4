package contract

import (
	"crypto/sha256"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/hydrastore/hydrastore/internal/username"
	"github.com/hydrastore/hydrastore/session"
)

const (
	// MaxRefreshTokenBytes bounds an encrypted refresh token.
	MaxRefreshTokenBytes = 8 << 10
	// MaxIdentityBytes bounds each part of an Identity. OpenID Connect Core 1.0, section 2, allows a subject 255.
	MaxIdentityBytes = 255
	// MaxIdentityRealms bounds the realms associated with one identity provider.
	MaxIdentityRealms = 64
	// MaxLogoutTokens bounds how many used logout tokens are remembered, and MaxLogoutTokenLifetime for how long.
	MaxLogoutTokens        = 100_000
	MaxLogoutTokenLifetime = time.Hour
)

// IsProviderUser reports whether name is valid for a user of an identity provider: the provider's name, RealmSeparator
// and the user's name there, such as "corp/ann". No account that can log in has such a name.
func IsProviderUser(name string) bool {
	provider, id, _ := strings.Cut(name, username.RealmSeparator)
	if provider == "" || id == "" || len(name) > session.MaxUserNameBytes {
		return false
	}
	return isTrimmedLine(id) && !username.IsAnonymousOwner(name)
}

// DueSession is a session that its identity provider must confirm.
type DueSession struct {
	ID           session.ID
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
	Grant        *session.ProviderGrant
	RevalidateIn time.Duration // until the session is due again
}

// validateProviderLogin validates a login with a Provider.
func validateProviderLogin(l session.Login) error {
	switch {
	case !IsProviderUser(l.User) || l.Identity == nil:
		return session.Invalid("user", "a login through an identity provider needs one of its users")
	case l.Trusted || l.Anonymous || l.Permanent:
		return session.Invalid("user", "a login through an identity provider cannot be trusted, anonymous or permanent")
	case len(l.Provider.RefreshToken) > MaxRefreshTokenBytes:
		return session.TooLarge("refresh_token", "the provider's refresh token has more than %d bytes", MaxRefreshTokenBytes)
	}
	return nil
}

// ValidateLoginIdentity validates the identity of a login, which needs an issuer and a subject.
func ValidateLoginIdentity(i session.ProviderIdentity) error {
	switch {
	case i.Issuer == "" || i.Subject == "":
		return session.Invalid("identity", "needs an issuer and a subject, as they appear in the provider's ID token")
	}
	return validateIdentityParts(i)
}

// ValidateLogoutIdentity validates the identity of a logout, which needs an issuer, and a subject or a SID.
func ValidateLogoutIdentity(i session.ProviderIdentity) error {
	if i.Issuer == "" || (i.Subject == "" && i.SID == "") {
		return session.Invalid("identity", "needs an issuer, and a subject or a sid")
	}
	return validateIdentityParts(i)
}

func validateIdentityParts(i session.ProviderIdentity) error {
	for _, part := range []string{i.Issuer, i.Subject, i.SID} {
		if len(part) > MaxIdentityBytes {
			return session.TooLarge("identity", "each part has at most %d bytes", MaxIdentityBytes)
		}
		if !utf8.ValidString(part) {
			return session.Invalid("identity", "each part must be valid UTF-8")
		}
	}
	return nil
}

// ProviderIdentityHash identifies a subject or a session of an identity provider. The zero value means none.
type ProviderIdentityHash [16]byte

// SubjectHash returns the stored hash of issuer and subject, or zero without a subject.
func SubjectHash(i session.ProviderIdentity) ProviderIdentityHash {
	return identityHash(i, "sub", i.Subject)
}

// SIDHash returns the stored hash of issuer and SID, or zero without a SID.
func SIDHash(i session.ProviderIdentity) ProviderIdentityHash { return identityHash(i, "sid", i.SID) }

func identityHash(i session.ProviderIdentity, claim, value string) (out ProviderIdentityHash) {
	if value == "" {
		return out
	}
	h := sha256.New()
	WriteLengthPrefixed(h, "identity", claim, i.Issuer, value)
	copy(out[:], h.Sum(nil))
	return out
}

// ProviderLogout selects the sessions to revoke after a logout at an identity provider.
type ProviderLogout struct {
	// Identity selects the sessions to revoke: with a SID, those created in that provider session; without one, all
	// sessions of the subject.
	session.ProviderIdentity
	// Realms are the realms (Application.Realm) that hold the provider's users, at most MaxIdentityRealms. All application
	// sessions of the subject in them are revoked, because they have no SID.
	Realms []string
	// Token is the hash of the logout token's id, which is accepted once; zero = no token. It expires at TokenExpiry, at
	// most MaxLogoutTokenLifetime from now.
	Token       ProviderIdentityHash
	TokenExpiry time.Time
}
