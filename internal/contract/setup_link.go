package contract

import (
	"crypto/sha256"
	"time"

	"github.com/hydrastore/hydrastore/session"
)

const (
	// SetupLinkLifetime is the maximum of NIST SP 800-63A for an enrollment code that is sent by e-mail.
	SetupLinkLifetime = 24 * time.Hour
	// MaxSetupLinks bounds the users who have an unused setup link.
	MaxSetupLinks = 100_000

	// FieldSetupLink is the Error.Field of ErrSetupLinkInvalid.
	FieldSetupLink = "setup_link"
)

// SetupToken is the content of a setup link.
type SetupToken struct{ User, Token string }

// HashSetupToken returns the form in which the token of a setup link is stored.
func HashSetupToken(token string) []byte {
	hash := sha256.Sum256([]byte(token))
	return hash[:]
}

// ErrSetupLinkInvalid rejects a setup link that is unknown, used, replaced or expired.
func ErrSetupLinkInvalid() *session.Error {
	return &session.Error{Code: session.CodeForbidden, Field: FieldSetupLink,
		Message: "has expired or was already used: ask an admin for a new one"}
}
