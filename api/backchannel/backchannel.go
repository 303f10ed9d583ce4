// Package backchannel revokes sessions when an identity provider logs their user out. It implements the receiving side
// of OpenID Connect Back-Channel Logout 1.0 as a protocol of the API server.
//
// The provider sends a signed token; the signature authenticates it, so no key is needed. Package idp verifies the
// token. The state machine finds the sessions and detects replayed tokens. Only a token's issuer is ever logged.
package backchannel

import (
	"context"
	"encoding/json"
	"mime"
	"net/http"

	"github.com/hydrastore/hydrastore/api/idp"
	"github.com/hydrastore/hydrastore/api/protocol"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

const (
	// Name is the protocol name in metrics and logs.
	Name = "backchannel"
	// Path, appended to the cluster's address, is the back-channel logout URI to register with an identity provider.
	Path = "/backchannel-logout"

	operationLogout = "logout"
	contentJSON     = "application/json"
)

// Service is the part of the session service that the protocol uses.
type Service interface {
	RevokeIdentity(context.Context, contract.Call, contract.ProviderLogout) (session.RevokeResult, error)
}

// handler serves one node.
type handler struct {
	service   Service
	providers *idp.Providers
}

// New returns the protocol backed by service.
func New(providers *idp.Providers, service Service) protocol.Protocol {
	h := &handler{service: service, providers: providers}
	return protocol.Protocol{
		Name: Name, Operations: []string{operationLogout},
		Routes: []protocol.Route{
			{Path: Path, Methods: []string{http.MethodPost}, Revokes: true, Serve: h.serve, Fail: errorResponse},
		},
	}
}

func (h *handler) serve(ctx context.Context, r *protocol.Request) (protocol.Response, error) {
	text, err := parseLogoutForm(r)
	if err != nil {
		return protocol.Response{}, err
	}
	end, err := h.providers.VerifyLogoutToken(ctx, text, r.Call.Address)
	if err != nil {
		return protocol.Response{}, err
	}
	// The signature has authenticated the provider, so no key is required.
	call := contract.Call{Operator: true, Address: r.Call.Address}
	if _, err := h.service.RevokeIdentity(ctx, call, *end); err != nil {
		return protocol.Response{}, err
	}
	return jsonResponse(http.StatusOK, struct{}{}), nil
}

// parseLogoutForm extracts the logout token from a request's form.
func parseLogoutForm(r *protocol.Request) (string, error) {
	if kind, _, err := mime.ParseMediaType(r.Header.Get("Content-Type")); err != nil ||
		kind != "application/x-www-form-urlencoded" {
		return "", session.Invalid("logout_token",
			"send a form (application/x-www-form-urlencoded) with the field logout_token")
	}
	form, err := protocol.ParseForm(string(r.Body))
	if err != nil || len(form["logout_token"]) != 1 {
		return "", session.Invalid("logout_token", "the form needs the field logout_token, once")
	}
	return form.Get("logout_token"), nil
}

// errorResponse responds as section 2.8 of the specification requires: 400 for every failure, unless HTTP prescribes
// another status.
func errorResponse(f protocol.Failure) protocol.Response {
	status := http.StatusBadRequest
	switch f.Status {
	case http.StatusMethodNotAllowed, http.StatusRequestEntityTooLarge, http.StatusUnsupportedMediaType:
		status = f.Status
	}
	code := "invalid_request"
	if f.Status >= http.StatusInternalServerError {
		code = "temporarily_unavailable"
	}
	return jsonResponse(status, struct {
		Error       string `json:"error"`
		Description string `json:"error_description"`
	}{code, f.Public.Message})
}

func jsonResponse(status int, body any) protocol.Response {
	text, _ := json.Marshal(body) // strings always encode
	return protocol.Response{
		Status: status, ContentType: contentJSON, Body: text, Operation: operationLogout,
		Header: http.Header{"Cache-Control": {"no-store"}},
	}
}
