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

// BodyBudget bounds the bytes of all bodies that one router holds at once: those that arrive, those of requests being
// served, and answers on their way out.
//
// A client that keeps its body unfinished, or does not read its answer, makes the server wait. When the budget is
// spent, the one that has made it wait longest is cut off. So slow clients never keep others out. Only when all bytes
// belong to requests that are being served is a new body refused.
type BodyBudget struct {
	Limit   int64 // in bytes
	buffers sync.Pool

	mu      sync.Mutex
	held    int64
	waiting list.List // of *Holding whose client is awaited, the longest first
}

// Reservation is what one request holds of the budget. It stands in the place of the request's body.
type Reservation struct {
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

// Reserve begins a request's holding; End must follow.
func (b *BodyBudget) Reserve(c echo.Context) *Reservation {
	r := c.Request()
	h := &Reservation{ReadCloser: r.Body, budget: b, writer: c.Response().Writer}
	r.Body = h
	return h
}

// Release gives everything back.
func (h *Reservation) Release(r *http.Request) {
	r.Body = h.ReadCloser // net/http inspects it once more
	h.budget.mu.Lock()
	defer h.budget.mu.Unlock()
	h.budget.removeWaiting(h)
	h.budget.held -= h.bytes
	h.bytes = 0
}

// beginWait marks the request as waiting for the client to send its body or, if writing, to read the response.
func (h *Reservation) beginWait(writing bool) {
	h.budget.mu.Lock()
	defer h.budget.mu.Unlock()
	h.budget.removeWaiting(h)
	h.writing, h.element = writing, h.budget.waiting.PushBack(h)
}

// endWait ends the wait and returns false if the client was evicted. It cannot be evicted afterwards.
func (h *Reservation) endWait() bool {
	h.budget.mu.Lock()
	defer h.budget.mu.Unlock()
	h.budget.removeWaiting(h)
	return !h.evicted
}

// grow reserves more bytes, evicting stalled clients if needed. It returns false if the budget is exhausted or this
// request was evicted.
func (h *Reservation) grow(bytes int64) bool {
	b := h.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.evictFor(h, bytes) || h.evicted {
		return false
	}
	h.bytes += bytes
	b.held += bytes
	return true
}

// send reserves a response's bytes while write delivers them. A response is never rejected, because the operation has
// already taken effect.
func (h *Reservation) send(bytes int64, write func() error) error {
	h.beginWait(true)
	defer h.endWait()
	b := h.budget
	b.mu.Lock()
	b.evictFor(h, bytes)
	if !h.evicted {
		h.bytes += bytes
		b.held += bytes
	}
	b.mu.Unlock()
	return write()
}

// evictFor evicts the slowest clients other than the requester until the given number of bytes is free.
func (b *BodyBudget) evictFor(requester *Reservation, bytes int64) bool {
	for b.held+bytes > b.Limit {
		slowest := b.waiting.Front()
		if slowest != nil && slowest.Value == requester {
			slowest = slowest.Next()
		}
		if slowest == nil {
			return false
		}
		slowest.Value.(*Reservation).evict()
	}
	return true
}

// evict aborts the wait for a client, which fails its request. Its bytes count as free immediately.
func (h *Reservation) evict() {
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

func (b *BodyBudget) removeWaiting(h *Reservation) {
	if h.element != nil {
		b.waiting.Remove(h.element)
		h.element = nil
	}
}

func errBudgetExhausted() error {
	return &session.Error{Code: session.CodeOverloaded, RetryAfter: time.Second,
		Message: "request memory limit reached; the request was not processed"}
}

// headerBytes estimates the memory that a request's header occupies while the server waits for the body.
func headerBytes(r *http.Request) int64 {
	n := len(r.RequestURI)
	for name, values := range r.Header {
		n += len(name)
		for _, v := range values {
			n += len(v)
		}
	}
	return int64(n)
}
