package session

import (
	"errors"
	"fmt"
	"time"
)

// Refusals, with their texts. The state machine, the service and the API use the same ones.

// ErrNeedsRole refuses a caller without a role.
func ErrNeedsRole(needed Role) *Error {
	return Errorf(CodeForbidden, "this needs a session with role %s", needed)
}

// ErrSubject says that the presented key opens nothing, as distinct from the caller's own.
func ErrSubject() *Error {
	e := ErrUnauthenticated()
	e.Field = "Hydrastore-Session"
	return e
}

// ErrVouchForPowerful refuses a service that vouches for a user with more than role user.
func ErrVouchForPowerful() *Error {
	return &Error{
		Code:    CodeForbidden,
		Field:   "user",
		Message: "a service cannot vouch for users with role service or admin: they need their password",
	}
}

// ErrUserDisabled refuses a service that vouches for a user who may not log in.
func ErrUserDisabled() *Error {
	return &Error{Code: CodeForbidden, Field: "user", Message: "this user is disabled; an admin can enable it"}
}

// ErrThrottled is the answer to a password that was not looked at. so many have failed for the user from its address,
// or with of "address" from the address; three times as many are let through from the network.
func ErrThrottled(of string, attempts int, window, wait time.Duration) *Error {
	tries, field := "log-ins from this address", ""
	if of == "user" {
		tries, field = "log-ins of this user from this address", of
	}
	return &Error{Code: CodeThrottled, Field: field, RetryAfter: wait, Message: fmt.Sprintf(
		"%d %s, or %d from its network, have failed within %v; this one was not looked at. Ask again later",
		attempts, tries, SiteAttempts*attempts, window)}
}

// ErrMayNotPresent refuses a user that presents another key beside its own.
func ErrMayNotPresent() *Error {
	return Invalid(
		"Hydrastore-Session",
		"only services and admins may present another key: send a service's key in Authorization",
	)
}

// ErrMayNotNameClient refuses a user that says on whose behalf it logs in.
func ErrMayNotNameClient() *Error {
	return Invalid(
		"client_ip",
		"only services and admins may name client_ip and user_agent: "+
			"send a service's key in Authorization, or leave them out",
	)
}

// ErrNoSuchUser says that there is no account of a name.
func ErrNoSuchUser() *Error {
	return &Error{Code: CodeNotFound, Field: "user", Message: "there is no user of this name"}
}

// ErrApplicationBusy refuses to delete an application that goes on making sessions.
func ErrApplicationBusy() *Error {
	return &Error{Code: CodeConflict, Field: "application", RetryAfter: time.Second,
		Message: "the application goes on making sessions; stop it, and ask again"}
}

// ErrNoApplicationKey refuses a key that opens no application, or another one than was named.
func ErrNoApplicationKey() *Error {
	return &Error{Code: CodeUnauthenticated, Message: "this key opens no application of this name; an admin makes " +
		"another one with: hydrastore app key NAME"}
}

// ErrNobodyToDisable says that there is neither an account nor a session of a name.
func ErrNobodyToDisable() *Error {
	return &Error{
		Code:  CodeNotFound,
		Field: "user",
		Message: "there is no user of this name, and nobody has a session under it; " +
			"to keep out somebody whom only a service or a directory knows, make a disabled user without password",
	}
}

// ErrNameTaken refuses a new name for a user that somebody has.
func ErrNameTaken() *Error {
	return &Error{Code: CodeExists, Field: "user", Message: "another user has this name, or has a session under it"}
}

// ErrNameLeaving refuses a new name for a user while the sessions of a deleted one are being removed.
func ErrNameLeaving() *Error {
	return &Error{Code: CodeOverloaded, Field: "user", RetryAfter: time.Second,
		Message: "a user of this name was deleted just now, and its sessions are still being removed; ask again in a moment"}
}

// ErrNoSuchPolicy says that there is no policy of a name.
func ErrNoSuchPolicy() *Error {
	return &Error{Code: CodeNotFound, Field: "policy", Message: "there is no policy of this name"}
}

// ErrNoSuchSession says that there is no living session of an id, for this caller.
func ErrNoSuchSession() *Error {
	return Errorf(CodeNotFound, "there is no such session, or not any more")
}

// ErrLastAdmin refuses a change after which nobody could make any.
func ErrLastAdmin() *Error {
	return &Error{Code: CodeConflict, Field: "user", Message: "this is the last enabled admin; make another one first"}
}

