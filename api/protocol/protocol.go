// Package protocol defines the interface between the API server and the protocols other than REST.
//
// A protocol translates requests into service calls and encodes the responses. The server handles the rest: the
// listener and its limits, client addresses, request ids, errors and panics, metrics and logging. A protocol does not
// see the net/http request, and the server does not parse the protocol.
package protocol

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// BrowsersPrefix is the default path prefix that protected sites forward to the server, for pages and device binding.
const BrowsersPrefix = "/.hydrastore/"

// ConsolePath is the root of the admin console. Only the protocol named ConsoleName may be mounted at or below it.
const (
	ConsolePath = "/console"
	ConsoleName = "console"
)

// Protocol is a set of routes that the server mounts on the public listener. It must not be modified afterwards.
type Protocol struct {
	// Name is used as a metric label and log attribute. It consists of lower-case letters.
	Name   string
	Routes []Route
	// PerSite gives the protocol's calls the audience of the requested site. Otherwise their audience is Name, for which
	// session.Audience.Scopes must grant scopes if the protocol accepts keys.
	PerSite bool
	// RejectsCrossOrigin makes the server reject, with CodeForbidden, a POST that a page of any other origin can have a
	// browser send. A protocol that checks passwords needs it, or its own check of Request.SameOrigin: such a page could
	// otherwise get the logins from its visitor's address throttled.
	RejectsCrossOrigin bool
	// Operations lists the valid values of Response.Operation. Others are counted as "other", so that clients cannot
	// create metric series.
	Operations []string
}

// Route is one path. The protocol also renders the error for methods that are not in Methods.
type Route struct {
	// Path is a literal path without parameters. It must not be one of ReservedPaths.
	Path string
	// Below also matches all paths below Path.
	Below   bool
	Methods []string
	// Revokes says that a POST can be a logout or revocation. Every POST then continues if its client disconnects, so a
	// login needs CancelOnDisconnect. The requests of a client that abandons a flood of them do not continue.
	Revokes bool
	// Serve handles a request. It is called concurrently and must not retain Request.Body. ctx is canceled when the client
	// disconnects, except as Revokes says.
	Serve func(ctx context.Context, r *Request) (Response, error)
	// Fail renders an error returned by Serve, or one that the server raised before calling Serve. It cannot fail.
	Fail func(f Failure) Response
}

// Request is a request as parsed by the server.
type Request struct {
	Method string
	// Origin is the scheme, host and port that the client asked for, as far as the proxy reports them. It is unverified.
	Origin string
	Query  string // raw, without "?"
	Header http.Header
	Body   []byte // complete, within the server's limit
	ID     string // as in the log and in X-Request-Id
	// Call holds the client's address and user agent, and the audience. It has no key: the protocol extracts that.
	Call contract.Call
	// Cookie is the key in the browser's session cookie, or zero if it is absent or malformed. Check SameOrigin before
	// using it for a write.
	Cookie session.Key
	// SameOrigin is true if a page of the same host sent the request. If false, the request may be cross-origin.
	SameOrigin bool
	// SetupError is a deployment error that a login page must report instead of asking for a password; "" = none.
	SetupError SetupError
	Redis      RedisEndpoint
	// ReserveMemory charges the listener's budget for results that a handler collects from several calls of the service.
	// It has no effect on a request without a body. Errors: CodeOverloaded.
	ReserveMemory func(bytes int) error
}

// SetupError is a deployment error that is visible in a request.
type SetupError string

// The setup errors.
const (
	PlainHTTP      SetupError = "plain_http"      // the browser would reject the session cookie
	UntrustedProxy SetupError = "untrusted_proxy" // the sender is a proxy that is missing from api.trusted_proxies
)

// Failure is an error to be rendered for the client.
type Failure struct {
	// Err is the original error, for errors.As. Its text may contain internals and secrets and must not reach clients.
	Err error
	// Public is the client-facing error, with session keys and internal causes removed.
	Public *session.Error
	// Status is the status that REST would return, including those that HTTP prescribes (405, 413, 415).
	Status int
}

