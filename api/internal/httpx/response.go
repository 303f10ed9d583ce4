// Package httpx holds the HTTP helpers that the server, the REST handlers and forward auth share: client addresses,
// cookies, the memory budget of bodies, and problem documents.
package httpx

import (
	"net/http"
	"strconv"

	"github.com/labstack/echo/v4"
)

// HeaderRequestID identifies a request in responses and in the log.
const HeaderRequestID = "X-Request-Id"

// bufferedByNet is up to which size net/http finds the length by itself. Where it does, the header stays out: with nine
// entries a header map leaves its small form, and that costs more than all our own work on an answer.
const bufferedByNet = 2048

// WriteBlob writes a whole answer in one piece.
func WriteBlob(c echo.Context, status int, contentType string, body []byte) error {
	c.Response().Header().Set(echo.HeaderContentType, contentType)
	return writeBody(c, status, body)
}

func writeBody(c echo.Context, status int, body []byte) error {
	response := c.Response()
	if len(body) >= bufferedByNet || c.Request().Method == http.MethodHead {
		response.Header()[echo.HeaderContentLength] = []string{strconv.Itoa(len(body))}
	}
	response.WriteHeader(status)
	_, _ = response.Write(body) // a client that does not wait for its answer is no failure of ours
	return nil
}

// Send is writeBody for what may be large. Its bytes count as held until the client has taken them.
func (b *Budget) Send(c echo.Context, status int, body []byte) error {
	write := func() error { return writeBody(c, status, body) }
	if len(body) < bufferedByNet {
		return write()
	}
	held, begun := c.Request().Body.(*Holding)
	if !begun {
		held = b.Hold(c)
		defer held.End(c.Request())
	}
	return held.send(int64(len(body)), write)
}
