package fsm

import (
	"errors"
	"fmt"
	"time"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/reject"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// A rejected command's result carries the error for its caller. The log and snapshots contain no rejections, so the
// messages may change between releases.

// removalRetryAfter is how long a client should wait before retrying a login, while expired or revoked sessions are
// being removed.
const removalRetryAfter = time.Second

// ResultError returns the *session.Error with which a command was rejected, or nil if it succeeded.
func ResultError(r *fsmpb.Result) error {
	f := r.GetRejection()
	if f == nil {
		return nil
	}
	e := &session.Error{
		Code: session.Code(f.Code), Field: f.Field, Message: f.Message,
		RetryAfter: time.Duration(f.RetryAfterMs) * time.Millisecond,
	}
	if f.Outdated != fsmpb.Outdated_OUTDATED_UNSPECIFIED {
		e.Err = StaleStateError(f.Outdated)
	}
	return e
}

func errorToRejection(e *session.Error) *fsmpb.Rejection {
	var o StaleStateError
	_ = errors.As(e.Err, &o) // o stays zero for other causes
	return &fsmpb.Rejection{
		Code:  string(e.Code),
		Field: e.Field, Message: e.Message, RetryAfterMs: e.RetryAfter.Milliseconds(), Outdated: fsmpb.Outdated(o),
	}
}

// StaleStateError is the cause of a rejection due to the proposing node's stale state. The node retries after it has
// applied the rejecting entry, so the client sees no error.
type StaleStateError = reject.StaleStateError

const (
	// OutdatedPolicy means that the key format or attribute location of the login's policy has changed since the node read
	// it.
	OutdatedPolicy = StaleStateError(fsmpb.Outdated_OUTDATED_POLICY)
	// OutdatedCarried means that the attributes which a login inherits from the session it replaces have changed since the
	// node read them.
	OutdatedCarried = StaleStateError(fsmpb.Outdated_OUTDATED_CARRIED)
	// OutdatedLocation: the session's attributes are now node-local.
	OutdatedLocation = StaleStateError(fsmpb.Outdated_OUTDATED_ATTRIBUTES_LOCAL)
	// OutdatedStaging means that the buffer for reassembling large commands is full, or no longer holds a command's
	// earlier chunks.
	OutdatedStaging = StaleStateError(fsmpb.Outdated_OUTDATED_STAGING)
)

func errStaleState(o StaleStateError) *session.Error {
	return &session.Error{Code: session.CodeConflict, Message: o.Error() + "; try again", Err: o}
}

// withField sets the field of e, which may be nil.
func withField(field string, e *session.Error) *session.Error {
	if e != nil {
		e.Field = field
	}
	return e
}

func isForbidden(e *session.Error) bool { return e != nil && e.Code == session.CodeForbidden }

func errMissingRole() *session.Error {
	return session.Errorf(session.CodeForbidden, "permission denied: the caller's session lacks the required role")
}

// errLimitFilledByEndedSessions rejects a login because a session limit is filled by expired or revoked sessions that
// have not been removed yet.
func errLimitFilledByEndedSessions(limit string) *session.Error {
	return &session.Error{
		Code: session.CodeOverloaded, Field: limit, RetryAfter: removalRetryAfter,
		Message: "ended sessions count towards this limit until their removal completes; nothing was done",
	}
}

// errSealKeyGone rejects a value sealed with a retired key.
func errSealKeyGone(field string) *session.Error {
	return &session.Error{
		Code:    session.CodeConflict,
		Field:   field,
		Message: "the seal key was retired meanwhile; try again",
	}
}

func errExists(resource string) *session.Error {
	return &session.Error{Code: session.CodeExists, Field: resource, Message: "this name is already in use"}
}

func errPermanentSessionIdleTimeout() *session.Error {
	return &session.Error{
		Code:    session.CodeConflict,
		Field:   "idle_timeout_s",
		Message: "a permanent session has no idle timeout",
	}
}

func errPolicyInUse() *session.Error {
	return &session.Error{
		Code: session.CodeConflict, Field: "policy",
		Message: "the policy is in use: it has sessions, is assigned to users, or is the default one",
	}
}

// errTooManyLifetimeChanges rejects a change of a policy's absolute lifetime because too many earlier lifetimes
// (maxLifetimeSteps) still apply to existing sessions.
func errTooManyLifetimeChanges() *session.Error {
	return &session.Error{
		Code: session.CodeConflict, Field: "absolute_lifetime_s",
		Message: fmt.Sprintf(
			"it was shortened %d times, and sessions from each time are still active; wait until some of them expire",
			maxLifetimeSteps,
		),
	}
}

// errMigration returns a conflict that prevents a migration or restore.

func errMigration(field, text string) *session.Error {
	return &session.Error{Code: session.CodeConflict, Field: field, Message: text}
}

// errWrongMigrationPhase rejects a migration or restore step that the cluster's current phase does not allow.
func errWrongMigrationPhase(p MigrationPhase) *session.Error {
	switch p {
	case PhaseClosed:
		return errMigration(p.String(),
			"the cluster is closed, because its own sessions are being moved. To abort the migration: hydrastore cluster open")
	case PhaseMigrated:
		return errMigration(p.String(),
			"the cluster's own sessions were moved to another one, which serves them. To move them "+
				"back: hydrastore migrate --drop-target. If that cluster is lost for good: hydrastore cluster open --force")
	case PhaseRestoring:
		return errMigration(p.String(), "a migration or restore into the cluster is in progress; it serves when that is "+
			"done. To abort and leave this cluster empty: hydrastore cluster open --force")
	}
	return errMigration(p.String(), "no migration or restore into the cluster is in progress")
}

func errMigrationSuperseded() *session.Error {
	return errMigration("history", "another migration or restore has begun since")
}

func errOtherImportInProgress() *session.Error {
	return errMigration("origin", "another migration or restore into the cluster is in progress: repeat that one, or abort it with `hydrastore cluster open --force`")
}

func errAlreadyRestored() *session.Error {
	return &session.Error{
		Code: session.CodeExists, Field: "origin",
		Message: "this was restored here before, and the cluster has served it since",
	}
}

func errImportTargetNotEmpty(what string) *session.Error {
	return errMigration(what, "the cluster holds other "+what+" than it should. A migration needs an empty cluster, "+
		"or --drop-target, which deletes what it holds")
}

func errClusterReopenedSinceClose() *session.Error {
	return errMigration("closing", "the cluster has since been reopened, or closed by another migration")
}

// errImportedRecordConflict rejects an imported record that already exists with different content.
func errImportedRecordConflict(field string) *session.Error {
	return errMigration(
		field,
		"the cluster already has a different version of a record: the source changed while it was read",
	)
}

// migrationRetryAfter is the retry delay suggested to clients while a migration or restore keeps the cluster from
// serving. It is longer than the delay suggested during an election.
const migrationRetryAfter = 10 * time.Second

// UnavailableError returns the error for requests to a cluster that is not serving because of a migration or restore.
// It may be all that an operator sees, so it states why, since when, and what to do.
func (m MigrationStatus) UnavailableError() *session.Error {
	since := time.UnixMilli(m.AtMS).UTC().Format(time.RFC3339)
	text := "this cluster has been closed since " + since + ": "
	switch {
	case m.Phase == PhaseClosed:
		text += "its sessions are being moved to another cluster. Nothing was changed. Operators: if the migration has stalled, repeat `hydrastore migrate`, or abort it with `hydrastore cluster open`"
	case m.Phase == PhaseMigrated:
		text += "its sessions were moved to cluster " + m.Target + ". Nothing was changed. " +
			"Operators: let applications use that cluster. If it never served, repeat `hydrastore migrate`"
	case IsRestore(m):
		text = "a backup has been restored into this cluster since " + since + ", and it does not serve until that is " +
			"done. Operators: if the restore has stalled, repeat `hydrastore restore`, which restarts it"
	default:
		text += "another cluster's sessions are being moved into it. Nothing was changed. Operators: if the migration has stalled, repeat `hydrastore migrate`, which restarts it"
	}
	return &session.Error{Code: session.CodeUnavailable, RetryAfter: migrationRetryAfter, Message: text}
}

// errServiceSiteForbidden rejects a service's trusted login for a site that its account does not list.
func errServiceSiteForbidden() *session.Error {
	return &session.Error{Code: session.CodeForbidden, Field: "site",
		Message: "this service may not log users in at this site: add the host to the service's sites"}
}

// errTrustedLoginNeedsSecondFactor rejects a trusted login of a user whom a policy requires to use a second factor.
func errTrustedLoginNeedsSecondFactor(policy string) *session.Error {
	return &session.Error{Code: session.CodeForbidden, Field: "policy",
		Message: "the policy " + policy + " requires a second factor of this user: send the password and a code or, " +
			"if the service verifies a second factor itself, set exempt_trusted_logins in that policy"}
}

// errDelegatedRoleNotHeld rejects the delegation of a role that the parent session lacks.
func errDelegatedRoleNotHeld() *session.Error {
	return &session.Error{Code: session.CodeForbidden, Field: "roles",
		Message: "a session can delegate only roles that it has"}
}

// errTrustedLoginOfPrivilegedUser rejects a service's trusted login for a user with a role other than user.
func errTrustedLoginOfPrivilegedUser() *session.Error {
	return &session.Error{
		Code:  session.CodeForbidden,
		Field: "user",
		Message: "a service cannot perform a trusted login for users with administrative or service roles: they need their " +
			"password",
	}
}

// errNameTaken rejects renaming a user to a name that is in use.
func errNameTaken() *session.Error {
	return &session.Error{Code: session.CodeExists, Field: "user",
		Message: "another user has this name, or has a session under it"}
}

// errNamePendingRemoval rejects renaming a user while the sessions of a deleted user of that name are being removed.
func errNamePendingRemoval() *session.Error {
	return &session.Error{Code: session.CodeOverloaded, Field: "user", RetryAfter: time.Second,
		Message: "a user of this name was just deleted, and its sessions are still being removed; try again in a moment"}
}

// errLastAdmin rejects a change that would leave no enabled admin.
func errLastAdmin() *session.Error {
	return &session.Error{Code: session.CodeConflict, Field: "user",
		Message: "this is the last enabled admin; create another one first"}
}

// errPermanentSessionForbidden rejects a permanent session that the policy does not allow.
func errPermanentSessionForbidden() *session.Error {
	return &session.Error{
		Code:    session.CodeForbidden,
		Field:   "permanent",
		Message: "the policy does not allow permanent sessions; an admin can change that with allow_permanent",
	}
}

// errIdleTimeoutForbidden rejects an idle timeout longer than the policy's.
func errIdleTimeoutForbidden() *session.Error {
	return &session.Error{
		Code:  session.CodeForbidden,
		Field: "idle_timeout_s",
		Message: "only services and admins may request a longer idle timeout than the policy's; an admin can change that " +
			"with allow_longer_idle",
	}
}

// errAddressRequired rejects a login without a client address under a policy that binds sessions to it.
func errAddressRequired() *session.Error {
	return session.Invalid("client_ip", "is required: the policy binds sessions to the address of their client")
}

// errLoginRetryFromOtherAddress rejects a retried login whose session is bound to another address.
func errLoginRetryFromOtherAddress() *session.Error {
	return &session.Error{
		Code:    session.CodeIdempotencyMismatch,
		Field:   "Idempotency-Key",
		Message: "the session created with this Idempotency-Key is bound to another address; log in with a new one",
	}
}

// errOutOfMemory rejects a write beyond the cluster's memory budget.
func errOutOfMemory() *session.Error {
	return session.Errorf(session.CodeOutOfMemory,
		"the cluster's memory budget is exhausted; an admin can revoke sessions, "+
			"or give the smallest node more memory (limits.memory)")
}

// errSessionLimit rejects a login that exceeds the limit named by field, and suggests a remedy.
func errSessionLimit(field string) *session.Error {
	const again = "; revoke one of them, or wait until one expires"
	text := "the cluster has as many sessions as it allows; an admin can raise the limit with hydrastore limits set"
	switch field {
	case "max_sessions_per_user":
		text = "the user has as many sessions as its policy allows" + again
	case "max_sessions_per_address":
		text = "this address has as many sessions as the policy allows" + again
	case "max_sessions":
		text = "this policy has as many sessions as it allows" + again
	}
	return &session.Error{Code: session.CodeSessionLimit, Field: field, Message: text}
}

// errApplicationInUse rejects deleting an application that has sessions.
func errApplicationInUse() *session.Error {
	return &session.Error{Code: session.CodeConflict, Field: "sessions",
		Message: "the application has sessions; revoke them first"}
}

// errAppAccountProtected rejects deleting or renaming an application's service account directly.
func errAppAccountProtected() *session.Error {
	return &session.Error{
		Code:  session.CodeConflict,
		Field: "user",
		Message: "this is the account of an application and cannot be renamed or deleted; " +
			"to delete both: hydrastore app delete",
	}
}

// errNestedDelegation rejects a delegation from a delegated session.
func errNestedDelegation() *session.Error {
	return session.Errorf(session.CodeForbidden,
		"a delegated session cannot create delegated sessions; use the user's own session")
}

// errCannotReauthenticateProviderSession rejects a password for a session from an identity provider.
func errCannotReauthenticateProviderSession() *session.Error {
	return session.Errorf(session.CodeForbidden, "this session comes from an identity provider: log in there again")
}

// errCannotReauthenticateDelegatedSession rejects reauthenticating a delegated session.
func errCannotReauthenticateDelegatedSession() *session.Error {
	return session.Errorf(session.CodeForbidden,
		"a delegated session cannot be reauthenticated; use the user's own session")
}

// errTooManyDelegatedSessions rejects a delegation beyond MaxDelegatedSessions.
func errTooManyDelegatedSessions() *session.Error {
	return &session.Error{Code: session.CodeSessionLimit, Field: "label", Message: fmt.Sprintf(
		"a session has at most %d delegated sessions; revoke one of them first", contract.MaxDelegatedSessions)}
}

// errProviderIdentityForbidden rejects a regular user that specifies an Identity.
func errProviderIdentityForbidden() *session.Error {
	return &session.Error{Code: session.CodeForbidden, Field: "identity",
		Message: "only services and admins may specify a user's identity at an identity provider"}
}

// errDeviceProofRequired rejects rotating a bound session's key without its device's proof.
func errDeviceProofRequired() *session.Error {
	return &session.Error{Code: session.CodeForbidden, Field: "device",
		Message: "the session is bound to a device; only that device can request another key"}
}

// errDeviceNotBindable rejects binding a session that cannot be bound.
func errDeviceNotBindable() *session.Error {
	return &session.Error{Code: session.CodeConflict, Field: "device",
		Message: "the session is bound to a device already, is permanent, or its policy has device_bound: off"}
}

// invalidValue rejects field with the reason of a failed validation. It returns nil if err is nil.
func invalidValue(field string, err error) *session.Error {
	if err == nil {
		return nil
	}
	reason := err.Error()
	if e, ok := errors.AsType[*session.Error](err); ok {
		reason = e.Message
	}
	return session.Invalid(field, "%s", reason)
}

// invalidField is invalidValue for the field that err names, or for fallback if it names none.
func invalidField(fallback string, err error) *session.Error {
	if e, ok := errors.AsType[*session.Error](err); ok && e.Field != "" {
		return invalidValue(e.Field, err)
	}
	return invalidValue(fallback, err)
}
