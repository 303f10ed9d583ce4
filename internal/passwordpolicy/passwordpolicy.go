// Package passwordpolicy holds the rules for new passwords, and the form in which passwords are hashed.
package passwordpolicy

import (
	"unicode/utf8"

	"golang.org/x/text/secure/precis"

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

// ValidateForUser is Validate that also rejects the user's name. The error never contains the password.
func ValidateForUser(user, password string) error {
	if err := Validate(password); err != nil {
		return err
	}
	name, err := username.Fold(user)
	if err != nil {
		return err
	}
	if same, err := username.Fold(password); err == nil && same == name {
		return session.Invalid("password", "the password must differ from the user's own name: choose another password")
	}
	return nil
}

// Validate checks a new password against the rules that do not depend on the user. The error never contains the
// password.
func Validate(password string) error {
	prepared, ok := Prepare(password)
	switch {
	case len(password) > session.MaxPasswordBytes:
		return session.TooLarge("password", "a password has at most %d bytes", session.MaxPasswordBytes)
	case !utf8.ValidString(password):
		return session.Invalid("password", "a password must be valid UTF-8")
	case utf8.RuneCountInString(prepared) < session.MinPasswordRunes:
		return session.Invalid("password", "a password has at least %d characters", session.MinPasswordRunes)
	case !ok:
		return session.Invalid("password",
			"a password must not contain control characters or invisible ones, which some emoji "+
				"have: keyboards encode them differently")
	case isCommonPassword(prepared):
		return session.Invalid("password",
			"this is one of the %d most common passwords, which are guessed first: choose another one",
			commonPasswordCount)
	}
	return nil
}
