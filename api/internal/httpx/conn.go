package httpx

import (
	"context"
	"net/http"

	"github.com/labstack/echo/v4"

	"github.com/hydrastore/hydrastore/internal/connlimit"
)

type limitedConnKey struct{}

// WithLimitedConn returns the context for the requests of conn, which may be nil.
func WithLimitedConn(ctx context.Context, conn *connlimit.Conn) context.Context {
	return context.WithValue(ctx, limitedConnKey{}, conn)
}

// waitForClient lets the connection limit evict the request's connection, until the caller calls done.
func waitForClient(r *http.Request) (done func()) {
	conn, _ := r.Context().Value(limitedConnKey{}).(*connlimit.Conn)
	if conn == nil {
		return func() {}
	}
	conn.BeginWait()
	return conn.EndWait
}

// AbandonBody closes an HTTP/1 connection after the response, because net/http would otherwise wait for the unread body
// before it responds. It still waits for the body before it closes, so the connection is evictable from now on.
func AbandonBody(c echo.Context) {
	if r := c.Request(); r.ProtoMajor == 1 {
		c.Response().Header().Set(echo.HeaderConnection, "close")
		waitForClient(r)
	}
}
