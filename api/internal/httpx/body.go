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

	// maxPooledBytes is the largest buffer returned to the pool, so that one huge body does not stay in memory.
	maxPooledBytes = 64 << 10
)

// Buffer returns an empty pooled buffer for a request or response body.
func (b *BodyBudget) Buffer() *[]byte {
	if buffer, ok := b.buffers.Get().(*[]byte); ok {
		return buffer
	}
	buffer := make([]byte, 0, 1024)
	return &buffer
}

// Recycle returns a buffer to the pool. The caller must not keep references to its bytes.
func (b *BodyBudget) Recycle(buffer *[]byte) {
	if cap(*buffer) <= maxPooledBytes {
		*buffer = (*buffer)[:0]
		b.buffers.Put(buffer)
	}
}

// RequireUncompressed returns a 415 error if the request has a Content-Encoding.
func RequireUncompressed(r *http.Request) error {
	if encoding := r.Header.Get(echo.HeaderContentEncoding); encoding != "" && encoding != "identity" {
		return UnsupportedMediaType(echo.HeaderContentEncoding, "compressed bodies are not supported")
	}
	return nil
}

// UnsupportedMediaType returns a 415 error about the header named by field.
func UnsupportedMediaType(field, message string) error {
	return &StatusError{http.StatusUnsupportedMediaType, session.Invalid(field, "%s", message)}
}

// ReadAll reads the body into the buffer, up to the limit.
func ReadAll(r *http.Request, buffer *[]byte, limit int64) error {
	if r.ContentLength > limit {
		return bodyTooLarge(limit)
	}
	held, counted := r.Body.(*Reservation)
	if !counted { // no body
		return nil
	}
	held.beginWait(false)
	defer held.endWait()
	b := (*buffer)[:0]
	if !held.grow(headerBytes(r) + int64(cap(b))) {
		return errBudgetExhausted()
	}
	for {
		if len(b) == cap(b) {
			before := cap(b)
			b = append(b, 0)[:len(b)]
			if !held.grow(int64(cap(b) - before)) {
				return errBudgetExhausted()
			}
		}
		n, err := r.Body.Read(b[len(b):cap(b)])
		b = b[:len(b)+n]
		*buffer = b
		switch {
		case int64(len(b)) > limit:
			return bodyTooLarge(limit)
		case err != nil && !held.endWait():
			return errBudgetExhausted()
		case errors.Is(err, io.EOF):
			held.Drained = true
			return nil
		case err != nil:
			return errUnreadable()
		}
	}
}

func errUnreadable() error {
	return session.Invalid(jsonbody.FieldBody, "could not be read completely")
}

func bodyTooLarge(limit int64) error {
	coded := session.TooLarge(jsonbody.FieldBody, "a body has at most %d bytes", limit)
	return &StatusError{http.StatusRequestEntityTooLarge, coded}
}

// RejectBody returns an error if the request has a body. Routes that take no body call it.
func RejectBody(r *http.Request) error {
	held, counted := r.Body.(*Reservation)
	if !counted {
		return nil
	}
	if r.ContentLength < 0 { // it may be empty
		held.beginWait(false)
		defer held.endWait()
		if !held.grow(headerBytes(r)) {
			return errBudgetExhausted()
		}
		var one [1]byte
		n, err := io.ReadFull(r.Body, one[:])
		switch {
		case !held.endWait():
			return errBudgetExhausted()
		case errors.Is(err, io.EOF):
			held.Drained = true
			return nil
		case n == 0:
			return errUnreadable()
		}
	}
	return session.Invalid(jsonbody.FieldBody, "this route takes no body")
}
