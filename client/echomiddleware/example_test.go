package echomiddleware_test

import (
	"log"
	"net/http"

	"github.com/labstack/echo/v4"

	"github.com/hydrastore/hydrastore/client"
	"github.com/hydrastore/hydrastore/client/echomiddleware"
	"github.com/hydrastore/hydrastore/client/middleware"
)

// This application runs behind a proxy on a private network. Every route but the health check needs a session.
func Example() {
	var service *client.Client // from client.New, with the service's key

	e := echo.New()
	e.IPExtractor = echo.ExtractIPFromXFFHeader()
	auth, err := middleware.New(service, middleware.Config{Cookie: "__Host-session", ClientIP: e.IPExtractor})
	if err != nil {
		log.Fatal(err)
	}
	e.Use(echomiddleware.New(auth, echomiddleware.Config{
		Skipper: func(c echo.Context) bool { return c.Path() == "/healthz" },
	}))

	e.GET("/healthz", func(c echo.Context) error { return c.NoContent(http.StatusNoContent) })
	e.GET("/", func(c echo.Context) error {
		s, _ := echomiddleware.FromContext(c)
		return c.String(http.StatusOK, "Hello, "+s.User)
	})
	log.Fatal(e.Start(":3000"))
}
