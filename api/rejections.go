package api

import (
	"net/http"

	"github.com/labstack/echo/v4"

	"github.com/hydrastore/hydrastore/api/internal/httpx"
	"github.com/hydrastore/hydrastore/session"
)

// paceRejection holds back a buffered response that tells its client to retry later, while the listener sends many of
// them. It spares proxies and callers with a key: their connections may also carry the requests of other users.
func (rt *router) paceRejection(r *http.Request, code session.Code) {
	if code != session.CodeThrottled && code != session.CodeOverloaded {
		return
	}
	if r.Header[echo.HeaderAuthorization] != nil || rt.addresses.IsTrustedProxy(httpx.PeerAddr(r.RemoteAddr)) {
		return
	}
	done := httpx.WaitForClient(r)
	defer done()
	rt.rejections.Pause(r.Context())
}