// Response is a complete response.
type Response struct {
	Status      int
	ContentType string
	Header      http.Header // additional headers; may be nil
	Body        []byte
	// Cookie holds the key to set in the session cookie. A zero key deletes the cookie; nil leaves it unchanged. The
	// cookie is set only for same-origin requests.
	Cookie *session.IssuedSession
	// BrowserVerified also sets Cookie for a cross-origin request. The protocol must have verified that this browser began
	// the login; otherwise another site could log it in as an attacker.
	BrowserVerified bool
	// Operation is the requested operation, if known, for metrics and logs.
	Operation string
	// Err is a failure that the protocol reported in this response itself, or nil. The server counts and logs it.
	Err error
}

// OtherOperation is the label for requests whose operation is unknown.
const OtherOperation = "other"

// Validate returns all errors in the definition, joined.
func (p Protocol) Validate() error {
	var errs []error
	if p.Name == "" || strings.Trim(p.Name, "abcdefghijklmnopqrstuvwxyz") != "" {
		errs = append(errs, fmt.Errorf("protocol %q: the name must consist of lower-case letters", p.Name))
	}
	if len(p.Routes) == 0 {
		errs = append(errs, fmt.Errorf("protocol %s has no route", p.Name))
	}
	for _, r := range p.Routes {
		if err := ValidatePath(r.Path); err != nil && !p.isConsolePath(r.Path) {
			errs = append(errs, fmt.Errorf("protocol %s: %w", p.Name, err))
		}
		if len(r.Methods) == 0 || r.Serve == nil || r.Fail == nil {
			errs = append(errs, fmt.Errorf("protocol %s: the route %s lacks Methods, Serve or Fail", p.Name, r.Path))
		}
	}
	return errors.Join(errs...)
}

func (p Protocol) isConsolePath(path string) bool {
	return p.Name == ConsoleName && (path == ConsolePath || strings.HasPrefix(path, ConsolePath+"/"))
}

// ReservedPaths returns the server's paths. Those that end in a slash include everything below them.
func ReservedPaths() []string {
	return []string{"/v1", "/v1/", "/livez", "/readyz", "/metrics", "/openapi.yaml", ConsolePath, ConsolePath + "/"}
}

// ValidatePath returns an error if a protocol cannot be mounted at path.
func ValidatePath(path string) error {
	const limit = 128
	segments := strings.Split(path, "/")
	switch {
	case len(path) > limit:
		return fmt.Errorf("a path has at most %d bytes", limit)
	case len(path) < 2 || segments[0] != "" || strings.Trim(path,
		"abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-._~/") != "":
		return fmt.Errorf(
			"the path %q must begin with a slash and have letters, digits, '-', '.', '_', '~' and '/' behind it",
			path,
		)
	case slices.ContainsFunc(segments[1:], func(s string) bool { return s == "" || s == "." || s == ".." }):
		return fmt.Errorf("the path %q must not end with a slash, nor have empty parts, '.' or '..'", path)
	}
	for _, reserved := range ReservedPaths() {
		belowReserved := strings.HasSuffix(reserved, "/") && strings.HasPrefix(path, reserved)
		if path == reserved || belowReserved {
			return fmt.Errorf("the path %q belongs to the server", path)
		}
	}
	return nil
}

// ConsoleCookie is the name of the console's session cookie, which is separate from the cookie of protected sites. Its
// prefix keeps sibling hosts from setting it.
const ConsoleCookie = "__Host-hydrastore-console"

// HandoffCookie is the name of the cookie that binds a hand-off from the login host to the browser that began it.
const HandoffCookie = "__Host-hydrastore-handoff"

// IsEmbedded reports whether a browser has marked a request as anything but the navigation of a window (W3C Fetch
// Metadata).
func IsEmbedded(h http.Header) bool {
	destination := h.Get("Sec-Fetch-Dest")
	return destination != "" && destination != "document"
}
