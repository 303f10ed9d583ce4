package contract

import (
	"fmt"
	"time"

	"github.com/hydrastore/hydrastore/session"
)

// ErrOutsideAudience rejects a request that the caller's roles allow, but not with a key of this audience.
func ErrOutsideAudience() *session.Error {
	return session.Errorf(session.CodeForbidden,
		"permission denied: a key of a site, the console or a protocol cannot do this; "+
			"log in at the REST API")
}

// ErrServicePolicyForbidden rejects a service that acts under a policy that its account does not list.
func ErrServicePolicyForbidden(policy string) *session.Error {
	return &session.Error{Code: session.CodeForbidden, Field: "policy",
		Message: "this service may not act under the policy " + policy + ": add it to the service's policies"}
}

// ErrUserDisabled rejects a trusted login for a disabled user.
func ErrUserDisabled() *session.Error {
	return &session.Error{Code: session.CodeForbidden, Field: "user",
		Message: "this user is disabled; an admin can enable it"}
}

// ErrThrottled rejects a login without checking its password, after attempts failures within window. counterKind is
// "user" for the counter of a user at an address, or "address" for that of the address. A subnet is allowed
// SubnetAttemptsFactor times as many.
func ErrThrottled(counterKind string, attempts int, window, wait time.Duration) *session.Error {
	tries, field := "logins from this address", ""
	if counterKind == "user" {
		tries, field = "logins of this user from this address", counterKind
	}
	return &session.Error{Code: session.CodeThrottled, Field: field, RetryAfter: wait, Message: fmt.Sprintf(
		"%d %s, or %d from its network, have failed within %v; this one was not checked. Try again later",
		attempts, tries, SubnetAttemptsFactor*attempts, window)}
}

// ErrAccountThrottled rejects a login from a network that is new for the user, after too many failures from such
// networks. wait is the time until the next attempt is allowed.
func ErrAccountThrottled(wait time.Duration) *session.Error {
	return &session.Error{Code: session.CodeThrottled, Field: "user", RetryAfter: wait,
		Message: "too many logins of this user from new networks have failed; this one was not checked. Try again later, " +
			"or from a network that the user has logged in from before"}
}

// ErrNoSuchUser reports that no account has the name.
func ErrNoSuchUser() *session.Error {
	return &session.Error{Code: session.CodeNotFound, Field: "user", Message: "there is no user of this name"}
}

// ErrNoSuchPolicy reports that no policy has the name.
func ErrNoSuchPolicy() *session.Error {
	return &session.Error{Code: session.CodeNotFound, Field: "policy", Message: "there is no policy of this name"}
}

// ErrNoSuchSession reports that no active session with the id is visible to the caller.
func ErrNoSuchSession() *session.Error {
	return session.Errorf(session.CodeNotFound, "there is no such session, or not any more")
}

// ErrVersionMismatch reports a failed If-Match precondition.
func ErrVersionMismatch(field string) *session.Error {
	return &session.Error{
		Code:    session.CodeVersionMismatch,
		Field:   field,
		Message: "If-Match does not match the current version; read it again",
	}
}

// ErrUserChanged reports that the user changed after the request was validated.
func ErrUserChanged() *session.Error {
	return &session.Error{Code: session.CodeConflict, Field: "user",
		Message: "the user was changed concurrently; try again"}
}

// ErrLoginPolicyUnknown rejects a login under an unknown policy.
func ErrLoginPolicyUnknown() *session.Error {
	return session.Invalid("policy", "there is no policy of this name")
}

// ErrLoginPolicyForbidden rejects a login under a policy that the user may not use.
func ErrLoginPolicyForbidden() *session.Error {
	return &session.Error{Code: session.CodeForbidden, Field: "policy",
		Message: "the user may not log in under this policy"}
}

// ErrIdempotencyKeyReused rejects an Idempotency-Key that was used for a different request.
func ErrIdempotencyKeyReused() *session.Error {
	return &session.Error{
		Code:    session.CodeIdempotencyMismatch,
		Field:   "Idempotency-Key",
		Message: "this Idempotency-Key was used for another request",
	}
}

