// Package device implements Device Bound Session Credentials for browsers, on two routes below the pages' prefix. The
// browser binds its cookie's session to a private key, and later uses that key to obtain each new cookie.
//
// Browsers treat most responses as the end of the session: a 429 or a redirect logs the user out. The package therefore
// uses four: 200, 403 with a challenge, 401 (the session has ended), and 503 for every transient failure.
package device

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"net/http"
	"strings"

	"github.com/hydrastore/hydrastore/api/protocol"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

const (
	// Name is the protocol name in metrics and logs.
	Name = "device"

	// HeaderRegistration asks a browser to bind the session whose cookie is set in the same response.
	HeaderRegistration = "Secure-Session-Registration"
	// HeaderChallenge carries the challenge that the browser must sign.
	HeaderChallenge = "Secure-Session-Challenge"

	headerProof = "Secure-Session-Response"

	operationRegister = "register"
	operationRefresh  = "refresh"
)

// DefaultPrefix is the default path prefix of the device binding endpoints. A protected site's reverse proxy forwards
// everything below it.
const DefaultPrefix = protocol.BrowsersPrefix

// EndpointPaths are the endpoints at which browsers bind a session and refresh its cookie.
type EndpointPaths struct{ Register, Refresh string }

// EndpointPathsWithPrefix returns the paths below prefix, which must end in a slash.
func EndpointPathsWithPrefix(prefix string) EndpointPaths {
	return EndpointPaths{Register: prefix + "device/register", Refresh: prefix + "device/refresh"}
}

// RegistrationHeader returns the value of HeaderRegistration for a challenge. Browsers pick the first algorithm that
// they support.
func (p EndpointPaths) RegistrationHeader(challenge string) string {
	return `(ES256 RS256);path="` + p.Register + `";challenge="` + challenge + `"`
}

// Service is the part of the session service that the protocol uses.
type Service interface {
	BindDevice(context.Context, contract.Call, contract.DeviceProof) (session.IssuedSession, error)
	RefreshDevice(context.Context, contract.Call, contract.DeviceProof) (contract.DeviceResponse, error)
}

// handler serves one node. It is stateless.
type handler struct {
	paths   EndpointPaths
	service Service
	cookie  func(value string, maxAge int) *http.Cookie
}

// New returns the protocol backed by service. cookie builds the session cookie.
func New(p EndpointPaths, cookie func(value string, maxAge int) *http.Cookie, service Service) protocol.Protocol {
	h := &handler{paths: p, service: service, cookie: cookie}
	post := []string{http.MethodPost}
	return protocol.Protocol{
		Name: Name, PerSite: true, Operations: []string{operationRegister, operationRefresh},
		Routes: []protocol.Route{
			{Path: p.Register, Methods: post, Serve: h.registerDevice, Fail: errorResponse},
			{Path: p.Refresh, Methods: post, Serve: h.refreshCookie, Fail: errorResponse},
		},
	}
}

func (h *handler) registerDevice(ctx context.Context, r *protocol.Request) (protocol.Response, error) {
	issued, err := h.service.BindDevice(ctx, r.Call, contract.DeviceProof{Token: r.Header.Get(headerProof)})
	if err != nil {
		return protocol.Response{}, err
	}
	return h.boundCookieResponse(&issued, bindingIDForOrigin(r.Header.Get("Origin")), operationRegister)
}

// refreshCookie handles a browser's request for a new cookie. It reads the session ID from the URL, because the cookie
// may have expired and the binding name is the same for all sessions of an origin.
func (h *handler) refreshCookie(ctx context.Context, r *protocol.Request) (protocol.Response, error) {
	query, err := protocol.ParseForm(r.Query)
	if err != nil {
		return protocol.Response{}, session.ErrUnauthenticated()
	}
	id, err := session.ParseID(query.Get("session"))
	if err != nil {
		return protocol.Response{}, session.ErrUnauthenticated()
	}
	name := bindingIDForOrigin(r.Header.Get("Origin"))
	result, err := h.service.RefreshDevice(ctx, r.Call,
		contract.DeviceProof{Session: id, Token: r.Header.Get(headerProof)})
	if err != nil {
		return protocol.Response{}, err
	}
	if result.Challenge != "" {
		return protocol.Response{
			Status: http.StatusForbidden, ContentType: "text/plain", Operation: operationRefresh,
			Header: http.Header{HeaderChallenge: {`"` + result.Challenge + `";id="` + name + `"`}},
		}, nil
	}
	return h.boundCookieResponse(&result.IssuedSession, name, operationRefresh)
}

// bindingIDForOrigin returns the browser's name for the binding. There is one per origin, so that a new login replaces
// the previous binding; otherwise the browser could restore the previous user's cookie. Origins need distinct names,
// because a browser stores the bindings of all hosts of a site together.
func bindingIDForOrigin(origin string) string {
	sum := sha256.Sum256([]byte(strings.ToLower(origin)))
	return "hydrastore-" + hex.EncodeToString(sum[:8])
}

// cookieRefreshInstructions tell the browser which cookie to refresh, and how.
type cookieRefreshInstructions struct {
	Name        string                  `json:"session_identifier"`
	RefreshURL  string                  `json:"refresh_url"`
	Scope       deviceBindingScope      `json:"scope"`
	Credentials []deviceBoundCookieSpec `json:"credentials"`
}

type deviceBindingScope struct {
	IncludeSite bool `json:"include_site"`
}

type deviceBoundCookieSpec struct {
	Type       string `json:"type"`
	Name       string `json:"name"`
	Attributes string `json:"attributes"`
}

// boundCookieResponse returns the new cookie and the binding instructions.
func (h *handler) boundCookieResponse(
	issued *session.IssuedSession, bindingID, operation string,
) (protocol.Response, error) {
	cookie := h.cookie(issued.Key.Reveal(), int(issued.CookieLifetime.Seconds()))
	body, err := json.Marshal(cookieRefreshInstructions{
		Name: bindingID, RefreshURL: h.paths.Refresh + "?session=" + issued.ID.String(),
		Credentials: []deviceBoundCookieSpec{{Type: "cookie", Name: cookie.Name, Attributes: cookieAttributes(*cookie)}},
	})
	if err != nil {
		return protocol.Response{}, contract.ErrInternal("encode device instructions", err)
	}
	return protocol.Response{
		Status: http.StatusOK, ContentType: "application/json", Body: body, Operation: operation,
		Header: http.Header{"Set-Cookie": {cookie.String()}},
	}, nil
}

// cookieAttributes returns the cookie's attributes without its lifetime. If they differ from the actual cookie's, the
// browser refreshes before every request.
func cookieAttributes(cookie http.Cookie) string {
	cookie.Value, cookie.MaxAge = "", 0
	_, attributes, _ := strings.Cut(cookie.String(), "; ")
	return attributes
}

// errorResponse renders an error. It returns 401 only if the binding has really ended.
func errorResponse(f protocol.Failure) protocol.Response {
	status := http.StatusServiceUnavailable
	switch f.Public.Code {
	case session.CodeUnauthenticated, session.CodeForbidden, session.CodeConflict, session.CodeNotFound:
		status = http.StatusUnauthorized
	case session.CodeInvalid, session.CodeTooLarge:
		status = f.Status // browsers never send such requests
	}
	return protocol.Response{Status: status, ContentType: "text/plain", Body: []byte(f.Public.Message + "\n")}
}
