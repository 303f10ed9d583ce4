package middleware

import (
	"errors"
	"fmt"
	"net/http"

	"github.com/hydrastore/hydrastore/client"
	"github.com/hydrastore/hydrastore/session"
)

// Config is copied by New. The zero value requires a user's key in the Authorization header.
type Config struct {
	// Cookie is the full name of a cookie that holds the key, such as "__Host-session". It is read if the request has no
	// bearer token. Default: no cookie.
	Cookie string
	// Optional passes requests without a valid key to the handler, without a session. It also admits anonymous sessions,
	// whose User is "". A check that fails with 503 or 500 still rejects the request.
	Optional bool
	// Audience is the only audience whose keys are accepted, so that the key of another site or protocol does not open
	// this application. Default session.AudienceAPI, which a login without session.Login.Site gets.
	Audience session.Audience
	// ClientIP returns the client's IP address without a port, for policies that bind sessions to an address. A strictly
	// bound session is rejected if the result is not an address. Behind a proxy, read a header that only the proxy can
	// set; an echo.IPExtractor also fits. Default: the host of Request.RemoteAddr.
	ClientIP func(*http.Request) string
	// Options modify each check, such as client.MaxAuthAge or client.Local. Default: a linearizable check, which rejects
	// a key as soon as its logout is acknowledged.
	Options []client.Option
	// Cache serves the checks instead of the client, while the application runs Cache.Run. Handlers must not modify the
	// maps and slices of a cached session. It cannot be combined with Options. Default: no cache.
	Cache *client.Cache
	// ErrorHandler writes the response to a request that Authenticator.Handler rejects, such as a redirect to the login
	// page for status 401. Default: the status and its text; the cause of a 503 or 500 goes to slog's default logger.
	ErrorHandler func(http.ResponseWriter, *http.Request, *Rejection)
}

// Validate returns an error for the first invalid field.
func (c Config) Validate() error {
	if c.Cookie != "" && (&http.Cookie{Name: c.Cookie}).Valid() != nil {
		return fmt.Errorf("middleware: %q is not a valid cookie name", c.Cookie)
	}
	if c.Cache != nil && len(c.Options) > 0 {
		return errors.New("middleware: give Cache or Options, not both: a cached check would ignore the options")
	}
	return nil
}
