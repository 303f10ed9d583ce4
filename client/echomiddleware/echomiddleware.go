// Package echomiddleware authenticates the requests of an Echo application with Hydrastore. It adapts package
// middleware, which describes the checks and the responses.
package echomiddleware

import (
	"github.com/labstack/echo/v4"

	"github.com/hydrastore/hydrastore/client/middleware"
)

// Config holds the settings that are specific to Echo. The zero value is valid.
type Config struct {
	// Skipper selects requests that pass without a check and without a session. Default: none.
	Skipper func(echo.Context) bool
	// ErrorHandler responds to a rejected request; middleware.Config.ErrorHandler is not used. The next handler never
	// runs, even if the result is nil. Default: return an *echo.HTTPError with the status, and the cause in Internal.
	ErrorHandler func(echo.Context, *middleware.Rejection) error
}

// New returns middleware that checks each request with auth. Behind a proxy, set middleware.Config.ClientIP to the
// server's IPExtractor. Context.RealIP is not used.
func New(auth *middleware.Authenticator, config Config) echo.MiddlewareFunc {
	if config.ErrorHandler == nil {
		config.ErrorHandler = toHTTPError
	}
	return func(next echo.HandlerFunc) echo.HandlerFunc {
		return func(c echo.Context) error {
			if config.Skipper != nil && config.Skipper(c) {
				return next(c)
			}
			accepted, rejection := auth.Authenticate(c.Response(), c.Request())
			if rejection != nil {
				return config.ErrorHandler(c, rejection)
			}
			c.SetRequest(accepted)
			return next(c)
		}
	}
}

// FromContext is middleware.FromContext for the request of c.
func FromContext(c echo.Context) (s middleware.Session, ok bool) {
	return middleware.FromContext(c.Request().Context())
}

func toHTTPError(_ echo.Context, rejection *middleware.Rejection) error {
	return echo.NewHTTPError(rejection.Status).SetInternal(rejection.Err)
}
