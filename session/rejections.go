package session

import (
	"errors"
	"fmt"
	"time"
)

// The errors below are shared by the state machine, the service and the API.

// ErrNeedsRole rejects a caller that lacks a required role.
func ErrNeedsRole(needed Role) *Error {
	return Errorf(CodeForbidden, "permission denied: requires role %s", needed)
}

// ErrOutsideAudience rejects a request that the caller's roles allow, but not with a key of this audience.
func ErrOutsideAudience() *Error {
	return Errorf(CodeForbidden, "permission denied: a key of a site, the console or a protocol cannot do this; "+
		"log in at the REST API")
}

// ErrAdminListenerOnly rejects an administrative request at the public listener.
func ErrAdminListenerOnly() *Error {
	return Errorf(CodeForbidden, "permission denied: send administrative requests to the address api.admin_listen")
}

// ErrServicePolicyForbidden rejects a service that acts under a policy that its account does not list.
func ErrServicePolicyForbidden(policy string) *Error {
	return &Error{Code: CodeForbidden, Field: "policy",
		Message: "this service may not act under the policy " + policy + ": add it to the service's policies"}
}

// ErrServiceSiteForbidden rejects a trusted login for a site by a service whose list of policies omits the default one.
func ErrServiceSiteForbidden() *Error {
	return &Error{Code: CodeForbidden, Field: "site",
		Message: "this service may not log users in at sites: add the policy default to the service's policies"}
}

// ErrTrustedLoginWithoutAccount rejects a service's trusted login of a user who may be an admin in a directory.
func ErrTrustedLoginWithoutAccount() *Error {
	return &Error{Code: CodeForbidden, Field: "user",
		Message: "a directory grants roles to users without an account, so a service cannot log them in without their " +
			"password: create an account for this user"}
}

// ErrDelegatedRoleNotHeld rejects the delegation of a role that the parent session lacks.
func ErrDelegatedRoleNotHeld() *Error {
	return &Error{Code: CodeForbidden, Field: "roles", Message: "a session can delegate only roles that it has"}
}

// ErrPresentedKeyInvalid reports that the presented key, as opposed to the caller's own, is invalid.
func ErrPresentedKeyInvalid() *Error {
	e := ErrUnauthenticated()
	e.Field = "Hydrastore-Session"
	return e
}

// ErrTrustedLoginOfPrivilegedUser rejects a service's trusted login for a user with a role other than user.
func ErrTrustedLoginOfPrivilegedUser() *Error {
	return &Error{
		Code:  CodeForbidden,
		Field: "user",
		Message: "a service cannot perform a trusted login for users with administrative or service roles: they need their " +
			"password",
	}
}

// ErrUserDisabled rejects a trusted login for a disabled user.
func ErrUserDisabled() *Error {
	return &Error{Code: CodeForbidden, Field: "user", Message: "this user is disabled; an admin can enable it"}
}

// ErrThrottled rejects a login without checking its password, after attempts failures within window. counterKind is
// "user" for the counter of a user at an address, or "address" for that of the address. A subnet is allowed
// SubnetAttemptsFactor times as many.
func ErrThrottled(counterKind string, attempts int, window, wait time.Duration) *Error {
	tries, field := "logins from this address", ""
	if counterKind == "user" {
		tries, field = "logins of this user from this address", counterKind
	}
	return &Error{Code: CodeThrottled, Field: field, RetryAfter: wait, Message: fmt.Sprintf(
		"%d %s, or %d from its network, have failed within %v; this one was not checked. Try again later",
		attempts, tries, SubnetAttemptsFactor*attempts, window)}
}

// ErrAccountThrottled rejects a login from a network that is new for the user, after too many failures from such
// networks. wait is the time until the next attempt is allowed.
func ErrAccountThrottled(wait time.Duration) *Error {
	return &Error{Code: CodeThrottled, Field: "user", RetryAfter: wait,
		Message: "too many logins of this user from new networks have failed; this one was not checked. Try again later, " +
			"or from a network that the user has logged in from before"}
}

