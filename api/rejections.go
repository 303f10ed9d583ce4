package api

import (
	"context"
	"net/http"
	"runtime"
	"time"

	"github.com/labstack/echo/v4"

	"github.com/hydrastore/hydrastore/api/internal/httpx"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
	"github.com/hydrastore/hydrastore/session"
)

// maxRejectionTurnWait bounds the wait of a rejection for its turn. It equals the longest pause of a direct client.
const maxRejectionTurnWait = time.Second

// newRejectionTurns returns one turn for each processor: a single flow gets half of the slots.
func newRejectionTurns() *fairqueue.Semaphore {
	return fairqueue.NewSemaphore(2*runtime.GOMAXPROCS(0), "rejections")
}

// paceRejection holds back a buffered response that tells its client to retry later, so that a flood does not return at
// once. The connections of proxies and of callers with a key also carry the requests of other users, so they wait only
// while other goroutines want the processors. They are not spared, because the key need not be valid.
func (rt *router) paceRejection(r *http.Request, code session.Code) {
	if code != session.CodeThrottled && code != session.CodeOverloaded {
		return
	}
	done := httpx.WaitForClient(r)
	defer done()
	isShared := r.Header[echo.HeaderAuthorization] != nil || rt.addresses.IsTrustedProxy(httpx.PeerAddr(r.RemoteAddr))
	if !isShared {
		rt.rejections.Pause(r.Context())
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), 2*maxRejectionTurnWait) // TakeTurn waits for half of it
	defer cancel()
	_ = rt.rejectionTurns.TakeTurn(ctx, "shared", rt.server.yield) // without a turn, the response is sent all the same
}
