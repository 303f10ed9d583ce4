// Package httpx holds the HTTP helpers that the server, the REST handlers and forward auth share: client addresses,
// cookies, the memory budget of bodies, and problem documents.
package httpx

import (
	"net/http"
	"net/netip"
	"strconv"

	"github.com/labstack/echo/v4"
)

// HeaderRequestID identifies a request in responses and in the log.
const HeaderRequestID = "X-Request-Id"

// autoLengthLimit is the body size below which net/http sets Content-Length itself. Smaller responses do not set the
// header explicitly: a ninth entry would make Go grow the header map, which costs more than building the response.
const autoLengthLimit = 2048

// WriteBlob writes a complete response in one write.
func WriteBlob(c echo.Context, status int, contentType string, body []byte) error {
	c.Response().Header().Set(echo.HeaderContentType, contentType)
	return writeBody(c, status, body)
}

func writeBody(c echo.Context, status int, body []byte) error {
	response := c.Response()
	if len(body) >= autoLengthLimit || c.Request().Method == http.MethodHead {
		response.Header()[echo.HeaderContentLength] = []string{strconv.Itoa(len(body))}
	}
	response.WriteHeader(status)
	_, _ = response.Write(body) // a client that disconnects early is not a server error
	return nil
}

// WriteResponse writes a response body that may be large. Its bytes count against the budget until they are written.
func (b *BodyMemoryBudget) WriteResponse(c echo.Context, status int, body []byte) error {
	write := func() error { return writeBody(c, status, body) }
	if len(body) < autoLengthLimit {
		return write()
	}
	held, reserved := c.Request().Body.(*BodyMemoryReservation)
	if !reserved {
		held = b.Reserve(c, netip.Addr{}) // a response takes no share
		defer held.Release(c.Request())
	}
	return held.reserveWhileWriting(int64(len(body)), write)
}
