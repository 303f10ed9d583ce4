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

// BodyMemoryBudget limits the total bytes of the bodies that one router holds: request bodies being read or processed,
// and responses being written.
//
// A client that stops sending its body or reading its response stalls its request. When the budget is exhausted, the
// longest-stalled request is evicted, so slow clients cannot lock out others. A new body is rejected only if all bytes
// belong to requests that are being processed.
type BodyMemoryBudget struct {
	Limit   int64 // in bytes
	buffers sync.Pool

	mu      sync.Mutex
	held    int64
	waiting list.List // reservations blocked on client I/O, longest wait first
}

// BodyMemoryReservation is one request's share of the budget. It replaces the request's body.
type BodyMemoryReservation struct {
	io.ReadCloser
	budget *BodyMemoryBudget
	writer http.ResponseWriter

	// Guarded by budget.mu.
	bytes   int64
	element *list.Element // in budget.waiting; nil = not waiting for the client
	writing bool          // waiting for the client to read rather than to send
	evicted bool

	Drained bool // the body reached EOF; owned by the request's goroutine
}

// Reserve starts a request's reservation. The caller must call Release.
func (b *BodyMemoryBudget) Reserve(c echo.Context) *BodyMemoryReservation {
	r := c.Request()
	h := &BodyMemoryReservation{ReadCloser: r.Body, budget: b, writer: c.Response().Writer}
	r.Body = h
	return h
}

// Release returns the reserved bytes to the budget and restores the request's body.
func (res *BodyMemoryReservation) Release(r *http.Request) {
	r.Body = res.ReadCloser // net/http inspects it once more
	res.budget.mu.Lock()
	defer res.budget.mu.Unlock()
	res.budget.removeFromWaitingList(res)
	res.budget.held -= res.bytes
	res.bytes = 0
}

// beginWaitingForClient marks the request as waiting for the client to send its body or, if writing, to read the
// response.
func (res *BodyMemoryReservation) beginWaitingForClient(writing bool) {
	res.budget.mu.Lock()
	defer res.budget.mu.Unlock()
	res.budget.removeFromWaitingList(res)
	res.writing, res.element = writing, res.budget.waiting.PushBack(res)
}

// endWaitingForClient ends the wait and returns false if the client was evicted. It cannot be evicted afterwards.
func (res *BodyMemoryReservation) endWaitingForClient() bool {
	res.budget.mu.Lock()
	defer res.budget.mu.Unlock()
	res.budget.removeFromWaitingList(res)
	return !res.evicted
}

// tryGrow reserves more bytes, evicting stalled clients if needed. It returns false if the budget is exhausted or this
// request was evicted.
func (res *BodyMemoryReservation) tryGrow(bytes int64) bool {
	b := res.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.evictSlowClients(res, bytes) || res.evicted {
		return false
	}
	res.bytes += bytes
	b.held += bytes
	return true
}

// reserveWhileWriting reserves a response's bytes while write delivers them. A response is never rejected, because the
// operation has already taken effect.
func (res *BodyMemoryReservation) reserveWhileWriting(bytes int64, write func() error) error {
	res.beginWaitingForClient(true)
	defer res.endWaitingForClient()
	b := res.budget
	b.mu.Lock()
	b.evictSlowClients(res, bytes)
	if !res.evicted {
		res.bytes += bytes
		b.held += bytes
	}
	b.mu.Unlock()
	return write()
}

// evictSlowClients evicts the slowest clients other than the requester until the given number of bytes is free.
func (b *BodyMemoryBudget) evictSlowClients(requester *BodyMemoryReservation, bytes int64) bool {
	for b.held+bytes > b.Limit {
		slowest := b.waiting.Front()
		if slowest != nil && slowest.Value == requester {
			slowest = slowest.Next()
		}
		if slowest == nil {
			return false
		}
		slowest.Value.(*BodyMemoryReservation).abortSlowRequest()
	}
	return true
}

// abortSlowRequest aborts the wait for a client, which fails its request. Its bytes count as free immediately.
func (res *BodyMemoryReservation) abortSlowRequest() {
	res.budget.removeFromWaitingList(res)
	res.budget.held -= res.bytes
	res.bytes, res.evicted = 0, true
	controller := http.NewResponseController(res.writer)
	past := time.Unix(1, 0)
	if res.writing {
		_ = controller.SetWriteDeadline(past)
	} else {
		_ = controller.SetReadDeadline(past)
	}
}

func (b *BodyMemoryBudget) removeFromWaitingList(h *BodyMemoryReservation) {
	if h.element != nil {
		b.waiting.Remove(h.element)
		h.element = nil
	}
}

func errBodyMemoryExhausted() error {
	return &session.Error{Code: session.CodeOverloaded, RetryAfter: time.Second,
		Message: "request memory limit reached; the request was not processed"}
}

// estimateHeaderBytes estimates the memory that a request's header occupies while the server waits for the body.
func estimateHeaderBytes(r *http.Request) int64 {
	const fieldOverhead = 100 // in the map of net/http
	n := len(r.RequestURI)
	for name, values := range r.Header {
		n += len(name)
		for _, v := range values {
			n += len(v) + fieldOverhead
		}
	}
	return int64(n)
}
