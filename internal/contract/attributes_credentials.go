package contract

import (
	"slices"

	"github.com/hydrastore/hydrastore/session"
)

// CredentialsAttribute is the session attribute in which QueryCommander (docs/protocols/querycommander.md) stores its
// user's database credentials.
const CredentialsAttribute = "credentials"

// MustSealCredentialsAttribute reports whether a session always encrypts its CredentialsAttribute. That is so under the
// policy PresetTokenizer after a login with a locally stored password, which the attribute might contain. Directory and
// trusted logins have no such password.
func MustSealCredentialsAttribute(policy string, methods []session.Method) bool {
	return policy == PresetTokenizer && slices.Contains(methods, session.MethodPassword)
}

// CheckCredentialsAttributeSize validates the size of a CredentialsAttribute that is to be sealed.
func CheckCredentialsAttributeSize(value []byte, l AttributeLimits) error {
	if len(value) > l.MaxSealedBytes() {
		return session.TooLarge(
			"attributes",
			"%q is kept sealed under the policy %q, and a sealed value has at most %d bytes, this has %d",
			CredentialsAttribute, PresetTokenizer, l.MaxSealedBytes(), len(value),
		)
	}
	return nil
}
