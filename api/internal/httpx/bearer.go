package httpx

import (
	"net/http"
	"strings"

	"github.com/labstack/echo/v4"

	"github.com/hydrastore/hydrastore/session"
)

// BearerToken returns the token of the Authorization header. presented is false if there is no such header.
func BearerToken(header http.Header) (text string, presented bool, err error) {
	const bearerScheme = "Bearer "
	values := header[echo.HeaderAuthorization]
	switch {
	case len(values) == 0:
		return "", false, nil
	case len(values) > 1:
		return "", false, session.Invalid(echo.HeaderAuthorization, "given %d times, may be given once", len(values))
	case len(values[0]) < len(bearerScheme) || !strings.EqualFold(values[0][:len(bearerScheme)], bearerScheme):
		return "", false, &session.Error{Code: session.CodeUnauthenticated, Field: echo.HeaderAuthorization,
			Message: "must be the word Bearer, a space and a session key"}
	}
	return strings.TrimLeft(values[0][len(bearerScheme):], " "), true, nil
}