// ErrCheckOtherKeyForbidden rejects a regular user who presents another session's key in addition to their own, which
// only services and admins may do.
func ErrCheckOtherKeyForbidden() *Error {
	return Invalid(
		"Hydrastore-Session",
		"only services and admins may present another key: send a service's key in Authorization",
	)
}

// ErrClientInfoOverrideForbidden rejects a regular user that specifies the client's address or user agent.
func ErrClientInfoOverrideForbidden() *Error {
	return Invalid(
		"client_ip",
		"only services and admins may set client_ip and user_agent: send a service's key in Authorization, or omit them",
	)
}

// ErrNoSuchUser reports that no account has the name.
func ErrNoSuchUser() *Error {
	return &Error{Code: CodeNotFound, Field: "user", Message: "there is no user of this name"}
}

// ErrApplicationBusy rejects deleting an application that keeps creating sessions.
func ErrApplicationBusy() *Error {
	return &Error{Code: CodeConflict, Field: "application", RetryAfter: time.Second,
		Message: "the application is still creating sessions; stop it and try again"}
}

// ErrNoApplicationKey rejects a key that does not belong to the named application.
func ErrNoApplicationKey() *Error {
	return &Error{
		Code: CodeUnauthenticated, Message: "this key is not valid for an application of this name; an admin can issue one " +
			"with: hydrastore app key NAME",
	}
}

// ErrNoUserToDisable reports that the name has neither an account nor a session.
func ErrNoUserToDisable() *Error {
	return &Error{
		Code:  CodeNotFound,
		Field: "user",
		Message: "there is no user of this name, and no session under it; to block a user known only to a service or a " +
			"directory, create a disabled user without password",
	}
}

// ErrNameTaken rejects renaming a user to a name that is in use.
func ErrNameTaken() *Error {
	return &Error{Code: CodeExists, Field: "user", Message: "another user has this name, or has a session under it"}
}

// ErrNamePendingRemoval rejects renaming a user while the sessions of a deleted user of that name are being removed.
func ErrNamePendingRemoval() *Error {
	return &Error{Code: CodeOverloaded, Field: "user", RetryAfter: time.Second,
		Message: "a user of this name was just deleted, and its sessions are still being removed; try again in a moment"}
}

// ErrNoSuchPolicy reports that no policy has the name.
func ErrNoSuchPolicy() *Error {
	return &Error{Code: CodeNotFound, Field: "policy", Message: "there is no policy of this name"}
}

// ErrNoSuchSession reports that no active session with the id is visible to the caller.
func ErrNoSuchSession() *Error {
	return Errorf(CodeNotFound, "there is no such session, or not any more")
}

// ErrLastAdmin rejects a change that would leave no enabled admin.
func ErrLastAdmin() *Error {
	return &Error{Code: CodeConflict, Field: "user", Message: "this is the last enabled admin; create another one first"}
}

// ErrVersionMismatch reports a failed If-Match precondition.
func ErrVersionMismatch(field string) *Error {
	return &Error{
		Code:    CodeVersionMismatch,
		Field:   field,
		Message: "If-Match does not match the current version; read it again",
	}
}

// ErrUserChanged reports that the user changed after the request was validated.
func ErrUserChanged() *Error {
	return &Error{Code: CodeConflict, Field: "user", Message: "the user was changed concurrently; try again"}
}

// ErrLoginPolicyUnknown rejects a login under an unknown policy.
func ErrLoginPolicyUnknown() *Error {
	return Invalid("policy", "there is no policy of this name")
}

// ErrLoginPolicyForbidden rejects a login under a policy that the user may not use.
func ErrLoginPolicyForbidden() *Error {
	return &Error{Code: CodeForbidden, Field: "policy", Message: "the user may not log in under this policy"}
}

// ErrPermanentSessionForbidden rejects a permanent session that the policy does not allow.
func ErrPermanentSessionForbidden() *Error {
	return &Error{
		Code:    CodeForbidden,
		Field:   "permanent",
		Message: "the policy does not allow permanent sessions; an admin can change that with allow_permanent",
	}
}

