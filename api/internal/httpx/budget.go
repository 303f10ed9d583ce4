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

// Budget bounds the bytes of all bodies that one router holds at once: those that arrive, those of requests being
// served, and answers on their way out.
//
// A client that keeps its body unfinished, or does not read its answer, makes the server wait. When the budget is
// spent, the one that has made it wait longest is cut off. So slow clients never keep others out. Only when all bytes
// belong to requests that are being served is a new body refused.
type Budget struct {
	Limit   int64 // in bytes
	buffers sync.Pool

	mu      sync.Mutex
	held    int64
	waiting list.List // of *Holding whose client is awaited, the longest first
}

// Holding is what one request holds of the budget. It stands in the place of the request's body.
type Holding struct {
	io.ReadCloser
	budget *Budget
	writer http.ResponseWriter

	// Guarded by budget.mu.
	bytes   int64
	place   *list.Element // among the waiting; nil = nobody waits for this client
	writing bool          // the client is awaited to read, not to send
	cutOff  bool

	Drained bool // the body was read to its end; for the request's own goroutine
}

// Hold begins a request's holding; End must follow.
func (b *Budget) Hold(c echo.Context) *Holding {
	r := c.Request()
	h := &Holding{ReadCloser: r.Body, budget: b, writer: c.Response().Writer}
	r.Body = h
	return h
}

// End gives everything back.
func (h *Holding) End(r *http.Request) {
	r.Body = h.ReadCloser // net/http looks at it once more
	h.budget.mu.Lock()
	defer h.budget.mu.Unlock()
	h.budget.leave(h)
	h.budget.held -= h.bytes
	h.bytes = 0
}

// await says that the server waits for the client from now on: to send its body, or with writing, to read its answer.
func (h *Holding) await(writing bool) {
	h.budget.mu.Lock()
	defer h.budget.mu.Unlock()
	h.budget.leave(h)
	h.writing, h.place = writing, h.budget.waiting.PushBack(h)
}

// arrived ends await, and reports whether the client was not cut off: from now on it cannot be.
func (h *Holding) arrived() bool {
	h.budget.mu.Lock()
	defer h.budget.mu.Unlock()
	h.budget.leave(h)
	return !h.cutOff
}

// grow takes more bytes, at the cost of those who keep the server waiting. false = there are none to be had, or this
// request was cut off itself.
func (h *Holding) grow(bytes int64) bool {
	b := h.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.makeRoom(h, bytes) || h.cutOff {
		return false
	}
	h.bytes += bytes
	b.held += bytes
	return true
}

// send holds the bytes of an answer while write hands them to the client. An answer is never refused: what it tells has
// been done.
func (h *Holding) send(bytes int64, write func() error) error {
	h.await(true)
	defer h.arrived()
	b := h.budget
	b.mu.Lock()
	b.makeRoom(h, bytes)
	if !h.cutOff {
		h.bytes += bytes
		b.held += bytes
	}
	b.mu.Unlock()
	return write()
}

// makeRoom cuts off the slowest clients, except the one that asks, until so many bytes are free.
func (b *Budget) makeRoom(asking *Holding, bytes int64) bool {
	for b.held+bytes > b.Limit {
		slowest := b.waiting.Front()
		if slowest != nil && slowest.Value == asking {
			slowest = slowest.Next()
		}
		if slowest == nil {
			return false
		}
		slowest.Value.(*Holding).cut()
	}
	return true
}

// cut ends the wait for a client. The request ends by itself then; its bytes count as free from now on.
func (h *Holding) cut() {
	h.budget.leave(h)
	h.budget.held -= h.bytes
	h.bytes, h.cutOff = 0, true
	controller := http.NewResponseController(h.writer)
	long := time.Unix(1, 0) // ago
	if h.writing {
		_ = controller.SetWriteDeadline(long)
	} else {
		_ = controller.SetReadDeadline(long)
	}
}

func (b *Budget) leave(h *Holding) {
	if h.place != nil {
		b.waiting.Remove(h.place)
		h.place = nil
	}
}

func errBodiesFull() error {
	return &session.Error{Code: session.CodeOverloaded, RetryAfter: time.Second,
		Message: "this node holds as many bytes of requests as it may; nothing was done"}
}

// headerBytes is about what a request's header takes while its body is awaited.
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
