package session

import "slices"

// CredentialsAttribute is the session attribute in which QueryCommander (docs/protocols/querycommander.md) stores its
// user's database credentials.
const CredentialsAttribute = "credentials"

// MustSealCredentialsAttribute reports whether a session always encrypts its CredentialsAttribute. That is so under the
// policy PresetTokenizer after a login with a locally stored password, which the attribute might contain. Directory and
// trusted logins have no such password.
func MustSealCredentialsAttribute(policy string, methods []Method) bool {
	return policy == PresetTokenizer && slices.Contains(methods, MethodPassword)
}

// CheckCredentialsAttributeSize validates the size of a CredentialsAttribute that is to be sealed.
func CheckCredentialsAttributeSize(value []byte, l AttributeLimits) error {
	if len(value) > l.MaxSealedBytes() {
		return TooLarge(
			"attributes",
			"%q is kept sealed under the policy %q, and a sealed value has at most %d bytes, this has %d",
			CredentialsAttribute, PresetTokenizer, l.MaxSealedBytes(), len(value),
		)
	}
	return nil
}

// ErrCredentialsNeedSealKey rejects a CredentialsAttribute when the cluster has no seal key.
func ErrCredentialsNeedSealKey() *Error {
	return &Error{Code: CodeConflict, Field: "attributes",
		Message: `"credentials" is kept sealed under the policy "tokenizer", and there is no seal key: ` +
			`set the same encryption.passphrase on all nodes, or store it unencrypted with encryption.seal_credentials: false`}
}

// ErrCredentialsAttributeNodeLocal rejects a CredentialsAttribute under a policy with node-local attributes.
func ErrCredentialsAttributeNodeLocal() *Error {
	return Invalid(
		"attributes",
		`"credentials" is kept sealed under the policy "tokenizer", and attributes: local cannot seal values: `+
			`set attributes: shared in the policy, or set encryption.seal_credentials: false`,
	)
}
