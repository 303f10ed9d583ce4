package rest

import (
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/labstack/echo/v4"

	"github.com/hydrastore/hydrastore/api/apiv1"
	"github.com/hydrastore/hydrastore/session"
)

// paramBinder parses the parameters of one request. err holds the first error; values read after it are meaningless.
type paramBinder struct {
	request *http.Request
	context echo.Context
	query   []queryParameter
	err     error
	// unknownIgnored skips query parameters that the operation does not know.
	unknownIgnored bool
}

type queryParameter struct{ name, value string }

// bind rejects unknown, duplicate and empty query parameters. An ignored misspelled filter would select everything.
func bind(c echo.Context, knownParams ...string) paramBinder {
	b := paramBinder{request: c.Request(), context: c}
	b.readQuery(knownParams)
	return b
}

// bindKnown is bind for health checks and ignores unknown parameters. Some load balancers add their own, and a 400
// would take the node out of service.
func bindKnown(c echo.Context, knownParams ...string) paramBinder {
	b := paramBinder{request: c.Request(), context: c, unknownIgnored: true}
	b.readQuery(knownParams)
	return b
}

func (b *paramBinder) readQuery(known []string) {
	for rest := b.request.URL.RawQuery; rest != "" && b.err == nil; {
		var pair string
		pair, rest, _ = strings.Cut(rest, "&")
		b.addQueryPair(pair, known)
	}
}

// addQueryPair parses one name=value pair. It avoids url.ParseQuery, which allocates a map and a slice per parameter.
func (b *paramBinder) addQueryPair(pair string, known []string) {
	name, value, _ := strings.Cut(pair, "=")
	name, nameErr := url.QueryUnescape(name)
	value, valueErr := url.QueryUnescape(value)
	if b.unknownIgnored && !slices.Contains(known, name) {
		return
	}
	if nameErr != nil || valueErr != nil || strings.Contains(pair, ";") {
		b.recordError(session.Invalid("query",
			"the query is not well-formed: every parameter is name=value with percent-escapes, joined by '&'"))
		return
	}
	if err := checkQueryParameter(name, value, known); err != nil {
		b.recordError(err)
		return
	}
	for _, earlier := range b.query {
		if earlier.name == name {
			b.recordError(session.Invalid(name, "given more than once"))
		}
	}
	b.query = append(b.query, queryParameter{name, value})
}

func checkQueryParameter(name, value string, known []string) *session.Error {
	switch {
	case !slices.Contains(known, name):
		return session.Invalid(sanitizeFieldName(name), "unknown query parameter; this route takes %s", joinNames(known))
	case value == "":
		return session.Invalid(name, "is empty: leave it out or give it a value")
	case !utf8.ValidString(value):
		return session.Invalid(name, "is not valid UTF-8")
	}
	return nil
}

func (b *paramBinder) path(name string) string {
	value := b.context.Param(name)
	if b.request.URL.RawPath != "" { // the router matched the escaped path, so the parameter is escaped too
		unescaped, err := url.PathUnescape(value)
		if err != nil {
			b.recordError(session.Invalid(name, "has a wrong percent-escape"))
		}
		value = unescaped
	}
	if value == "" || !utf8.ValidString(value) {
		b.recordError(session.Invalid(name, "must be valid UTF-8 and not empty"))
	}
	return value
}

// queryString stores a string parameter in to; "" if it is absent. oneOf lists the values of an enumeration.
func queryString[S ~string](b *paramBinder, to *S, name string, oneOf ...string) {
	value, given := b.lookupQuery(name)
	if given && len(oneOf) > 0 && !slices.Contains(oneOf, value) {
		b.recordError(session.Invalid(name, "must be %s", joinNames(oneOf)))
	}
	*to = S(value)
}

func (b *paramBinder) queryBoolean(name string) bool {
	var value string
	queryString(b, &value, name)
	if value != "" && value != "true" && value != "false" {
		b.recordError(session.Invalid(name, "must be true or false"))
	}
	return value == "true"
}

func (b *paramBinder) queryOptionalBoolean(name string) *bool {
	if _, given := b.lookupQuery(name); !given {
		return nil
	}
	return new(b.queryBoolean(name))
}

// queryInteger parses an integer within the bounds from openapi.yaml.
//
//nolint:unparam // the only such parameter today is limit
func (b *paramBinder) queryInteger(name string, minimum, maximum int) int {
	value, given := b.lookupQuery(name)
	if !given {
		return 0
	}
	number, err := strconv.ParseInt(value, 10, 64)
	if err != nil || number < int64(minimum) || number > int64(maximum) || value[0] == '+' {
		b.recordError(session.Invalid(name, "must be a whole number between %d and %d", minimum, maximum))
	}
	return int(number)
}

// querySeconds parses a number of seconds within the bounds from openapi.yaml.
//
//nolint:unparam // all parameters have the same least value today
func (b *paramBinder) querySeconds(name string, minimum, maximum float64) apiv1.Seconds {
	value, given := b.lookupQuery(name)
	if !given {
		return 0
	}
	seconds, err := strconv.ParseFloat(value, 64)
	plain := strings.Trim(value, "0123456789.") == "" // no hex, exponent, sign, infinity
	if err != nil || !plain || seconds < minimum || seconds > maximum {
		b.recordError(session.Invalid(name, "must be a number of seconds between %g and %.0f", minimum, maximum))
	}
	return apiv1.SecondsFromFloat(seconds)
}

func (b *paramBinder) lookupQuery(name string) (string, bool) {
	if b.err != nil {
		return "", false
	}
	for _, p := range b.query {
		if p.name == name {
			return p.value, true
		}
	}
	return "", false
}

// canonicalHeaders avoids http.CanonicalHeaderKey on the hot path, which allocates for names that it does not intern.
var canonicalHeaders = map[string]string{
	"Hydrastore-Session":    "Hydrastore-Session",
	"Hydrastore-Client-IP":  "Hydrastore-Client-Ip",
	"Hydrastore-User-Agent": "Hydrastore-User-Agent",
	"If-Match":              "If-Match",
	"Idempotency-Key":       "Idempotency-Key",
}

func (b *paramBinder) header(name string) string {
	if value := b.optionalHeader(name); value != nil {
		return *value
	}
	return ""
}

func (b *paramBinder) optionalHeader(name string) *string {
	canonical, known := canonicalHeaders[name]
	if !known {
		canonical = http.CanonicalHeaderKey(name)
	}
	values := b.request.Header[canonical]
	switch {
	case len(values) == 0:
		return nil
	case len(values) > 1:
		b.recordError(session.Invalid(name, "given %d times, may be given once", len(values)))
	}
	return &values[0]
}

func (b *paramBinder) recordError(err *session.Error) {
	if b.err == nil {
		b.err = err
	}
}

func joinNames(names []string) string {
	if len(names) == 0 {
		return "none"
	}
	return strings.Join(names, ", ")
}

// sanitizeFieldName sanitizes and truncates a client-supplied name for an error response.
func sanitizeFieldName(name string) string {
	const maxLen = 64
	name = strings.ToValidUTF8(name, "�")
	if len(name) > maxLen {
		return strings.ToValidUTF8(name[:maxLen], "") + "…"
	}
	return name
}
