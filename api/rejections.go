package api

import (
	"net/http"

	"github.com/labstack/echo/v4"

	"github.com/hydrastore/hydrastore/api/internal/httpx"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// paceRejection holds back a buffered response that tells its client to retry later, so that a flood does not return at
// once. The connections of proxies and of callers with a key also carry the requests of other users, so only their
// turns slow them down.
func (rt *router) paceRejection(r *http.Request, code session.Code) {
	if code != session.CodeThrottled && code != session.CodeOverloaded {
		return
	}
	if r.Header[echo.HeaderAuthorization] != nil || rt.addresses.IsTrustedProxy(httpx.PeerAddr(r.RemoteAddr)) {
		return
	}
	done := httpx.WaitForClient(r)
	defer done()
	if rt.rejections.Pause(r.Context()) {
		rt.awaitFailureTurn(r, rt.failureTurns)
	}
}

// paceUnavailable precedes the responses 503 and 504.
func (rt *router) paceUnavailable(r *http.Request, route string) {
	switch {
	case isCheck(r.Method, route): // a busy service must get its errors as fast as its results
		rt.awaitFailureTurn(r, rt.checkTurns)
	case !isProbe(route):
		rt.awaitFailureTurn(r, rt.failureTurns)
	}
}

// awaitFailureTurn precedes the response to a request whose wait has failed. Timeouts and disconnects can end thousands
// of waits at once. The turn has no deadline, because that would release them together again.
func (rt *router) awaitFailureTurn(r *http.Request, turns *requestTurns) {
	contract.ReleaseRequestSlots(r.Context())
	take := turns.begin(rt.subnetOf(r), rt.server.yield)
	_ = take(httpx.ConnContext(r)) // fails only if the connection is closed
}
