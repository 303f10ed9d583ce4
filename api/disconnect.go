package api

import (
	"context"
	"errors"
	"net/http"

	"github.com/hydrastore/hydrastore/session"
)

// net/http cancels a request when its client disconnects, which saves work under overload. A revocation must continue:
// a user who logs out and closes the browser never learns of a failure, and does not retry.

// mayRevoke reports whether the purpose of a request can be to end sessions.
func (rt *router) mayRevoke(method, route string) bool {
	if mounted := rt.mounted[route]; mounted != nil {
		return mounted.Revokes && method == http.MethodPost
	}
	switch route {
	case "/v1/session", "/v1/sessions", "/v1/sessions/:id", "/v1/users/:user/sessions":
		return method == http.MethodDelete
	case "/v1/users/:user": // PATCH can disable the user
		return method == http.MethodDelete || method == http.MethodPatch
	case "/v1/identity/logout":
		return method == http.MethodPost
	}
	return false
}

func isCanceled(r *http.Request) bool { return errors.Is(r.Context().Err(), context.Canceled) }

// explainDisconnect replaces the error of a wait that a disconnect has ended. It is the same as after a timeout, and
// operators would look for a fault of the cluster.
func explainDisconnect(r *http.Request, err error) error {
	code := session.CodeOf(err)
	endsWait := code == session.CodeNoQuorum || (code == session.CodeUnavailable && errors.Is(err, context.Canceled))
	if !endsWait || !isCanceled(r) {
		return err
	}
	return session.Errorf(session.CodeUnavailable,
		"the request was canceled because its connection was closed or half-closed; keep it open until the response")
}
