package contract

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/hydrastore/hydrastore/session"
)

// SessionChange changes per-session settings. Only protocol handlers use it; users cannot request it directly.
type SessionChange struct {
	IdleTimeout *time.Duration         // 0 = none; nil = unchanged
	Reserved    session.AttributePatch // nil = unchanged
}

// SessionNumberSet validates the selection and returns Numbers as a set.
func SessionNumberSet(w session.UserSessionFilter) (map[uint64]bool, error) {
	switch {
	case w.Permanent || w.ExceptCurrent:
		return nil, session.Invalid("numbers", "cannot be combined with other selections")
	case len(w.Numbers) > session.MaxSessionNumbers:
		return nil, session.TooLarge("numbers", "at most %d sessions can be named at once", session.MaxSessionNumbers)
	}
	named := make(map[uint64]bool, len(w.Numbers))
	for _, number := range w.Numbers {
		named[number] = true
	}
	return named, nil
}

// Sessions creates, checks and revokes sessions.
type Sessions interface {
	// Login creates a session. Errors: CodeUnauthenticated for any wrong credentials, CodeForbidden, CodeInvalid,
	// CodeTooLarge, CodeConflict (the user changed concurrently; retry), CodeIdempotencyMismatch, CodeThrottled (too many
	// wrong passwords), CodeSessionLimit.
	Login(ctx context.Context, c Call, l session.Login) (session.IssuedSession, error)
	// Check returns the target session (the caller's, or Subject). It counts as a use unless the read is local.
	Check(context.Context, Call) (session.CheckResult, error)
	// Peek is like Check, but does not count as a use.
	Peek(context.Context, Call) (session.CheckResult, error)
	// Touch keeps the target session alive without counting as activity: a tickle.
	Touch(ctx context.Context, c Call) (session.CheckResult, error)
	// Rotate issues a new key for the target session. The old key stays valid for the policy's RotateGrace and yields the
	// same successor for every caller. If the rotation grants the session a role, the old key expires at once. Using it
	// after it has expired revokes the session. Errors: CodeConflict (too many rotations within the grace period),
	// CodeForbidden (the session is bound to a device, or must be soon).
	Rotate(ctx context.Context, c Call) (session.IssuedSession, error)
	// Reauthenticate is a Rotate that sets AuthTime and has no grace period. CodeConflict: the key already has a
	// successor, or the user changed concurrently.
	Reauthenticate(ctx context.Context, c Call, p session.ReauthCredentials) (session.IssuedSession, error)
	// Delegate creates a delegated session for a program that acts for the target session's user. It ends with the target
	// session, its parent, has no role that the parent lacks, and cannot delegate. It has separate attributes, and limits
	// do not count it. Errors: CodeForbidden, CodeSessionLimit (the parent has MaxDelegatedSessions).
	Delegate(ctx context.Context, c Call, d session.DelegationRequest) (session.IssuedSession, error)
	// RevokeIdentity revokes the sessions of a user whom an identity provider has logged out. It is for services and
	// admins. CodeExists: the token was already used, and nothing is revoked.
	RevokeIdentity(ctx context.Context, c Call, e ProviderLogout) (session.RevokeResult, error)
	// PatchAttributes changes attributes and counts as a use. ifMatch nil = unconditionally.
	PatchAttributes(ctx context.Context, c Call, p session.AttributePatch, ifMatch *uint64) (session.CheckResult, error)
	// SealAttributes is PatchAttributes for values that are stored encrypted. Only the session's bearer and services can
	// read them. The last patch that names an attribute decides whether it is sealed. CodeConflict: the cluster has no
	// seal key.
	SealAttributes(ctx context.Context, c Call, p session.AttributePatch, ifMatch *uint64) (session.CheckResult, error)
	// Logout revokes the target session. It is idempotent: an invalid key is not an error. A key of another audience
	// counts as invalid, and is not revoked.
	Logout(ctx context.Context, c Call) (session.ResponseMeta, error)
	// ListSessions lists active sessions. A caller without ScopeRead must filter by their own user.
	ListSessions(ctx context.Context, c Call, f session.Filter, p session.PageRequest) (session.SessionList, error)
	// RevokeSessions revokes exactly the sessions that ListSessions would have returned at one point in time, and returns
	// when all are revoked. If f names only a user, it acts as RevokeUserSessions.
	RevokeSessions(ctx context.Context, c Call, f session.Filter) (session.RevokeResult, error)
	// GetSession and RevokeSession are for the session's user and callers with ScopeRead or ScopeRevoke, respectively.
	// For others the session does not exist.
	GetSession(ctx context.Context, c Call, id session.ID) (session.CheckResult, error)
	RevokeSession(ctx context.Context, c Call, id session.ID) (session.ResponseMeta, error)
	// RevokeUserSessions revokes a user's sessions in one log entry: all of them, the permanent ones, or the listed ones.
	RevokeUserSessions(
		ctx context.Context, c Call, user string, which session.UserSessionFilter,
	) (session.RevokeResult, error)
}

// NewID generates an id from random.
func NewID(random io.Reader) (session.ID, error) {
	var id session.ID
	if _, err := io.ReadFull(random, id[:]); err != nil {
		return session.ID{}, fmt.Errorf("generate session id: %w", err)
	}
	return id, nil
}
