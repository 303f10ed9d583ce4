package httpx

import (
	"context"
	"net/http"
	"net/netip"

	"github.com/labstack/echo/v4"

	"github.com/hydrastore/hydrastore/internal/connlimit"
)

type limitedConnKey struct{}

// WithLimitedConn returns the context for the requests of conn.
func WithLimitedConn(ctx context.Context, conn *connlimit.Conn) context.Context {
	return context.WithValue(ctx, limitedConnKey{}, conn)
}

// WithoutDisconnect returns a context for a request that continues after its client has left. It still ends when the
// server closes the connection, because an evicted one counts towards no limit. A flood of abandoned requests would
// fill the port, so those of its subnets do not continue. The caller must call cancel.
func WithoutDisconnect(request context.Context) (ctx context.Context, cancel context.CancelFunc) {
	conn, isLimited := request.Value(limitedConnKey{}).(*connlimit.Conn)
	if isLimited && conn.IsFlooding() {
		return context.WithCancel(request)
	}
	ctx, cancelRequest := context.WithCancel(context.WithoutCancel(request))
	if !isLimited {
		return ctx, cancelRequest
	}
	stop := context.AfterFunc(conn.Context(), cancelRequest)
	return ctx, func() {
		stop()
		cancelRequest()
	}
}

// ConnContext returns a context that ends when the server closes the request's connection, but not when the client
// does. Outside a limited listener, it is that of the request.
func ConnContext(r *http.Request) context.Context {
	if conn, ok := r.Context().Value(limitedConnKey{}).(*connlimit.Conn); ok {
		return conn.Context()
	}
	return r.Context()
}

// WaitForClient lets the connection limit evict the request's connection, until the caller calls done.
func WaitForClient(r *http.Request) (done func()) {
	conn, _ := r.Context().Value(limitedConnKey{}).(*connlimit.Conn)
	if conn == nil {
		return func() {}
	}
	conn.BeginWait()
	return conn.EndWait
}

// AllowLongRequest keeps the request's connection from counting as idle because of the time for which it is in use.
func AllowLongRequest(r *http.Request) {
	if conn, ok := r.Context().Value(limitedConnKey{}).(*connlimit.Conn); ok {
		conn.AllowLongUse()
	}
}

// AwaitClientTurn must precede each request's handler; see connlimit.Conn.AwaitClientTurn.
func AwaitClientTurn(r *http.Request, client func() netip.Addr) {
	if conn, ok := r.Context().Value(limitedConnKey{}).(*connlimit.Conn); ok {
		conn.AwaitClientTurn(r.Context(), client)
	}
}

// AbandonBody closes the connection after the response, because net/http would otherwise wait for the unread body
// before it responds. It still waits for the body before it closes, so the connection is evictable from now on.
func AbandonBody(c echo.Context) {
	c.Response().Header().Set(echo.HeaderConnection, "close")
	WaitForClient(c.Request())
}
