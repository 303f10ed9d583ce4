package service

import (
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// moreSevereError returns the error to report for a request of several writes. An unknown outcome takes precedence over
// a definite failure.
func moreSevereError(a, b error) error {
	if a == nil || session.CodeOf(b) == session.CodeOutcomeUnknown {
		return b
	}
	return a
}

// errKeyMissing rejects a request without a key.
func errKeyMissing() *session.Error {
	return &session.Error{Code: session.CodeUnauthenticated, Field: "Authorization",
		Message: "is missing: send the key of a session as Authorization: Bearer KEY"}
}

// errPasswordMissing rejects a login without a password from a caller that may not perform trusted logins.
func errPasswordMissing() *session.Error {
	return &session.Error{Code: session.CodeUnauthenticated, Field: "password",
		Message: "is missing. A service may omit it if it sends its own key as Authorization: Bearer KEY"}
}

// errNeedsRole rejects a caller that lacks a required role.
func errNeedsRole(needed session.Role) *session.Error {
	return session.Errorf(session.CodeForbidden, "permission denied: requires role %s", needed)
}

// errAdminListenerOnly rejects an administrative request at the public listener.
func errAdminListenerOnly() *session.Error {
	return session.Errorf(session.CodeForbidden,
		"permission denied: send administrative requests to the address api.admin_listen")
}

// errTrustedLoginWithoutAccount rejects a service's trusted login of a user who may be an admin in a directory.
func errTrustedLoginWithoutAccount() *session.Error {
	return &session.Error{Code: session.CodeForbidden, Field: "user",
		Message: "a directory grants roles to users without an account, so a service cannot log them in without their " +
			"password: create an account for this user"}
}

// errPresentedKeyInvalid reports that the presented key, as opposed to the caller's own, is invalid.
func errPresentedKeyInvalid() *session.Error {
	e := session.ErrUnauthenticated()
	e.Field = "Hydrastore-Session"
	return e
}

// errCheckOtherKeyForbidden rejects a regular user who presents another session's key in addition to their own, which
// only services and admins may do.
func errCheckOtherKeyForbidden() *session.Error {
	return session.Invalid(
		"Hydrastore-Session",
		"only services and admins may present another key: send a service's key in Authorization",
	)
}

// errClientInfoOverrideForbidden rejects a regular user that specifies the client's address or user agent.
func errClientInfoOverrideForbidden() *session.Error {
	return session.Invalid(
		"client_ip",
		"only services and admins may set client_ip and user_agent: send a service's key in Authorization, or omit them",
	)
}

// errApplicationBusy rejects deleting an application that keeps creating sessions.
func errApplicationBusy() *session.Error {
	return &session.Error{Code: session.CodeConflict, Field: "application", RetryAfter: time.Second,
		Message: "the application is still creating sessions; stop it and try again"}
}

// errNoApplicationKey rejects a key that does not belong to the named application.
func errNoApplicationKey() *session.Error {
	return &session.Error{
		Code: session.CodeUnauthenticated,
		Message: "this key is not valid for an application of this name; an admin can issue one " +
			"with: hydrastore app key NAME",
	}
}

// errNoUserToDisable reports that the name has neither an account nor a session.
func errNoUserToDisable() *session.Error {
	return &session.Error{
		Code:  session.CodeNotFound,
		Field: "user",
		Message: "there is no user of this name, and no session under it; to block a user known only to a service or a " +
			"directory, create a disabled user without password",
	}
}

// errPasswordRequired rejects a reauthentication in which the session's own client sends no password.
func errPasswordRequired() *session.Error {
	return session.Invalid("password", "is required; only a service that presents its user's API key may omit it")
}

// errPartlyRevoked reports that a bulk revocation failed with err after revoking some sessions.
func errPartlyRevoked(err error, revoked int) error {
	return contract.ErrRequestPartlyApplied(err, revoked, "some of the sessions were ended")
}

// errExemptSessionOfOtherUser rejects a request to revoke all of a user's sessions except the current one, if the
// current one belongs to another user.
func errExemptSessionOfOtherUser() *session.Error {
	return session.Invalid("except", "the current session is not one of this user's")
}

// errCredentialsNeedSealKey rejects a CredentialsAttribute when the cluster has no seal key.
func errCredentialsNeedSealKey() *session.Error {
	return &session.Error{Code: session.CodeConflict, Field: "attributes",
		Message: `"credentials" is kept sealed under the policy "tokenizer", and there is no seal key: ` +
			`set the same encryption.passphrase on all nodes, or store it unencrypted with encryption.seal_credentials: false`}
}

// errCredentialsAttributeNodeLocal rejects a CredentialsAttribute under a policy with node-local attributes.
func errCredentialsAttributeNodeLocal() *session.Error {
	return session.Invalid(
		"attributes",
		`"credentials" is kept sealed under the policy "tokenizer", and attributes: local cannot seal values: `+
			`set attributes: shared in the policy, or set encryption.seal_credentials: false`,
	)
}
