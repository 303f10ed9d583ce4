// Package passwordpolicy holds the rules for new passwords, and the form in which passwords are hashed.
package passwordpolicy

import (
	"unicode/utf8"

	"golang.org/x/text/secure/precis"
	"golang.org/x/text/unicode/norm"

	"github.com/hydrastore/hydrastore/internal/username"
	"github.com/hydrastore/hydrastore/session"
)

// Prepare returns the form in which a password is hashed and compared (RFC 8265 OpaqueString), so composed and
// decomposed letters are equal. If the password has characters that RFC 8265 disallows, it returns the input and false.
func Prepare(typed string) (prepared string, ok bool) {
	prepared, err := precis.OpaqueString.String(typed)
	if err != nil {
		return typed, false
	}
	return prepared, true
}

// Rules are the rules for new passwords. The zero value has the built-in ones.
type Rules struct {
	MinLength int      // in characters; never less than session.MinPasswordRunes
	Denied    DenyList // in addition to the common passwords and context words
}

// ValidateForUser is Validate that also rejects variants of the user's name. The error never contains the password.
func (r Rules) ValidateForUser(user, password string) error {
	if err := r.Validate(password); err != nil {
		return err
	}
	name, err := username.Fold(user)
	if err != nil {
		return err
	}
	folded, _ := username.Fold(password) // "" if it is no valid name
	if word := stem(norm.NFKC.String(password)); folded == name || (word != "" && word == stem(name)) {
		return session.Invalid("password", "the password must differ from the user's own name: choose another password")
	}
	return nil
}

// Validate checks a new password against the rules that do not depend on the user. The error never contains the
// password.
func (r Rules) Validate(password string) error {
	minLength := max(r.MinLength, session.MinPasswordRunes)
	if len(password) > session.MaxPasswordBytes {
		return session.TooLarge("password", "a password has at most %d bytes", session.MaxPasswordBytes)
	}
	prepared, ok := Prepare(password)
	plain := norm.NFKC.String(prepared) // full-width letters are guessed as early as plain ones
	switch {
	case !utf8.ValidString(password):
		return session.Invalid("password", "a password must be valid UTF-8")
	case utf8.RuneCountInString(prepared) < minLength:
		return session.Invalid("password", "a password has at least %d characters", minLength)
	case !ok:
		return session.Invalid("password",
			"a password must not contain control characters or invisible ones, which some emoji "+
				"have: keyboards encode them differently")
	case isBuiltIn(plain), isPattern(plain), isPattern(prepared):
		return session.Invalid("password",
			"this is one of the most common passwords, or a variant of one, which are guessed first: choose another one")
	case r.Denied.contains(plain):
		return session.Invalid("password", "your organization does not allow this password: choose another one")
	}
	return nil
}
