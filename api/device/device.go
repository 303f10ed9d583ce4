// Package device speaks Device Bound Session Credentials with browsers: two routes below the prefix of the pages. The
// browser binds the session of its cookie to a private key, and later gets the next cookie by that key.
//
// Browsers take most answers for the end: a 429 or a redirect logs a user out. So there are four: 200, 403 with a
// challenge, 401 (the session has ended), and 503 for everything that passes.
package device

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"net/http"
	"net/url"
	"strings"

	"github.com/hydrastore/hydrastore/api/protocol"
	"github.com/hydrastore/hydrastore/session"
)

const (
	// Name of the protocol, as metrics and the log have it.
	Name = "device"

	// HeaderRegistration asks a browser to bind the session of the cookie that comes with it.
	HeaderRegistration = "Secure-Session-Registration"
	// HeaderChallenge has what a browser is to sign.
	HeaderChallenge = "Secure-Session-Challenge"

	headerProof = "Secure-Session-Response"

	operationRegister = "register"
	operationRefresh  = "refresh"
)

// DefaultPrefix of Paths. Proxies of protected sites pass all that is below it on.
const DefaultPrefix = protocol.BrowsersPrefix

// Paths are where browsers bind a session, and get its next cookie.
type Paths struct{ Register, Refresh string }

// PathsBelow returns the paths below the prefix of the pages, which ends in a slash.
func PathsBelow(prefix string) Paths {
	return Paths{Register: prefix + "device/register", Refresh: prefix + "device/refresh"}
}

// Registration is the value of HeaderRegistration for a challenge. Browsers take the first algorithm that they can.
func (p Paths) Registration(challenge string) string {
	return `(ES256 RS256);path="` + p.Register + `";challenge="` + challenge + `"`
}

// Service is the part of the session service that the protocol uses.
type Service interface {
	BindDevice(context.Context, session.Call, session.DeviceProof) (session.Issued, error)
	RefreshDevice(context.Context, session.Call, session.DeviceProof) (session.DeviceAnswer, error)
}

// handler answers for one node. It holds no state of its own.
type handler struct {
	paths   Paths
	service Service
	cookie  func(value string, maxAge int) *http.Cookie
}

// New returns the protocol before service. cookie makes the session cookie.
func New(p Paths, cookie func(value string, maxAge int) *http.Cookie, service Service) protocol.Protocol {
	h := &handler{paths: p, service: service, cookie: cookie}
	post := []string{http.MethodPost}
	return protocol.Protocol{
		Name: Name, Operations: []string{operationRegister, operationRefresh},
		Routes: []protocol.Route{
			{Path: p.Register, Methods: post, Serve: h.register, Fail: fail},
			{Path: p.Refresh, Methods: post, Serve: h.refresh, Fail: fail},
		},
	}
}

func (h *handler) register(ctx context.Context, r *protocol.Request) (protocol.Response, error) {
	issued, err := h.service.BindDevice(ctx, r.Call, session.DeviceProof{Token: r.Header.Get(headerProof)})
	if err != nil {
		return protocol.Response{}, err
	}
	return h.bound(&issued, nameOf(r.Header.Get("Origin")), operationRegister)
}

// refresh knows the session from the address that the browser was given: the cookie may be gone, and the name of the
// binding is the same for all sessions of an origin.
func (h *handler) refresh(ctx context.Context, r *protocol.Request) (protocol.Response, error) {
	query, err := url.ParseQuery(r.Query)
	if err != nil {
		return protocol.Response{}, session.ErrUnauthenticated()
	}
	id, err := session.ParseID(query.Get("session"))
	if err != nil {
		return protocol.Response{}, session.ErrUnauthenticated()
	}
	name := nameOf(r.Header.Get("Origin"))
	answer, err := h.service.RefreshDevice(ctx, r.Call, session.DeviceProof{Session: id, Token: r.Header.Get(headerProof)})
	if err != nil {
		return protocol.Response{}, err
	}
	if answer.Challenge != "" {
		return protocol.Response{
			Status: http.StatusForbidden, ContentType: "text/plain", Operation: operationRefresh,
			Header: http.Header{HeaderChallenge: {`"` + answer.Challenge + `";id="` + name + `"`}},
		}, nil
	}
	return h.bound(&answer.Issued, name, operationRefresh)
}

// nameOf is what a browser calls the binding. It has one name for each origin, so that a later log-in takes the place
// of an earlier one: else the browser would keep both, and could bring the earlier user's cookie back. A browser keeps
// the bindings of all hosts of a site together, so no two origins may have the same.
func nameOf(origin string) string {
	sum := sha256.Sum256([]byte(strings.ToLower(origin)))
	return "hydrastore-" + hex.EncodeToString(sum[:8])
}

// instructions tell the browser which cookie it keeps alive, and how.
type instructions struct {
	Name        string       `json:"session_identifier"`
	RefreshURL  string       `json:"refresh_url"`
	Scope       scope        `json:"scope"`
	Credentials []credential `json:"credentials"`
}

type scope struct {
	IncludeSite bool `json:"include_site"`
}

type credential struct {
	Type       string `json:"type"`
	Name       string `json:"name"`
	Attributes string `json:"attributes"`
}

// bound answers with the next cookie.
func (h *handler) bound(issued *session.Issued, name, operation string) (protocol.Response, error) {
	cookie := h.cookie(issued.Key.Reveal(), int(issued.CookieLife.Seconds()))
	body, err := json.Marshal(instructions{
		Name: name, RefreshURL: h.paths.Refresh + "?session=" + issued.ID.String(),
		Credentials: []credential{{Type: "cookie", Name: cookie.Name, Attributes: attributes(*cookie)}},
	})
	if err != nil {
		return protocol.Response{}, session.ErrInternal("answer device", err)
	}
	return protocol.Response{
		Status: http.StatusOK, ContentType: "application/json", Body: body, Operation: operation,
		Header: http.Header{"Set-Cookie": {cookie.String()}},
	}, nil
}

// attributes are those of the cookie without its lifetime. A browser asks for a new cookie before every request where
// they are others than the cookie's.
func attributes(cookie http.Cookie) string {
	cookie.Value, cookie.MaxAge = "", 0
	_, attributes, _ := strings.Cut(cookie.String(), "; ")
	return attributes
}

// fail tells a browser that its binding is over only where that is so.
func fail(f protocol.Failure) protocol.Response {
	status := http.StatusServiceUnavailable
	switch f.Shown.Code {
	case session.CodeUnauthenticated, session.CodeForbidden, session.CodeConflict, session.CodeNotFound:
		status = http.StatusUnauthorized
	case session.CodeInvalid, session.CodeTooLarge:
		status = f.Status // what no browser sends
	}
	return protocol.Response{Status: status, ContentType: "text/plain", Body: []byte(f.Shown.Message + "\n")}
}
