package rest

import (
	"context"
	"time"

	"github.com/labstack/echo/v4"

	"github.com/hydrastore/hydrastore/api/apiv1"
	"github.com/hydrastore/hydrastore/api/forwardauth"
	"github.com/hydrastore/hydrastore/api/internal/httpx"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
)

// Service is the part of the session service that the REST API exposes.
type Service interface {
	contract.Sessions
	contract.DeviceBinder
	contract.Users
	contract.Policies
	contract.Applications
	contract.Events
	contract.AdminReports
	contract.Cluster
	contract.Backups
	contract.Migrations
	contract.StateWaiter
	Identify(context.Context, contract.Call) (contract.IdentifyResult, error)
	// Ready returns nil if a linearizable request, or with local a local read, would be served. It never blocks.
	Ready(local bool) error
}

// Handler serves the REST API on one listener. Its fields must not change after the first request. Those without a
// comment are described in api.Config.
type Handler struct {
	Service       Service
	Operator      bool                       // the listener is the operator socket, whose callers are admins without a key
	NoAdminScopes bool                       // see contract.Call
	Addresses     httpx.AddressResolver      // resolves client addresses
	Cookies       httpx.SessionCookieManager // the session cookie
	Budget        *httpx.BodyMemoryBudget    // memory for request and response bodies

	MaxBodyBytes, MaxKeylessBodyBytes int64
	ReadTimeout, WriteTimeout         time.Duration

	RedisPort    int
	RedisTLS     bool
	OperatorHost string

	Subnets *fairqueue.AuthenticatedSubnets // for contract.Call

	Stopping      context.Context                                   // ends event streams when the listeners close
	Ready         func(local bool) error                            // Service.Ready, or an error while the node drains
	Metrics       *Scraper                                          // serves /metrics; nil = another listener does
	Index         *apiv1.ServiceIndex                               // the response to GET /; nil redirects to /console
	Document      []byte                                            // openapi.yaml
	DocumentSlots *fairqueue.Semaphore                              // for sending Document, by subnet
	EventSlots    *fairqueue.Semaphore                              // for encoding the events of streams
	ForwardAuth   func(echo.Context, apiv1.ForwardAuthParams) error // serves /v1/forward-auth
}

// Register adds all routes to e.
func (h *Handler) Register(e *echo.Echo) {
	h.registerOperations(e)
	// HAProxy's `option httpchk` uses OPTIONS.
	e.OPTIONS(PathLivez, h.serveLivez)
	e.OPTIONS(PathReadyz, h.serveReadyz)
	// Accept every method: some proxies call forward auth with the method of the original request.
	e.RouteNotFound(forwardauth.Path, h.serveForwardAuth)
}

func (h *Handler) forwardAuth(c echo.Context, p apiv1.ForwardAuthParams) error {
	return h.ForwardAuth(c, p)
}
