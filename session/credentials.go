package session

import (
	"time"
	"unicode/utf8"
)

// PasswordDigest proves knowledge of a password without sending it, by its MD5 or by challenge-response. It is accepted
// only for users for whom an admin enabled it (User.MD5Login), because MD5 does not protect a password.
type PasswordDigest struct {
	MD5 string // 32 hex digits, either case; excludes Challenge and Response
	// Challenge is a result of IssueChallenge. Response is the MD5 of the challenge followed by the password's MD5, both
	// as 32 lower-case hex digits.
	Challenge, Response string
}

// Credentials authenticate a single call instead of a key.
type Credentials struct {
	User     string
	Password string          // ignored with a Digest
	Digest   *PasswordDigest // may be nil
}

// Challenge is the result of IssueChallenge. Any client may use it, once.
type Challenge struct {
	Text      string
	IssuedAt  time.Time // of the replicated clock, in whole seconds
	ExpiresAt time.Time // the first time at which it is invalid
	ResponseMeta
}

// IdentifyResult is the result of Identify.
type IdentifyResult struct {
	User  string
	Roles []Role
	ResponseMeta
}

// Normalize validates c and returns it in canonical form.
func (c Credentials) Normalize() (Credentials, error) {
	var err error
	if c.User, err = FoldUserName(c.User); err != nil {
		return c, err
	}
	return c, validatePasswordAndDigestSizes(c.Password, c.Digest)
}

// validatePasswordAndDigestSizes bounds the size of a password and a digest.
func validatePasswordAndDigestSizes(password string, d *PasswordDigest) error {
	if len(password) > MaxPasswordBytes {
		return TooLarge("password", "a password has at most %d bytes", MaxPasswordBytes)
	}
	if d == nil {
		return nil
	}
	for _, text := range []string{d.MD5, d.Challenge, d.Response} {
		if len(text) > MaxPasswordBytes || !utf8.ValidString(text) {
			return ErrWrongCredentials() // cannot be a valid digest
		}
	}
	return nil
}

// FieldChallenge is the Error.Field for an authentic but expired challenge.
const FieldChallenge = "challenge"

// ErrChallengeExpired rejects an expired challenge; the client should request a new one. Any other invalid challenge is
// reported as a wrong password.
func ErrChallengeExpired() *Error {
	return &Error{
		Code:    CodeUnauthenticated,
		Field:   FieldChallenge,
		Message: "the challenge is too old; request a new one",
	}
}

// ErrNoMD5Login rejects MD5 logins when the cluster has no seal key.
func ErrNoMD5Login() *Error {
	return &Error{Code: CodeConflict, Field: "md5_login",
		Message: "logins by MD5 and by challenge need the same encryption.passphrase on all nodes: without it the " +
			"cluster stores no MD5 of a password"}
}
