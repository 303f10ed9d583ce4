package api

import (
	"context"
	"log/slog"
	"net/http"
	"net/netip"
	"runtime"

	"github.com/hydrastore/hydrastore/internal/clientnet"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
)

// A short request can cost milliseconds, for example for a signature. So every request except a check takes a turn
// whenever it becomes runnable: once it is complete, and after each read index. Routes need no code for that.

// requestTurns is the number of turns of each processor, of which one subnet gets half. Requests of 5 ms then keep
// other goroutines waiting for 40 ms.
const requestTurns = 16

func newRequestTurns() *fairqueue.Semaphore {
	return fairqueue.NewSemaphore(requestTurns*runtime.GOMAXPROCS(0), "requests from this subnet")
}

// subnetOf returns the subnet of a request's client. Behind a trusted proxy, that is not the connection's.
func (rt *router) subnetOf(r *http.Request) netip.Addr {
	return clientnet.Subnet(rt.addresses.ClientAddr(r))
}

// withTurns returns ctx with the turns of the request's subnet.
func (rt *router) withTurns(ctx context.Context, r *http.Request) context.Context {
	flow := rt.subnetOf(r).String()
	return contract.WithTurns(ctx, func(ctx context.Context) error {
		err := rt.requestTurns.TakeTurn(ctx, flow, rt.server.yield)
		if err != nil && ctx.Err() == nil { // the client is still waiting
			rt.shedLog.Log(rt.server.config.Logger, slog.LevelWarn, "shed",
				"overloaded: rejecting the requests of a subnet that exceeds its share", "subnet", flow)
		}
		return err
	})
}
