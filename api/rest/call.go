package rest

import (
	"crypto/rand"
	"net/http"
	"net/netip"
	"strings"

	"github.com/labstack/echo/v4"

	"github.com/hydrastore/hydrastore/api/apiv1"
	"github.com/hydrastore/hydrastore/api/internal/httpx"
	"github.com/hydrastore/hydrastore/session"
)

const (
	// HeaderSession carries the key of the user for whom a service calls.
	HeaderSession   = "Hydrastore-Session"
	headerClientIP  = "Hydrastore-Client-IP"
	headerUserAgent = "Hydrastore-User-Agent"
)

// subjectHeaders as http.Header keys them.
var subjectHeaders = [...]string{"Hydrastore-Session", "Hydrastore-Client-Ip", "Hydrastore-User-Agent"}

// call says who asks and from where, on the routes where a caller speaks for itself alone.
func (h *Handler) call(c echo.Context) (session.Call, error) {
	for _, name := range subjectHeaders {
		if err := refuseHeader(c, name); err != nil {
			return session.Call{}, err
		}
	}
	return h.ownCall(c)
}

// refuseHeader holds a subject header to the routes where it means something.
func refuseHeader(c echo.Context, name string) error {
	if _, given := c.Request().Header[name]; given {
		return session.Invalid(strings.Replace(name, "-Ip", "-IP", 1), "is taken on the /v1/session routes only")
	}
	return nil
}

// subject is what the subject headers of the /v1/session routes say.
type subject struct{ session, clientIP, userAgent *string }

// subjectCall is call on the /v1/session routes, where a service may ask for its user.
func (h *Handler) subjectCall(c echo.Context, s subject) (session.Call, error) {
	call, err := h.ownCall(c)
	if err != nil {
		return call, err
	}
	call.Subject, err = s.presented()
	return call, err
}

// ownCall reads the caller's own key, from Authorization or else from the cookie.
func (h *Handler) ownCall(c echo.Context) (session.Call, error) {
	r := c.Request()
	call := session.Call{Operator: h.Operator, UserAgent: session.CutUserAgent(r.UserAgent())}
	call.Address = h.Addresses.Client(r)
	text, presented, err := httpx.Bearer(r.Header)
	if err != nil {
		return call, err
	}
	if !presented {
		if text, presented = h.Cookies.Value(r); !presented {
			return call, nil
		}
		if err := h.Cookies.CheckOrigin(r); err != nil {
			return call, err
		}
	}
	if call.Key, err = session.ParseKey(text); err != nil {
		return call, garbled(echo.HeaderAuthorization)
	}
	return call, nil
}

// AttributeAuthError finds out which credential failed when a service's request has two: its own key, and its user's
// key or password. A service that mistook its own failure for its user's would log all users out.
func (h *Handler) AttributeAuthError(c echo.Context, err error) error {
	if session.CodeOf(err) != session.CodeUnauthenticated {
		return err
	}
	call, failure := h.ownCall(c)
	if failure == nil && !call.Operator {
		call.Consistency = session.Local
		_, failure = h.Service.Identify(c.Request().Context(), call)
		if m := c.Request().Method; failure == nil && m != http.MethodGet && m != http.MethodHead {
			// A write is refused by the log, of which this node may not have heard all. A read has brought it up to date.
			call.Consistency = session.Linearizable
			_, failure = h.Service.Identify(c.Request().Context(), call)
		}
	}
	switch session.CodeOf(failure) {
	case "":
		return err
	case session.CodeUnauthenticated:
		if c.Request().Header.Get(echo.HeaderAuthorization) == "" {
			return session.ErrCallerKeyMissing()
		}
		return session.ErrCaller()
	}
	return failure // it is not known whose
}

// garbledKey is a key that opens nothing by its very form. To the caller it is the 401 of every such key.
type garbledKey struct{ coded *session.Error }

func (e *garbledKey) Error() string { return e.coded.Error() }
func (e *garbledKey) Unwrap() error { return e.coded }

// garbled names where the key came from, so that a service knows whether it is its own or its user's.
func garbled(field string) error {
	err := session.ErrUnauthenticated()
	err.Field = field
	return &garbledKey{err}
}

func (s subject) presented() (*session.Presented, error) {
	if s.session == nil {
		switch {
		case s.clientIP != nil:
			return nil, session.Invalid(headerClientIP, "is taken together with %s only", HeaderSession)
		case s.userAgent != nil:
			return nil, session.Invalid(headerUserAgent, "is taken together with %s only", HeaderSession)
		}
		return nil, nil
	}
	presented := &session.Presented{}
	if s.clientIP != nil {
		address, err := parseAddress(headerClientIP, *s.clientIP)
		if err != nil {
			return nil, err
		}
		presented.Address = address
	}
	if s.userAgent != nil {
		presented.UserAgent = session.CutUserAgent(*s.userAgent)
	}
	key, err := session.ParseKey(*s.session)
	if err != nil {
		return presented, garbled(HeaderSession)
	}
	presented.Key = key
	return presented, nil
}

// unknownKey returns a well-formed key that opens nothing, in the place of garbage, where the service must still judge
// the caller.
func unknownKey() (session.Key, error) { return session.NewKey(rand.Reader) }

// optionalAddress parses a query parameter; "" gives the zero Addr.
func optionalAddress(field, text string) (netip.Addr, error) {
	if text == "" {
		return netip.Addr{}, nil
	}
	return parseAddress(field, text)
}

func parseAddress(field, text string) (netip.Addr, error) {
	address, err := netip.ParseAddr(text)
	if err != nil || address.Zone() != "" {
		return netip.Addr{}, session.Invalid(field, "must be an IPv4 or IPv6 address, without port and zone")
	}
	return address.Unmap(), nil
}

// setConsistency applies the parameters that every read has.
func setConsistency(call *session.Call, consistency apiv1.Consistency, minIndex string) error {
	if consistency == apiv1.ConsistencyLocal {
		call.Consistency = session.Local
	}
	if minIndex != "" && !isIndexToken(minIndex) {
		return session.Invalid("min_index", "must be what a Hydrastore-Index header said: <history>:<index>")
	}
	call.MinIndex = session.IndexToken(minIndex)
	return nil
}

func isIndexToken(text string) bool {
	const most = 128
	history, index, found := strings.Cut(text, ":")
	return found && len(text) <= most && history != "" && index != "" &&
		strings.Trim(history, httpx.TokenAlphabet) == "" && strings.Trim(index, "0123456789") == ""
}
