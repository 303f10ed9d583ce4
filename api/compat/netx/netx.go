package netx

import (
	"context"
	"net/http"

	"github.com/hydrastore/hydrastore/api/protocol"
	"github.com/hydrastore/hydrastore/session"
)

// Name of the protocol, as metrics and the log have it.
const Name = "netx"

// DefaultPath of the endpoint. NetX does not document its own.
const DefaultPath = "/x7/json"

// The limits of this protocol, beside those of sessions and preferences.
const (
	MaxParams  = 16
	MaxIDBytes = 256
)

// Service is the part of the session service that the protocol uses.
type Service interface {
	Login(context.Context, session.Call, session.Login) (session.Issued, error)
	Logout(context.Context, session.Call) (session.Meta, error)
	Check(context.Context, session.Call) (session.Checked, error)
	Look(context.Context, session.Call) (session.Checked, error)
	Touch(context.Context, session.Call) (session.Checked, error)
	// Preferences are what the called session's user has chosen for itself, in whichever session; reading them is a use.
	Preferences(context.Context, session.Call) (session.Preferences, error)
	// PatchPreferences changes them and is a tickle. They have the limits of attributes, and go with their user.
	PatchPreferences(context.Context, session.Call, session.AttributePatch) (session.Checked, error)
}

// handler answers for one node. It holds no state of its own.
type handler struct{ service Service }

// New returns the protocol at path before service.
func New(path string, service Service) protocol.Protocol {
	r := &handler{service: service}
	return protocol.Protocol{
		Name: Name, Operations: methodNames(),
		Routes: []protocol.Route{{Path: path, Methods: []string{http.MethodPost}, Serve: r.serve, Fail: fail}},
	}
}

func (r *handler) serve(ctx context.Context, hr *protocol.Request) (protocol.Response, error) {
	request, err := parseRequest(hr.Body)
	if err != nil {
		return protocol.Response{}, &failure{request: request, err: err}
	}
	m, known := methods()[request.method]
	switch {
	case !known:
		err = errNoMethod()
	case request.notification && m.needsAnswer:
		return request.succeed(nil, nil), nil // what nobody hears of is not begun
	default:
		c := &call{handler: r, ctx: ctx, Call: hr.Call, request: request}
		var result any
		if err = c.bind(m); err == nil {
			if result, err = m.run(c); err == nil {
				return request.succeed(result, c.told), nil
			}
		}
	}
	return protocol.Response{}, &failure{request: request, err: err}
}
