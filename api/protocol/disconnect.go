package protocol

import "context"

type clientKey struct{}

// WithClient returns the context for a request that continues after a disconnect. client ends at that disconnect.
func WithClient(ctx, client context.Context) context.Context {
	return context.WithValue(ctx, clientKey{}, client)
}

// CancelOnDisconnect returns the context for a login on a route with Route.Revokes. Without its client, the login would
// create a session that counts towards the user's limits, and whose key is lost. The caller must call cancel.
func CancelOnDisconnect(request context.Context) (ctx context.Context, cancel context.CancelFunc) {
	ctx, cancelLogin := context.WithCancel(request)
	client, isDetached := request.Value(clientKey{}).(context.Context)
	if !isDetached {
		return ctx, cancelLogin
	}
	if client.Err() != nil { // AfterFunc would cancel too late, in another goroutine
		cancelLogin()
	}
	stop := context.AfterFunc(client, cancelLogin)
	return ctx, func() {
		stop()
		cancelLogin()
	}
}
