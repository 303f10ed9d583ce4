// Package backchannel ends people's sessions when their identity provider has logged them out: it is the receiving side
// of OpenID Connect Back-Channel Logout 1.0, as a protocol of the API's server.
//
// The provider sends a signed token. Its signature proves who asks, so there is no key. go-oidc verifies the signature
// and most claims; this package adds what that leaves out (token.go). Sessions are found, and tokens counted, by the
// state machine. No part of a token but its issuer reaches a log.
package backchannel

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"mime"
	"net/http"
	"net/url"
	"slices"

	"github.com/hydrastore/hydrastore/api/protocol"
	"github.com/hydrastore/hydrastore/session"
)

const (
	// Name of the protocol, as metrics and the log have it.
	Name = "backchannel"
	// Path is what an identity provider is given as the client's back-channel log-out URI, behind the cluster's address.
	Path = "/backchannel-logout"

	operationLogout = "logout"
	contentJSON     = "application/json"
)

// Service is the part of the session service that the protocol uses.
type Service interface {
	EndIdentity(context.Context, session.Call, session.IdentityEnd) (session.Revoked, error)
}

// handler answers for one node.
type handler struct {
	service   Service
	providers []*provider
	logger    *slog.Logger
}

// New returns the protocol before service. c is valid.
func New(c Config, service Service) protocol.Protocol {
	h := &handler{service: service, providers: newProviders(c), logger: c.Logger}
	if h.logger == nil {
		h.logger = slog.Default()
	}
	return protocol.Protocol{
		Name: Name, Operations: []string{operationLogout},
		Routes: []protocol.Route{{Path: Path, Methods: []string{http.MethodPost}, Serve: h.serve, Fail: fail}},
	}
}

func (h *handler) serve(ctx context.Context, r *protocol.Request) (protocol.Response, error) {
	text, err := tokenIn(r)
	if err != nil {
		return protocol.Response{}, err
	}
	issuer, err := issuerOf(text)
	if err != nil {
		return protocol.Response{}, err
	}
	at := slices.IndexFunc(h.providers, func(p *provider) bool { return p.issuer == issuer })
	if at < 0 {
		return protocol.Response{}, refuse("the token's issuer is not among oidc.issuers")
	}
	p := h.providers[at]
	end, err := p.verify(ctx, text)
	if err != nil {
		if session.CodeOf(err) == session.CodeUnavailable {
			h.logger.Warn("an identity provider has logged somebody out, and its keys cannot be read to verify that",
				slog.String("issuer", p.issuer), slog.Any("error", errors.Unwrap(err)))
		}
		return protocol.Response{}, err
	}
	// The provider has proved itself by its signature, so no key is asked for.
	call := session.Call{Operator: true, Address: r.Call.Address}
	if _, err := h.service.EndIdentity(ctx, call, *end); err != nil {
		return protocol.Response{}, err
	}
	return answer(http.StatusOK, struct{}{}), nil
}

// tokenIn finds the token in a request's form.
func tokenIn(r *protocol.Request) (string, error) {
	if kind, _, err := mime.ParseMediaType(r.Header.Get("Content-Type")); err != nil ||
		kind != "application/x-www-form-urlencoded" {
		return "", refuse("send a form (application/x-www-form-urlencoded) with the field logout_token")
	}
	form, err := url.ParseQuery(string(r.Body))
	if err != nil || len(form["logout_token"]) != 1 {
		return "", refuse("the form needs the field logout_token, once")
	}
	return form.Get("logout_token"), nil
}

// refuse says what is wrong with a request. No text has anything of the token in it.
func refuse(text string) error { return session.Invalid("logout_token", "%s", text) }

// fail answers as section 2.8 of the specification says: 400 whatever has failed, unless HTTP itself has a word for it.
func fail(f protocol.Failure) protocol.Response {
	status := http.StatusBadRequest
	switch f.Status {
	case http.StatusMethodNotAllowed, http.StatusRequestEntityTooLarge, http.StatusUnsupportedMediaType:
		status = f.Status
	}
	code := "invalid_request"
	if f.Status >= http.StatusInternalServerError {
		code = "temporarily_unavailable"
	}
	return answer(status, struct {
		Error       string `json:"error"`
		Description string `json:"error_description"`
	}{code, f.Shown.Message})
}

func answer(status int, body any) protocol.Response {
	text, _ := json.Marshal(body) // strings always encode
	return protocol.Response{
		Status: status, ContentType: contentJSON, Body: text, Operation: operationLogout,
		Header: http.Header{"Cache-Control": {"no-store"}},
	}
}
