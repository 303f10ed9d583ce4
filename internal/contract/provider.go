package contract

import (
	"crypto/sha256"
	"net/netip"
	"time"
	"unicode/utf8"

	"github.com/hydrastore/hydrastore/session"
)

const (
	// MaxProviderTokensBytes bounds the encrypted tokens of a session from an identity provider.
	MaxProviderTokensBytes = 16 << 10
	// MaxIdentityBytes bounds each part of an Identity. OpenID Connect Core 1.0, section 2, allows a subject 255.
	MaxIdentityBytes = 255
	// MaxIdentityRealms bounds the realms associated with one identity provider.
	MaxIdentityRealms = 64
	// MaxLogoutTokens bounds how many used logout tokens are remembered, and MaxLogoutTokenLifetime for how long.
	MaxLogoutTokens        = 100_000
	MaxLogoutTokenLifetime = time.Hour
)

// FieldPin is the Field of the errors that reject a provider's user because of a session.Pin. Only an admin can resolve
// them.
const FieldPin = "pin"

// ErrNameOfOtherUser rejects the first login of a subject whose name is in use.
func ErrNameOfOtherUser() *session.Error {
	return &session.Error{Code: session.CodeForbidden, Field: FieldPin,
		Message: "another user already has this name; an admin can rename or delete that user"}
}

// ErrSubjectHasOtherName rejects the login of a subject that is pinned to another name.
func ErrSubjectHasOtherName() *session.Error {
	return &session.Error{Code: session.CodeForbidden, Field: FieldPin,
		Message: "this account had another name at its first login; an admin can rename the user"}
}

// ProviderSession is a session that its identity provider must confirm from time to time.
type ProviderSession struct {
	ID     session.ID
	User   string
	DueAt  time.Time // of the next revalidation, which it identifies
	Tokens []byte    // see session.ProviderLogin
	// Unconfirmed means that the last revalidation had no result, or that none is possible.
	Unconfirmed bool
}

// Refusal is why a revalidation ends a session. The zero value means that it does not.
type Refusal uint8

const (
	RefusedByProvider Refusal = iota + 1
	RefusedNotAllowed         // the configuration does not admit the user's current claims
	RefusedRenamed            // the claims have another user name
)

// Revalidation is a change to a ProviderSession, whose Tokens and Unconfirmed replace the stored ones.
type Revalidation struct {
	ProviderSession
	SharesTokens bool    // see session.ProviderLogin. The change applies to all sessions that share them
	Refusal      Refusal // revokes the session; the following fields are then ignored
	// Grant replaces the session's groups, e-mail address and expiry. The session loses the roles that are not in it, and
	// gains none. nil = the session keeps all of them.
	Grant        *session.ProviderGrant
	RevalidateIn time.Duration // until the session is due again
	Failed       bool          // this node has got no outcome, and another node might
}

// RejectionReason is why a user whom an identity provider has authenticated gets no session.
type RejectionReason uint8

const (
	RejectedNotAllowed    RejectionReason = iota + 1 // by the allowed groups, domains and users
	RejectedInvalidClaims                            // no valid user name, or too many groups
	RejectedGroupOverage                             // the provider left out the groups
	RejectedNoAuthTime                               // the provider did not report a recent authentication
	RejectedNoConsoleRole
)

// RejectedLogin is a login through an identity provider that was rejected before any write.
type RejectedLogin struct {
	User    string // "" = the claims have no valid name
	Subject string // the claim sub, of at most MaxIdentityBytes
	Address netip.Addr
	Reason  RejectionReason
}

// validateProviderLogin validates a login with a Provider.
func validateProviderLogin(l session.Login) error {
	switch {
	case l.Identity == nil:
		return session.Invalid("user", "a login through an identity provider needs an identity")
	case l.Trusted || l.Anonymous || l.Permanent:
		return session.Invalid("user", "a login through an identity provider cannot be trusted, anonymous or permanent")
	case len(l.Provider.Tokens) > MaxProviderTokensBytes:
		return session.TooLarge("tokens", "the provider's tokens have more than %d bytes", MaxProviderTokensBytes)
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