// ErrKeyRotated rejects reauthentication with a key that was already rotated.
func ErrKeyRotated() *session.Error {
	return session.Errorf(
		session.CodeConflict,
		"this key was rotated already: get its successor with POST /v1/session/rotate, and re-authenticate with that",
	)
}

// ErrRotatedTooOften rejects a rotation while MaxRetiredKeys earlier keys are still valid.
func ErrRotatedTooOften() *session.Error {
	return &session.Error{Code: session.CodeConflict, RetryAfter: time.Second,
		Message: fmt.Sprintf(
			"the session was rotated %d times within its policy's rotate_grace_s, and all those keys are still valid; wait "+
				"until one expires",
			MaxRetiredKeys,
		)}
}

// ErrReauthenticationRequired reports that the user's last authentication is too old.
func ErrReauthenticationRequired() *session.Error {
	return &session.Error{Code: session.CodeReauthenticate, Field: "max_auth_age",
		Message: "the user must authenticate again: POST /v1/session/reauthenticate"}
}

// ErrAttributesForbidden rejects a user's attribute write, at login or later, if the policy allows only services.
func ErrAttributesForbidden() *session.Error {
	return &session.Error{Code: session.CodeForbidden, Field: "attributes",
		Message: "the policy lets only services and admins write attributes (attributes_write: service): send a service's " +
			"key in Authorization, or omit them"}
}

// ErrTooManyAttributes rejects a request with more than MaxAttributes attributes.
func ErrTooManyAttributes() *session.Error {
	return session.TooLarge("attributes", "at most %d attributes at once", session.MaxAttributes)
}

// ErrAttributeQuotaExceeded reports that a session's attributes would exceed their limit.
func ErrAttributeQuotaExceeded(maxBytes int) *session.Error {
	return session.TooLarge("attributes",
		"a session has at most %d attributes with %d bytes in all; delete some first, or raise "+
			"limits.total_attributes", session.MaxAttributes, maxBytes)
}

// ErrListOthersForbidden rejects listing other users' sessions.
func ErrListOthersForbidden() *session.Error {
	return &session.Error{
		Code:    session.CodeForbidden,
		Field:   "user",
		Message: "your roles do not allow this for other users' sessions; filter by your own user name",
	}
}

// ErrNoSuchApplication reports that no application has the name.
func ErrNoSuchApplication() *session.Error {
	return &session.Error{Code: session.CodeNotFound, Field: "application",
		Message: "there is no application of this name"}
}

// ErrCallerUnauthenticated is ErrUnauthenticated for the caller's own key in a request about another user.
func ErrCallerUnauthenticated() *session.Error {
	return &session.Error{Code: session.CodeCallerUnauthenticated, Field: "Authorization",
		Message: "the caller's own session key is not valid, or its session has ended; the user's was not checked"}
}

// ErrWrongCredentials is the single error for every failed login, whatever the reason.
func ErrWrongCredentials() *session.Error {
	return &session.Error{Code: session.CodeUnauthenticated, Message: "the user name or password is not right"}
}

// ErrRecentLoginRequired rejects an administrative change with the key of a login that is older than RecentLogin.
func ErrRecentLoginRequired() *session.Error {
	return &session.Error{Code: session.CodeReauthenticate, Message: fmt.Sprintf(
		"this change needs a login within the last %.0f minutes: log in again, or POST /v1/session/reauthenticate; "+
			"automation needs a permanent key", RecentLogin.Minutes())}
}

// ErrPrivilegedTarget rejects a caller who is no admin, and would act on a privileged user.
func ErrPrivilegedTarget() *session.Error {
	return &session.Error{Code: session.CodeForbidden, Field: "user",
		Message: "only an admin may revoke the sessions of, or unlock, a user who has any role other than user"}
}

// ErrUnlockedRecently rejects a second unlock of a user within UnlockInterval.
func ErrUnlockedRecently(wait time.Duration) *session.Error {
	return &session.Error{Code: session.CodeThrottled, Field: "user", RetryAfter: wait,
		Message: "this user was unlocked a short time ago: wait, or ask an admin"}
}
