package contract

import (
	"context"
	"time"
	"unicode/utf8"

	"github.com/hydrastore/hydrastore/internal/username"
	"github.com/hydrastore/hydrastore/session"
)

// Credentials authenticate a single call instead of a key.
type Credentials struct {
	User     string
	Password string                  // ignored with a Digest
	Digest   *session.PasswordDigest // may be nil
}

// Challenge is the result of IssueChallenge. Any client may use it, once.
type Challenge struct {
	Text      string
	IssuedAt  time.Time // of the replicated clock, in whole seconds
	ExpiresAt time.Time // the first time at which it is invalid
	session.ResponseMeta
}

// IdentifyResult is the result of Identify.
type IdentifyResult struct {
	User  string
	Roles []session.Role
	session.ResponseMeta
}

// Normalize validates c and returns it in canonical form.
func (c Credentials) Normalize() (Credentials, error) {
	var err error
	if c.User, err = username.Fold(c.User); err != nil {
		return c, err
	}
	return c, validateSecretSizes(c.Password, c.Digest)
}

// validateSecretSizes bounds the size of a password and a digest.
func validateSecretSizes(password string, d *session.PasswordDigest) error {
	if len(password) > session.MaxPasswordBytes {
		return session.TooLarge("password", "a password has at most %d bytes", session.MaxPasswordBytes)
	}
	if d == nil {
		return nil
	}
	for _, text := range []string{d.MD5, d.Challenge, d.Response} {
		if len(text) > session.MaxPasswordBytes || !utf8.ValidString(text) {
			return ErrWrongCredentials() // cannot be a valid digest
		}
	}
	return nil
}

// FieldChallenge is the Error.Field for an authentic but expired challenge.
const FieldChallenge = "challenge"

// ErrChallengeExpired rejects an expired challenge; the client should request a new one. Any other invalid challenge is
// reported as a wrong password.
func ErrChallengeExpired() *session.Error {
	return &session.Error{
		Code:    session.CodeUnauthenticated,
		Field:   FieldChallenge,
		Message: "the challenge is too old; request a new one",
	}
}

// ErrNoMD5Login rejects MD5 logins when the cluster has no seal key.
func ErrNoMD5Login() *session.Error {
	return &session.Error{Code: session.CodeConflict, Field: "md5_login",
		Message: "logins by MD5 and by challenge need the same encryption.passphrase on all nodes: without it the " +
			"cluster stores no MD5 of a password"}
}

// ChallengeAuth authenticates callers by other means than a key or a password.
type ChallengeAuth interface {
	// IssueChallenge returns a challenge for a Digest. It needs no authentication. CodeConflict: see ErrNoMD5Login.
	IssueChallenge(ctx context.Context, c Call) (Challenge, error)
	// Identify authenticates the caller by the call's Credentials or key. It creates no session.
	Identify(ctx context.Context, c Call) (IdentifyResult, error)
}
