package session

import (
	"unicode/utf8"

	"golang.org/x/text/secure/precis"
)

// PreparePassword returns the form in which a password is hashed and compared (RFC 8265 OpaqueString), so composed and
// decomposed letters are equal. If the password has characters that RFC 8265 disallows, it returns the input and false.
func PreparePassword(typed string) (prepared string, ok bool) {
	prepared, err := precis.OpaqueString.String(typed)
	if err != nil {
		return typed, false
	}
	return prepared, true
}

// ValidateNewPassword is ValidatePassword that also rejects the user's name. The error never contains the password.
func ValidateNewPassword(user, password string) error {
	if err := ValidatePassword(password); err != nil {
		return err
	}
	name, err := FoldUserName(user)
	if err != nil {
		return err
	}
	if same, err := FoldUserName(password); err == nil && same == name {
		return Invalid("password", "the password must differ from the user's own name: choose another password")
	}
	return nil
}

// ValidatePassword checks a new password against the rules that do not depend on the user. The error never contains the
// password.
func ValidatePassword(password string) error {
	prepared, ok := PreparePassword(password)
	switch {
	case len(password) > MaxPasswordBytes:
		return TooLarge("password", "a password has at most %d bytes", MaxPasswordBytes)
	case !utf8.ValidString(password):
		return Invalid("password", "a password must be valid UTF-8")
	case utf8.RuneCountInString(prepared) < MinPasswordRunes:
		return Invalid("password", "a password has at least %d characters", MinPasswordRunes)
	case !ok:
		return Invalid("password", "a password must not contain control characters or invisible ones, which some emoji "+
			"have: keyboards encode them differently")
	case isCommonPassword(prepared):
		return Invalid("password", "this is one of the %d most common passwords, which are guessed first: choose another one",
			commonPasswordCount)
	}
	return nil
}
