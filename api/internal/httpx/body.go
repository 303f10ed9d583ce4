package httpx

import (
	"errors"
	"io"
	"net/http"

	"github.com/labstack/echo/v4"

	"github.com/hydrastore/hydrastore/api/internal/jsonbody"
	"github.com/hydrastore/hydrastore/session"
)

const (
	// JSONType is the media type of JSON bodies.
	JSONType = "application/json"

	// pooledBytes is the largest buffer that goes back to a pool: one huge body must not stay in memory for ever.
	pooledBytes = 64 << 10
)

// Buffer returns an empty pooled buffer for a request or response body.
func (b *Budget) Buffer() *[]byte {
	if buffer, ok := b.buffers.Get().(*[]byte); ok {
		return buffer
	}
	buffer := make([]byte, 0, 1024)
	return &buffer
}

// Recycle takes a buffer back. Nothing may refer to its bytes any more.
func (b *Budget) Recycle(buffer *[]byte) {
	if cap(*buffer) <= pooledBytes {
		*buffer = (*buffer)[:0]
		b.buffers.Put(buffer)
	}
}

// RequireUncompressed returns a 415 error if the request has a Content-Encoding.
func RequireUncompressed(r *http.Request) error {
	if encoding := r.Header.Get(echo.HeaderContentEncoding); encoding != "" && encoding != "identity" {
		return Unsupported(echo.HeaderContentEncoding, "compressed bodies are not taken")
	}
	return nil
}

// Unsupported returns a 415 error about the header named by field.
func Unsupported(field, message string) error {
	return &StatusError{http.StatusUnsupportedMediaType, session.Invalid(field, "%s", message)}
}

// ReadAll reads the body into the buffer, up to the limit.
func ReadAll(r *http.Request, buffer *[]byte, limit int64) error {
	if r.ContentLength > limit {
		return bodyTooLarge(limit)
	}
	held, counted := r.Body.(*Holding)
	if !counted { // there is none
		return nil
	}
	held.await(false)
	defer held.arrived()
	b := (*buffer)[:0]
	if !held.grow(headerBytes(r) + int64(cap(b))) {
		return errBodiesFull()
	}
	for {
		if len(b) == cap(b) {
			before := cap(b)
			b = append(b, 0)[:len(b)]
			if !held.grow(int64(cap(b) - before)) {
				return errBodiesFull()
			}
		}
		n, err := r.Body.Read(b[len(b):cap(b)])
		b = b[:len(b)+n]
		*buffer = b
		switch {
		case int64(len(b)) > limit:
			return bodyTooLarge(limit)
		case err != nil && !held.arrived():
			return errBodiesFull()
		case errors.Is(err, io.EOF):
			held.Drained = true
			return nil
		case err != nil:
			return errUnreadable()
		}
	}
}

func errUnreadable() error {
	return session.Invalid(jsonbody.FieldBody, "could not be read to its end")
}

func bodyTooLarge(limit int64) error {
	coded := session.TooLarge(jsonbody.FieldBody, "a body has at most %d bytes", limit)
	return &StatusError{http.StatusRequestEntityTooLarge, coded}
}

// RejectBody holds the routes that take none to it: a body there is a misunderstanding.
func RejectBody(r *http.Request) error {
	held, counted := r.Body.(*Holding)
	if !counted {
		return nil
	}
	if r.ContentLength < 0 { // it may be empty
		held.await(false)
		defer held.arrived()
		if !held.grow(headerBytes(r)) {
			return errBodiesFull()
		}
		var one [1]byte
		n, err := io.ReadFull(r.Body, one[:])
		switch {
		case !held.arrived():
			return errBodiesFull()
		case errors.Is(err, io.EOF):
			held.Drained = true
			return nil
		case n == 0:
			return errUnreadable()
		}
	}
	return session.Invalid(jsonbody.FieldBody, "this route takes no body")
}