// ErrVersion says that If-Match does not hold.
func ErrVersion(field string) *Error {
	return &Error{
		Code:    CodeVersionMismatch,
		Field:   field,
		Message: "If-Match names another version than the present one; read it again",
	}
}

// ErrUserChanged says that the user is not what was judged.
func ErrUserChanged() *Error {
	return &Error{Code: CodeConflict, Field: "user", Message: "the user was changed meanwhile; ask again"}
}

// ErrLoginUserChanged is ErrUserChanged for a log-in.
func ErrLoginUserChanged() *Error {
	return &Error{Code: CodeConflict, Field: "user", Message: "the user was changed or disabled meanwhile; log in again"}
}

// ErrLoginPolicyUnknown refuses a log-in under a policy that there is not.
func ErrLoginPolicyUnknown() *Error {
	return Invalid("policy", "there is no policy of this name")
}

// ErrLoginPolicyForbidden refuses a log-in under a policy that is not the user's.
func ErrLoginPolicyForbidden() *Error {
	return &Error{Code: CodeForbidden, Field: "policy", Message: "the user may not log in under this policy"}
}

// ErrPermanentForbidden refuses a permanent session.
func ErrPermanentForbidden() *Error {
	return &Error{
		Code:    CodeForbidden,
		Field:   "permanent",
		Message: "the policy does not allow permanent sessions; an admin can change that with allow_permanent",
	}
}

// ErrIdleForbidden refuses a longer idle timeout than the policy's.
func ErrIdleForbidden() *Error {
	return &Error{
		Code:  CodeForbidden,
		Field: "idle_timeout_s",
		Message: "only services and admins may ask for a longer idle timeout than the policy's; an admin can change that " +
			"with allow_longer_idle",
	}
}

// ErrAddressNeeded refuses a session without address under a policy that binds to it.
func ErrAddressNeeded() *Error {
	return Invalid("client_ip", "is needed: the policy binds sessions to the address of their client")
}

// ErrRequestMismatch refuses an Idempotency-Key that came with another request.
func ErrRequestMismatch() *Error {
	return &Error{
		Code:    CodeIdempotencyMismatch,
		Field:   "Idempotency-Key",
		Message: "this Idempotency-Key was used for another request",
	}
}

// ErrRequestElsewhere refuses the repetition of a request whose session is bound to another address.
func ErrRequestElsewhere() *Error {
	return &Error{
		Code:    CodeIdempotencyMismatch,
		Field:   "Idempotency-Key",
		Message: "the session that this Idempotency-Key has made is bound to another address; log in with a new one",
	}
}

// ErrOutOfMemory rejects a write beyond the cluster's memory budget.
func ErrOutOfMemory() *Error {
	return Errorf(CodeOutOfMemory, "the cluster's memory budget is exhausted; an admin can revoke sessions, "+
		"or give the smallest node more memory (limits.memory)")
}

// ErrSessionLimit says which limit refuses a log-in, and what helps.
func ErrSessionLimit(field string) *Error {
	const again = "; end one of them, or wait until one ends"
	text := "as many sessions live as the cluster allows; an admin can raise the limit with hydrastore limits set"
	switch field {
	case "max_sessions_per_user":
		text = "the user has as many sessions as its policy allows" + again
	case "max_sessions_per_address":
		text = "as many sessions live from this address as the policy allows" + again
	case "max_sessions":
		text = "as many sessions live under this policy as it allows" + again
	}
	return &Error{Code: CodeSessionLimit, Field: field, Message: text}
}

// ErrKeyRotated refuses to re-authenticate with a key that has a successor.
func ErrKeyRotated() *Error {
	return Errorf(
		CodeConflict,
		"this key was rotated already: ask for its successor with POST /v1/session/rotate, and re-authenticate with that",
	)
}

// ErrRotatedTooOften refuses a rotation while as many earlier keys work as are remembered.
func ErrRotatedTooOften() *Error {
	return &Error{Code: CodeConflict, RetryAfter: time.Second,
		Message: fmt.Sprintf(
			"the session was rotated %d times within its policy's rotate_grace_s, and all those keys work still; wait until "+
				"one of them ends",
			MaxRetiredKeys,
		)}
}

// ErrReauthenticate says that the user proved who it is too long ago.
func ErrReauthenticate() *Error {
	return &Error{Code: CodeReauthenticate, Field: "max_auth_age",
		Message: "the user has to prove anew who it is: POST /v1/session/reauthenticate"}
}