// ErrIdleTimeoutForbidden rejects an idle timeout longer than the policy's.
func ErrIdleTimeoutForbidden() *Error {
	return &Error{
		Code:  CodeForbidden,
		Field: "idle_timeout_s",
		Message: "only services and admins may request a longer idle timeout than the policy's; an admin can change that " +
			"with allow_longer_idle",
	}
}

// ErrAddressRequired rejects a login without a client address under a policy that binds sessions to it.
func ErrAddressRequired() *Error {
	return Invalid("client_ip", "is required: the policy binds sessions to the address of their client")
}

// ErrIdempotencyKeyReused rejects an Idempotency-Key that was used for a different request.
func ErrIdempotencyKeyReused() *Error {
	return &Error{
		Code:    CodeIdempotencyMismatch,
		Field:   "Idempotency-Key",
		Message: "this Idempotency-Key was used for another request",
	}
}

// ErrLoginRetryFromOtherAddress rejects a retried login whose session is bound to another address.
func ErrLoginRetryFromOtherAddress() *Error {
	return &Error{
		Code:    CodeIdempotencyMismatch,
		Field:   "Idempotency-Key",
		Message: "the session created with this Idempotency-Key is bound to another address; log in with a new one",
	}
}

// ErrOutOfMemory rejects a write beyond the cluster's memory budget.
func ErrOutOfMemory() *Error {
	return Errorf(CodeOutOfMemory, "the cluster's memory budget is exhausted; an admin can revoke sessions, "+
		"or give the smallest node more memory (limits.memory)")
}

// ErrSessionLimit rejects a login that exceeds the limit named by field, and suggests a remedy.
func ErrSessionLimit(field string) *Error {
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
	return &Error{Code: CodeSessionLimit, Field: field, Message: text}
}

// ErrKeyRotated rejects reauthentication with a key that was already rotated.
func ErrKeyRotated() *Error {
	return Errorf(
		CodeConflict,
		"this key was rotated already: get its successor with POST /v1/session/rotate, and re-authenticate with that",
	)
}

// ErrRotatedTooOften rejects a rotation while MaxRetiredKeys earlier keys are still valid.
func ErrRotatedTooOften() *Error {
	return &Error{Code: CodeConflict, RetryAfter: time.Second,
		Message: fmt.Sprintf(
			"the session was rotated %d times within its policy's rotate_grace_s, and all those keys are still valid; wait "+
				"until one expires",
			MaxRetiredKeys,
		)}
}

// ErrReauthenticationRequired reports that the user's last authentication is too old.
func ErrReauthenticationRequired() *Error {
	return &Error{Code: CodeReauthenticate, Field: "max_auth_age",
		Message: "the user must authenticate again: POST /v1/session/reauthenticate"}
}

// ErrPasswordRequired rejects a reauthentication in which the session's own client sends no password.
func ErrPasswordRequired() *Error {
	return Invalid("password", "is required; only a service that presents its user's API key may omit it")
}

// ErrAttributesForbidden rejects a user's attribute write, at login or later, if the policy allows only services.
func ErrAttributesForbidden() *Error {
	return &Error{Code: CodeForbidden, Field: "attributes",
		Message: "the policy lets only services and admins write attributes (attributes_write: service): send a service's " +
			"key in Authorization, or omit them"}
}

// ErrTooManyAttributes rejects a request with more than MaxAttributes attributes.
func ErrTooManyAttributes() *Error {
	return TooLarge("attributes", "at most %d attributes at once", MaxAttributes)
}

// ErrAttributeQuotaExceeded reports that a session's attributes would exceed their limit.
func ErrAttributeQuotaExceeded(maxBytes int) *Error {
	return TooLarge("attributes", "a session has at most %d attributes with %d bytes in all; delete some first, or raise "+
		"limits.attributes_kib", MaxAttributes, maxBytes)
}

