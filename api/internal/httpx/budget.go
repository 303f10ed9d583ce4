package httpx

import (
	"container/list"
	"io"
	"net/http"
	"sync"
	"time"

	"github.com/labstack/echo/v4"

	"github.com/hydrastore/hydrastore/session"
)

// BodyBudget limits the total bytes of the bodies that one router holds: request bodies being read or processed, and
// responses being written.
//
// A client that stops sending its body or reading its response stalls its request. When the budget is exhausted, the
// longest-stalled request is evicted, so slow clients cannot lock out others. A new body is rejected only if all bytes
// belong to requests that are being processed.
type BodyBudget struct {
	Limit   int64 // in bytes
	buffers sync.Pool

	mu      sync.Mutex
	held    int64
	waiting list.List // of *Reservation that wait for their client, longest first
}

// BodyReservation is one request's share of the budget. It replaces the request's body.
type BodyReservation struct {
	io.ReadCloser
	budget *BodyBudget
	writer http.ResponseWriter

	// Guarded by budget.mu.
	bytes   int64
	element *list.Element // in budget.waiting; nil = not waiting for the client
	writing bool          // waiting for the client to read rather than to send
	evicted bool

	Drained bool // the body reached EOF; owned by the request's goroutine
}

// Reserve starts a request's reservation. The caller must call Release.
func (b *BodyBudget) Reserve(c echo.Context) *BodyReservation {
	r := c.Request()
	h := &BodyReservation{ReadCloser: r.Body, budget: b, writer: c.Response().Writer}
	r.Body = h
	return h
}

// Release returns the reserved bytes to the budget and restores the request's body.
func (h *BodyReservation) Release(r *http.Request) {
	r.Body = h.ReadCloser // net/http inspects it once more
	h.budget.mu.Lock()
	defer h.budget.mu.Unlock()
	h.budget.removeWaiting(h)
	h.budget.held -= h.bytes
	h.bytes = 0
}

// beginClientWait marks the request as waiting for the client to send its body or, if writing, to read the response.
func (h *BodyReservation) beginClientWait(writing bool) {
	h.budget.mu.Lock()
	defer h.budget.mu.Unlock()
	h.budget.removeWaiting(h)
	h.writing, h.element = writing, h.budget.waiting.PushBack(h)
}

// endClientWait ends the wait and returns false if the client was evicted. It cannot be evicted afterwards.
func (h *BodyReservation) endClientWait() bool {
	h.budget.mu.Lock()
	defer h.budget.mu.Unlock()
	h.budget.removeWaiting(h)
	return !h.evicted
}

// grow reserves more bytes, evicting stalled clients if needed. It returns false if the budget is exhausted or this
// request was evicted.
func (h *BodyReservation) grow(bytes int64) bool {
	b := h.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.evictSlowClients(h, bytes) || h.evicted {
		return false
	}
	h.bytes += bytes
	b.held += bytes
	return true
}

// reserveAndWrite reserves a response's bytes while write delivers them. A response is never rejected, because the
// operation has already taken effect.
func (h *BodyReservation) reserveAndWrite(bytes int64, write func() error) error {
	h.beginClientWait(true)
	defer h.endClientWait()
	b := h.budget
	b.mu.Lock()
	b.evictSlowClients(h, bytes)
	if !h.evicted {
		h.bytes += bytes
		b.held += bytes
	}
	b.mu.Unlock()
	return write()
}

// evictSlowClients evicts the slowest clients other than the requester until the given number of bytes is free.
func (b *BodyBudget) evictSlowClients(requester *BodyReservation, bytes int64) bool {
	for b.held+bytes > b.Limit {
		slowest := b.waiting.Front()
		if slowest != nil && slowest.Value == requester {
			slowest = slowest.Next()
		}
		if slowest == nil {
			return false
		}
		slowest.Value.(*BodyReservation).evict()
	}
	return true
}

// evict aborts the wait for a client, which fails its request. Its bytes count as free immediately.
func (h *BodyReservation) evict() {
	h.budget.removeWaiting(h)
	h.budget.held -= h.bytes
	h.bytes, h.evicted = 0, true
	controller := http.NewResponseController(h.writer)
	past := time.Unix(1, 0)
	if h.writing {
		_ = controller.SetWriteDeadline(past)
	} else {
		_ = controller.SetReadDeadline(past)
	}
}

func (b *BodyBudget) removeWaiting(h *BodyReservation) {
	if h.element != nil {
		b.waiting.Remove(h.element)
		h.element = nil
	}
}

func errBudgetExhausted() error {
	return &session.Error{Code: session.CodeOverloaded, RetryAfter: time.Second,
		Message: "request memory limit reached; the request was not processed"}
}

// estimateHeaderBytes estimates the memory that a request's header occupies while the server waits for the body.
func estimateHeaderBytes(r *http.Request) int64 {
	n := len(r.RequestURI)
	for name, values := range r.Header {
		n += len(name)
		for _, v := range values {
			n += len(v)
		}
	}
	return int64(n)
}
