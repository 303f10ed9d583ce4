package rest

import (
	"crypto/rand"
	"net/http"
	"net/netip"
	"strings"

	"github.com/labstack/echo/v4"

	"github.com/hydrastore/hydrastore/api/apiv1"
	"github.com/hydrastore/hydrastore/api/internal/httpx"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

const (
	// HeaderSession carries the key of the user for whom a service calls.
	HeaderSession   = "Hydrastore-Session"
	headerClientIP  = "Hydrastore-Client-IP"
	headerUserAgent = "Hydrastore-User-Agent"
)

// subjectHeaders lists, in canonical form, the headers with which a service passes on its user's session key, IP
// address and user agent.
var subjectHeaders = [...]string{"Hydrastore-Session", "Hydrastore-Client-Ip", "Hydrastore-User-Agent"}

// call returns the caller's key and address, for routes on which a service cannot act on behalf of a user.
func (h *Handler) call(c echo.Context) (contract.Call, error) {
	for _, name := range subjectHeaders {
		if err := rejectOnBehalfOfHeader(c, name); err != nil {
			return contract.Call{}, err
		}
	}
	return h.callFromBearerOrCookie(c)
}

// rejectOnBehalfOfHeader returns an error if the request has the named header, one of those with which a service acts
// on behalf of a user.
func rejectOnBehalfOfHeader(c echo.Context, name string) error {
	if _, given := c.Request().Header[name]; given {
		return session.Invalid(strings.Replace(name, "-Ip", "-IP", 1), "is accepted only on the /v1/session routes")
	}
	return nil
}

// subject holds the headers that describe the user on whose behalf a service calls a /v1/session route.
type subject struct{ session, clientIP, userAgent *string }

// subjectCall builds the contract.Call for the /v1/session routes, where a service may act on behalf of its user.
func (h *Handler) subjectCall(c echo.Context, s subject) (contract.Call, error) {
	call, err := h.callFromBearerOrCookie(c)
	if err != nil {
		return call, err
	}
	call.Subject, err = s.toPresentedKey()
	return call, err
}

// callFromBearerOrCookie reads the caller's key from the Authorization header or, failing that, from the cookie.
func (h *Handler) callFromBearerOrCookie(c echo.Context) (contract.Call, error) {
	r := c.Request()
	call := contract.Call{
		Operator: h.Operator, NoAdminScopes: h.NoAdminScopes, UserAgent: contract.TruncateUserAgent(r.UserAgent()),
		Subnets: h.Subnets,
	}
	call.Address = h.Addresses.ClientAddr(r)
	text, presented, err := httpx.BearerToken(r.Header)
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
		call.Audience = session.SiteAudience(httpx.SiteHost(r))
	}
	if call.Key, err = session.ParseKey(text); err != nil {
		return call, errMalformedSessionKey(echo.HeaderAuthorization)
	}
	return call, nil
}

// ClassifyAuthError finds out which credential failed when a service's request has two: its own key, and its user's
// key or password. A service that mistook its own failure for its user's would log all users out.
func (h *Handler) ClassifyAuthError(c echo.Context, err error) error {
	if session.CodeOf(err) != session.CodeUnauthenticated {
		return err
	}
	call, failure := h.callFromBearerOrCookie(c)
	if failure == nil && !call.Operator {
		call.Consistency = contract.Local
		_, failure = h.Service.Identify(c.Request().Context(), call)
		if m := c.Request().Method; failure == nil && m != http.MethodGet && m != http.MethodHead {
			// A write is authenticated when it is applied, and this node may not have reached that entry, so check again with a
			// linearizable read. For a read, the node has already caught up.
			call.Consistency = contract.Linearizable
			_, failure = h.Service.Identify(c.Request().Context(), call)
		}
	}
	switch session.CodeOf(failure) {
	case "":
		return err
	case session.CodeUnauthenticated:
		if c.Request().Header.Get(echo.HeaderAuthorization) == "" {
			return errCallerKeyMissing()
		}
		return contract.ErrCallerUnauthenticated()
	}
	return failure // cannot tell which credential failed
}

// malformedSessionKeyError reports a syntactically invalid key. The caller sees the same 401 as for any invalid key.
type malformedSessionKeyError struct{ coded *session.Error }

func (e *malformedSessionKeyError) Error() string { return e.coded.Error() }
func (e *malformedSessionKeyError) Unwrap() error { return e.coded }

// errMalformedSessionKey names the header that held the key, so that a service can tell its key from its user's.
func errMalformedSessionKey(field string) error {
	err := session.ErrUnauthenticated()
	err.Field = field
	return &malformedSessionKeyError{err}
}

func (s subject) toPresentedKey() (*session.PresentedKey, error) {
	if s.session == nil {
		switch {
		case s.clientIP != nil:
			return nil, session.Invalid(headerClientIP, "is accepted only together with %s", HeaderSession)
		case s.userAgent != nil:
			return nil, session.Invalid(headerUserAgent, "is accepted only together with %s", HeaderSession)
		}
		return nil, nil
	}
	presented := &session.PresentedKey{}
	if s.clientIP != nil {
		address, err := parseAddress(headerClientIP, *s.clientIP)
		if err != nil {
			return nil, err
		}
		presented.Address = address
	}
	if s.userAgent != nil {
		presented.UserAgent = contract.TruncateUserAgent(*s.userAgent)
	}
	key, err := session.ParseKey(*s.session)
	if err != nil {
		return presented, errMalformedSessionKey(HeaderSession)
	}
	presented.Key = key
	return presented, nil
}

// randomSessionKey returns a well-formed key that matches no session. It replaces a malformed key when the service must
// still authorize the caller.
func randomSessionKey() (session.Key, error) { return session.NewKey(rand.Reader) }

// parseOptionalAddress parses a query parameter; "" gives the zero Addr.
func parseOptionalAddress(field, text string) (netip.Addr, error) {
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
func setConsistency(call *contract.Call, consistency apiv1.Consistency, minIndex string) error {
	if consistency == apiv1.ConsistencyLocal {
		call.Consistency = contract.Local
	}
	if minIndex != "" && !isLogPositionToken(minIndex) {
		return session.Invalid("min_index", "must be the value of a Hydrastore-Index header: <history>:<index>")
	}
	call.MinIndex = session.LogPosition(minIndex)
	return nil
}

func isLogPositionToken(text string) bool {
	const maxLen = 128
	history, index, found := strings.Cut(text, ":")
	if !found || len(text) > maxLen {
		return false
	}
	validHistory := history != "" && strings.Trim(history, httpx.TokenAlphabet) == ""
	validIndex := index != "" && strings.Trim(index, "0123456789") == ""
	return validHistory && validIndex
}