// ErrVouchNotByBearer refuses a bearer that leaves out its password.
func ErrVouchNotByBearer() *Error {
	return Invalid("password", "is needed; only a service that presents its user's key may leave it out")
}

// ErrAttributesForbidden refuses a user that writes attributes, at log-in or later, which its policy leaves to
// services.
func ErrAttributesForbidden() *Error {
	return &Error{Code: CodeForbidden, Field: "attributes",
		Message: "the policy lets only services and admins write attributes (attributes_write: service): send a service's " +
			"key in Authorization, or leave them out"}
}

// ErrTooManyAttributes refuses a request that brings more than MaxAttributes.
func ErrTooManyAttributes() *Error {
	return TooLarge("attributes", "at most %d attributes at once", MaxAttributes)
}

// ErrAttributesFull says that a session's attributes would exceed their limit.
func ErrAttributesFull(mostBytes int) *Error {
	return TooLarge("attributes", "a session has at most %d attributes with %d bytes in all; delete some first, or raise "+
		"limits.attributes_kib", MaxAttributes, mostBytes)
}

// ErrSealedTooLarge refuses a value that is too long to be sealed.
func ErrSealedTooLarge(bytes, most int) *Error {
	return TooLarge(
		"sealed_attributes", "a sealed value has at most %d bytes, this has %d; limits.attribute_kib raises that",
		most, bytes,
	)
}

// ErrPartlyRevoked says that a revocation of many ended some before it failed with err.
func ErrPartlyRevoked(err error, ended int) error {
	return ErrPartlyDone(err, ended, "some of the sessions were ended")
}

// ErrPartlyDone answers for a request of several writes of which one failed with err. If some were done, their number
// is not 0, and what says which.
func ErrPartlyDone(err error, done int, what string) error {
	var e *Error
	if !errors.As(err, &e) || done == 0 {
		return err
	}
	told := *e
	told.Code = CodeOutcomeUnknown
	told.Message = what + ", then: " + e.Message + "; ask again for the rest"
	return &told
}

// ErrListOfOthers refuses a list of other users' sessions.
func ErrListOfOthers() *Error {
	return &Error{
		Code:    CodeForbidden,
		Field:   "user",
		Message: "only admins see the sessions of others; filter by your own user name",
	}
}

// ErrNotCurrent refuses to leave out a session that is none of the user's.
func ErrNotCurrent() *Error {
	return Invalid("except", "the current session is not one of this user's")
}

// ErrCursor refuses what is no cursor.
func ErrCursor() *Error { return Invalid("cursor", "must be the next_cursor of an earlier page") }

// ErrNoSuchApplication says that there is no application of a name.
func ErrNoSuchApplication() *Error {
	return &Error{Code: CodeNotFound, Field: "application", Message: "there is no application of this name"}
}

// ErrApplicationInUse refuses to delete an application that has sessions.
func ErrApplicationInUse() *Error {
	return &Error{Code: CodeConflict, Field: "sessions", Message: "the application has sessions; end them first"}
}

// ErrOfApplication refuses to delete or rename the service account of an application by itself.
func ErrOfApplication() *Error {
	return &Error{
		Code:  CodeConflict,
		Field: "user",
		Message: "this is the account of an application, which keeps its name; " +
			"to delete both: hydrastore app delete",
	}
}

// ErrProgramDelegates refuses a program's session that is to make another one.
func ErrProgramDelegates() *Error {
	return Errorf(CodeForbidden, "this session is a program's: only its user makes sessions for programs")
}

// ErrProgramProves refuses to let a program's session prove who its user is.
func ErrProgramProves() *Error {
	return Errorf(CodeForbidden, "this session is a program's: its user proves who it is in its own session")
}

// ErrTooManyPrograms refuses one more session of a program.
func ErrTooManyPrograms() *Error {
	return &Error{Code: CodeSessionLimit, Field: "label", Message: fmt.Sprintf(
		"a session has at most %d sessions of programs; end one of them first", MaxPrograms)}
}

// ErrIdentityByUser refuses a user that says whom an identity provider knows it as.
func ErrIdentityByUser() *Error {
	return &Error{Code: CodeForbidden, Field: "identity",
		Message: "only services and admins may say whom an identity provider knows a user as"}
}

// ErrLogoutRepeated says that a token has logged somebody out before.
func ErrLogoutRepeated() *Error {
	return &Error{Code: CodeExists, Field: "token", Message: "this log-out token has been used"}
}
