package access

import "github.com/hydrastore/hydrastore/session"

// ErrKeyMissing rejects a request without a key.
func ErrKeyMissing() *session.Error {
	return &session.Error{Code: session.CodeUnauthenticated, Field: "Authorization",
		Message: "is missing: send the key of a session as Authorization: Bearer KEY"}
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

// ErrPresentedKeyInvalid reports that the presented key, as opposed to the caller's own, is invalid.
func ErrPresentedKeyInvalid() *session.Error {
	e := session.ErrUnauthenticated()
	e.Field = "Hydrastore-Session"
	return e
}

// ErrOtherKeyForbidden rejects a regular user who presents another session's key in addition to their own, which only
// services and admins may do.
func ErrOtherKeyForbidden() *session.Error {
	return session.Invalid(
		"Hydrastore-Session",
		"only services and admins may present another key: send a service's key in Authorization",
	)
}

// ErrNoApplicationKey rejects a key that does not belong to the named application.
func ErrNoApplicationKey() *session.Error {
	return &session.Error{
		Code: session.CodeUnauthenticated,
		Message: "this key is not valid for an application of this name; an admin can issue one " +
			"with: hydrastore app key NAME",
	}
}
