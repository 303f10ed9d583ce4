package netx

import (
	"context"
	"net/http"

	"github.com/hydrastore/hydrastore/api/protocol"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// Name is the protocol name in metrics and logs.
const Name = "netx"

// DefaultPath is the default endpoint path. NetX does not document its path.
const DefaultPath = "/x7/json"

// Limits of this protocol, in addition to those of sessions and preferences.
const (
	MaxParams  = 16
	MaxIDBytes = 256
)

// Service is the part of the session service that the protocol uses.
type Service interface {
	Login(context.Context, contract.Call, session.Login) (session.IssuedSession, error)
	Logout(context.Context, contract.Call) (session.ResponseMeta, error)
	Check(context.Context, contract.Call) (session.CheckResult, error)
	Peek(context.Context, contract.Call) (session.CheckResult, error)
	Touch(context.Context, contract.Call) (session.CheckResult, error)
	// Preferences returns the preferences of the caller's user, which all its sessions share. It touches the session.
	Preferences(context.Context, contract.Call) (contract.Preferences, error)
	// PatchPreferences changes the preferences of the caller's user and counts as a keep-alive (tickle). Preferences have
	// the same limits as attributes, and are deleted with the user.
	PatchPreferences(context.Context, contract.Call, session.AttributePatch) (session.CheckResult, error)
}

// handler serves one node. It is stateless.
type handler struct{ service Service }

// New returns the protocol, served at path and backed by service.
func New(path string, service Service) protocol.Protocol {
	r := &handler{service: service}
	return protocol.Protocol{
		Name: Name, Operations: methodNames(), RejectsCrossOrigin: true,
		Routes: []protocol.Route{
			{Path: path, Methods: []string{http.MethodPost}, Revokes: true, Serve: r.serve, Fail: errorResponse},
		},
	}
}

func (h *handler) serve(ctx context.Context, hr *protocol.Request) (protocol.Response, error) {
	request, err := parseRequest(hr.Body)
	if err != nil {
		return protocol.Response{}, &errorWithRequest{request: request, err: err}
	}
	m, known := methodTable()[request.method]
	switch {
	case !known:
		err = errMethodNotFound()
	case request.notification && m.needsResponse:
		return request.successResponse(nil, nil), nil // skip work whose result would be discarded
	default:
		c := &rpcCall{handler: h, ctx: ctx, Call: hr.Call, request: request}
		var result any
		if err = c.bindParams(m); err == nil {
			if result, err = m.run(c); err == nil {
				return request.successResponse(result, c.softErr), nil
			}
		}
	}
	return protocol.Response{}, &errorWithRequest{request: request, err: err}
}
