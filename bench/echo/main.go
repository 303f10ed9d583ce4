// Command echo replies to Hydrastore's client with fixed bytes, to measure the cost of HTTP with Echo.
package main

import (
	"crypto/rand"
	"fmt"
	"log"
	"net/http"
	"os"
	"strings"

	"github.com/labstack/echo/v4"

	"github.com/hydrastore/hydrastore/session"
)

const checked = `{"id":"5crcrw8we922jntexpkvdkmbpm","number":2,"user":"demo","policy":"default",` +
	`"created_at":"2026-11-23T12:48:51.978Z","last_used_at":"2026-11-23T12:48:51.978Z",` +
	`"expires_at":"2026-11-23T13:18:51.978Z","idle_timeout_s":1800,"permanent":false,"prompt":false,"attributes_version":1,"attributes":{},` +
	`"auth_time":"2026-11-23T12:48:51.978Z","methods":["trusted"],"roles":["user"],"rotate":false}`

func main() {
	key, err := session.NewKey(rand.Reader)
	if err != nil {
		log.Fatal(err)
	}
	issued := []byte(fmt.Sprintf(`{"key":%q,`, key.Reveal()) + strings.TrimPrefix(checked, "{"))
	e := echo.New()
	e.HideBanner = true
	e.GET("/v1/session", func(c echo.Context) error { return c.JSONBlob(http.StatusOK, []byte(checked)) })
	e.DELETE("/v1/session", func(c echo.Context) error { return c.NoContent(http.StatusNoContent) })
	e.POST("/v1/sessions", func(c echo.Context) error {
		var request map[string]any
		if err := c.Bind(&request); err != nil {
			return err
		}
		return c.JSONBlob(http.StatusCreated, issued)
	})
	log.Fatal(e.Start(os.Args[1]))
}
