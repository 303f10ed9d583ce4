package session

import (
	"crypto/sha256"
	"time"
	"unicode"
	"unicode/utf8"
)

const (
	MaxLabelBytes = 64 // of a session's label
	// MaxDelegatedSessions bounds the delegated sessions of one parent session.
	MaxDelegatedSessions = 64
	// MaxIdentityBytes bounds each part of an Identity. OpenID Connect Core 1.0, section 2, allows a subject 255.
	MaxIdentityBytes = 255
	// MaxIdentityRealms bounds the realms associated with one identity provider.
	MaxIdentityRealms = 64
	// MaxLogoutTokens bounds how many used logout tokens are remembered, and MaxLogoutTokenLifetime for how long.
	MaxLogoutTokens        = 100_000
	MaxLogoutTokenLifetime = time.Hour
)

// ValidateLabel validates a session's label: one line of printable text, or empty.
func ValidateLabel(label string) error {
	switch {
	case len(label) > MaxLabelBytes:
		return TooLarge("label", "a label has at most %d bytes", MaxLabelBytes)
	case !isTrimmedLine(label):
		return Invalid("label", "a label is one line of text, without spaces around it")
	}
	return nil
}

// isNonPrinting reports whether r is a control character, a line or paragraph separator, or a bidi control.
func isNonPrinting(r rune) bool {
	return unicode.IsControl(r) || unicode.In(r, unicode.Zl, unicode.Zp, unicode.Bidi_Control)
}

// DelegationRequest requests a delegated session, for a program that acts on behalf of the parent session's user.
type DelegationRequest struct {
	Label       string         // the user's name for the program; required
	IdleTimeout *time.Duration // nil or 0 = the session ends only with its parent
	UserAgent   string         // of the program; "" = the call's
	Roles       []Role         // that the program gets, which the parent's roles must include; none = the parent's
}

// Normalize validates d and returns it in canonical form.
func (d DelegationRequest) Normalize() (DelegationRequest, error) {
	if d.Label == "" {
		return d, Invalid("label", "is required: it identifies the program in the user's session list")
	}
	if err := ValidateLabel(d.Label); err != nil {
		return d, err
	}
	if d.IdleTimeout != nil {
		if err := ValidateSessionIdleTimeout(*d.IdleTimeout); err != nil {
			return d, err
		}
	}
	d.UserAgent = TruncateUserAgent(d.UserAgent)
	var err error
	if len(d.Roles) > 0 {
		d.Roles, err = NormalizeRoles(d.Roles)
	}
	return d, err
}

// SiteCodeLifetime is how long a hand-off code is valid. A browser redeems it with its next request; RFC 6749, section
// 4.1.2, allows an authorization code ten minutes.
const SiteCodeLifetime = time.Minute

// SiteChallenge returns the value that binds a hand-off code to a browser: the SHA-256, in base64url, of the secret
// verifier in that browser's cookie at the site. This is the method S256 of RFC 7636.
func SiteChallenge(verifier string) string {
	sum := sha256.Sum256([]byte(verifier))
	return keyEncoding.EncodeToString(sum[:])
}

// SiteHandoff names the site and the browser for which a login host issues a hand-off code.
type SiteHandoff struct {
	Site      string // see SiteAudience
	Challenge string // see SiteChallenge
}

// CodeHash returns the hash under which a hand-off code is stored. Another site or browser yields another hash. No
// session key has this hash, because the hashed bytes begin with a zero byte.
func (h SiteHandoff) CodeHash(code string) (sum KeyHash) {
	hash := sha256.New()
	WriteLengthPrefixed(hash, "site code", h.Site, h.Challenge, code)
	hash.Sum(sum[:0])
	return sum
}

// ProviderIdentity identifies a user at an identity provider. Sessions store only hashes of it.
type ProviderIdentity struct {
	Issuer  string // as it appears in the provider's tokens
	Subject string // the claim "sub"
	SID     string // the claim "sid", the provider's session id; "" = none
}

// Validate validates the identity of a login, which needs an issuer and a subject.
func (i ProviderIdentity) Validate() error {
	switch {
	case i.Issuer == "" || i.Subject == "":
		return Invalid("identity", "needs an issuer and a subject, as they appear in the provider's ID token")
	}
	return i.validateParts()
}

// ValidateLogout validates the identity of a logout, which needs an issuer, and a subject or a SID.
func (i ProviderIdentity) ValidateLogout() error {
	if i.Issuer == "" || i.Subject == "" && i.SID == "" {
		return Invalid("identity", "needs an issuer, and a subject or a sid")
	}
	return i.validateParts()
}

func (i ProviderIdentity) validateParts() error {
	for _, part := range []string{i.Issuer, i.Subject, i.SID} {
		if len(part) > MaxIdentityBytes {
			return TooLarge("identity", "each part has at most %d bytes", MaxIdentityBytes)
		}
		if !utf8.ValidString(part) {
			return Invalid("identity", "each part must be valid UTF-8")
		}
	}
	return nil
}

// ProviderIdentityHash identifies a subject or a session of an identity provider. The zero value means none.
type ProviderIdentityHash [16]byte

// SubjectHash returns the stored hash of issuer and subject, or zero without a subject.
func (i ProviderIdentity) SubjectHash() ProviderIdentityHash { return i.hash("sub", i.Subject) }

// SIDHash returns the stored hash of issuer and SID, or zero without a SID.
func (i ProviderIdentity) SIDHash() ProviderIdentityHash { return i.hash("sid", i.SID) }

func (i ProviderIdentity) hash(claim, value string) (out ProviderIdentityHash) {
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
	ProviderIdentity
	// Realms are the realms (Application.Realm) that hold the provider's users, at most MaxIdentityRealms. All application
	// sessions of the subject in them are revoked, because they have no SID.
	Realms []string
	// Token is the hash of the logout token's id, which is accepted once; zero = no token. It expires at TokenExpiry, at
	// most MaxLogoutTokenLifetime from now.
	Token       ProviderIdentityHash
	TokenExpiry time.Time
}
