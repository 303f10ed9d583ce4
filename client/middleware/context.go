package middleware

import (
	"context"

	"github.com/hydrastore/hydrastore/session"
)

// Session is the checked session of a request. If Rotate is set, the application should call client.Client.Rotate and
// give the user the new key.
type Session struct {
	session.CheckResult
	// Presented is the user's key, address and user agent. Pass it to client.For to change, rotate or log out the session.
	// The key is redacted when it is printed or encoded.
	Presented session.PresentedKey
}

type contextKey struct{}

// FromContext returns the session of a request. ok is false if no Authenticator has checked the request, or if
// Config.Optional let it pass without a session.
func FromContext(ctx context.Context) (s Session, ok bool) {
	s, ok = ctx.Value(contextKey{}).(Session)
	return s, ok
}

// NewContext returns a context in which FromContext finds s. Tests of handlers can use it instead of a cluster.
func NewContext(ctx context.Context, s Session) context.Context {
	return context.WithValue(ctx, contextKey{}, s)
}
