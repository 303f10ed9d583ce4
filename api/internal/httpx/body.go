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

	// maxPooledBytes is the largest buffer returned to the pool, so that a small request gets a small buffer.
	maxPooledBytes = smallRequestBytes / 4
)

// GetBuffer returns an empty pooled buffer for a request or response body.
func (b *BodyMemoryBudget) GetBuffer() *[]byte {
	if buffer, ok := b.buffers.Get().(*[]byte); ok {
		return buffer
	}
	buffer := make([]byte, 0, 1024)
	return &buffer
}

// PutBuffer returns a buffer to the pool. The caller must not keep references to its bytes.
func (b *BodyMemoryBudget) PutBuffer(buffer *[]byte) {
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

// ReadBody reads the body into the buffer, up to the limit. It then waits for its turns; see fairqueue.TakeTurnsFor.
func ReadBody(r *http.Request, buffer *[]byte, limit int64) error {
	if r.ContentLength > limit {
		return errBodyTooLarge(limit)
	}
	held, counted := r.Body.(*BodyMemoryReservation)
	if !counted { // no body
		return nil
	}
	defer WaitForClient(r)()
	held.beginWait(held.abortRead)
	defer held.endWait()
	b := (*buffer)[:0]
	if !held.tryGrow(estimateHeaderBytes(r) + int64(cap(b))) {
		return errBodyMemoryExhausted()
	}
	for {
		if len(b) == cap(b) {
			before := cap(b)
			b = append(b, 0)[:len(b)]
			if !held.tryGrow(int64(cap(b) - before)) {
				return errBodyMemoryExhausted()
			}
		}
		n, err := r.Body.Read(b[len(b):cap(b)])
		b = b[:len(b)+n]
		*buffer = b
		switch {
		case int64(len(b)) > limit:
			return errBodyTooLarge(limit)
		case err != nil && !held.endWait():
			return errBodyMemoryExhausted()
		case errors.Is(err, io.EOF):
			held.Drained = true
			return held.awaitProcessing(r.Context(), len(b))
		case err != nil:
			return errUnreadableBody()
		}
	}
}

// ReserveMemory charges a request for data that its handler keeps while it waits, until the request ends. It follows
// ReadBody, and has no effect on a request without a body. Errors: CodeOverloaded.
func ReserveMemory(r *http.Request, bytes int) error {
	held, counted := r.Body.(*BodyMemoryReservation)
	if !counted {
		return nil
	}
	if !held.tryGrow(int64(bytes)) {
		return errBodyMemoryExhausted()
	}
	return held.takeShare()
}

func errUnreadableBody() error {
	return session.Invalid(jsonbody.FieldBody, "could not be read completely")
}

func errBodyTooLarge(limit int64) error {
	coded := session.TooLarge(jsonbody.FieldBody, "a body has at most %d bytes", limit)
	return &StatusError{http.StatusRequestEntityTooLarge, coded}
}

// RequireNoBody returns an error if the request has a body. Routes that take no body call it.
func RequireNoBody(r *http.Request) error {
	held, counted := r.Body.(*BodyMemoryReservation)
	if !counted {
		return nil
	}
	if r.ContentLength < 0 { // it may be empty
		defer WaitForClient(r)()
		held.beginWait(held.abortRead)
		defer held.endWait()
		if !held.tryGrow(estimateHeaderBytes(r)) {
			return errBodyMemoryExhausted()
		}
		var one [1]byte
		n, err := io.ReadFull(r.Body, one[:])
		switch {
		case !held.endWait():
			return errBodyMemoryExhausted()
		case errors.Is(err, io.EOF):
			held.Drained = true
			return held.takeShare()
		case n == 0:
			return errUnreadableBody()
		}
	}
	return session.Invalid(jsonbody.FieldBody, "this route takes no body")
}