// ErrSealedValueTooLarge rejects a value that is too long to be sealed.
func ErrSealedValueTooLarge(bytes, maxSize int) *Error {
	return TooLarge(
		"sealed_attributes", "a sealed value has at most %d bytes, this has %d; limits.attribute_kib raises that",
		maxSize, bytes,
	)
}

// ErrPartlyRevoked reports that a bulk revocation failed with err after revoking some sessions.
func ErrPartlyRevoked(err error, revoked int) error {
	return ErrRequestPartlyApplied(err, revoked, "some of the sessions were ended")
}

// ErrRequestPartlyApplied wraps the error of a request that consists of several writes, of which done have succeeded.
// If done is 0, it returns err. Otherwise it returns CodeOutcomeUnknown, with action describing the successful writes.
func ErrRequestPartlyApplied(err error, done int, action string) error {
	var e *Error
	if !errors.As(err, &e) || done == 0 {
		return err
	}
	partial := *e
	partial.Code = CodeOutcomeUnknown
	partial.Message = action + ", then: " + e.Message + "; retry for the rest"
	return &partial
}

// ErrListOthersForbidden rejects listing other users' sessions.
func ErrListOthersForbidden() *Error {
	return &Error{
		Code:    CodeForbidden,
		Field:   "user",
		Message: "your roles do not allow this for other users' sessions; filter by your own user name",
	}
}

// ErrExemptSessionOfOtherUser rejects a request to revoke all of a user's sessions except the current one, if the
// current one belongs to another user.
func ErrExemptSessionOfOtherUser() *Error {
	return Invalid("except", "the current session is not one of this user's")
}

// ErrInvalidCursor rejects a malformed cursor.
func ErrInvalidCursor() *Error {
	return Invalid("cursor", "must be the next_cursor of an earlier page")
}

// ErrNoSuchApplication reports that no application has the name.
func ErrNoSuchApplication() *Error {
	return &Error{Code: CodeNotFound, Field: "application", Message: "there is no application of this name"}
}

// ErrApplicationInUse rejects deleting an application that has sessions.
func ErrApplicationInUse() *Error {
	return &Error{Code: CodeConflict, Field: "sessions", Message: "the application has sessions; revoke them first"}
}

// ErrAppAccountProtected rejects deleting or renaming an application's service account directly.
func ErrAppAccountProtected() *Error {
	return &Error{
		Code:  CodeConflict,
		Field: "user",
		Message: "this is the account of an application and cannot be renamed or deleted; " +
			"to delete both: hydrastore app delete",
	}
}

// ErrNestedDelegation rejects a delegation from a delegated session.
func ErrNestedDelegation() *Error {
	return Errorf(CodeForbidden, "a delegated session cannot create delegated sessions; use the user's own session")
}

// ErrCannotReauthenticateProviderSession rejects a password for a session from an identity provider.
func ErrCannotReauthenticateProviderSession() *Error {
	return Errorf(CodeForbidden, "this session comes from an identity provider: log in there again")
}

// ErrCannotReauthenticateDelegatedSession rejects reauthenticating a delegated session.
func ErrCannotReauthenticateDelegatedSession() *Error {
	return Errorf(CodeForbidden, "a delegated session cannot be reauthenticated; use the user's own session")
}

// ErrTooManyDelegatedSessions rejects a delegation beyond MaxDelegatedSessions.
func ErrTooManyDelegatedSessions() *Error {
	return &Error{Code: CodeSessionLimit, Field: "label", Message: fmt.Sprintf(
		"a session has at most %d delegated sessions; revoke one of them first", MaxDelegatedSessions)}
}

// ErrProviderIdentityForbidden rejects a regular user that specifies an Identity.
func ErrProviderIdentityForbidden() *Error {
	return &Error{Code: CodeForbidden, Field: "identity",
		Message: "only services and admins may specify a user's identity at an identity provider"}
}

// ErrLogoutTokenReused reports that a logout token was already used.
func ErrLogoutTokenReused() *Error {
	return &Error{Code: CodeExists, Field: "token", Message: "this logout token has been used"}
}
