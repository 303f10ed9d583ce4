package httpx

import (
	"container/list"
	"context"
	"io"
	"net/http"
	"net/netip"
	"sync"
	"time"

	"github.com/labstack/echo/v4"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
	"github.com/hydrastore/hydrastore/session"
)

// smallRequestBytes is the memory that a request may use for its header, body and response without the budget. The
// limit on connections bounds the sum. A login fits, so it succeeds even if a flood has filled the budget.
const smallRequestBytes = 16 << 10

// BodyMemoryBudget limits the total bytes of the bodies that one router holds: request bodies being read or processed,
// and responses being written. It counts only requests above smallRequestBytes.
//
// A client that stops sending its body or reading its response stalls its request. When the budget is exhausted, one
// of the longest-stalled requests is evicted, so slow clients cannot lock out others. A request that is being processed
// cannot be evicted, so each subnet has a share for those, as in fairqueue.MayTakeSlot.
type BodyMemoryBudget struct {
	Limit   int64 // in bytes
	buffers sync.Pool

	mu              sync.Mutex
	held            int64
	waiting         list.List          // reservations blocked on client I/O or a turn, longest wait first
	waitingBySubnet map[netip.Addr]int // no zero values

	processing int64                // the part of held that requests had when their processing began
	bySubnet   map[netip.Addr]int64 // of processing; no zero values
}

// BodyMemoryReservation is one request's share of the budget. It replaces the request's body.
type BodyMemoryReservation struct {
	io.ReadCloser
	budget *BodyMemoryBudget
	writer http.ResponseWriter
	subnet netip.Addr

	// Guarded by budget.mu.
	size    int64         // of the request
	bytes   int64         // its part of budget.held: size, or 0 if the request is small or evicted
	element *list.Element // in budget.waiting; nil = not waiting, or small
	abort   func()        // ends the wait; nil = not waiting
	evicted bool
	share   int64 // its part of budget.processing

	Drained bool // the body reached EOF; owned by the request's goroutine
}

// Reserve starts the reservation of a request from subnet. The caller must call Release.
func (b *BodyMemoryBudget) Reserve(c echo.Context, subnet netip.Addr) *BodyMemoryReservation {
	r := c.Request()
	h := &BodyMemoryReservation{ReadCloser: r.Body, budget: b, writer: c.Response().Writer, subnet: subnet}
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
	res.setShareLocked(0)
}

// takeShare counts the request as being processed, unless its subnet has used its share.
func (res *BodyMemoryReservation) takeShare() error {
	b := res.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	if res.bytes > 0 && !fairqueue.MayTakeSlot(int(b.bySubnet[res.subnet]), int(b.Limit-b.processing)) {
		return errBodyMemoryExhausted()
	}
	res.setShareLocked(res.bytes)
	return nil
}

func (res *BodyMemoryReservation) setShareLocked(bytes int64) {
	b := res.budget
	if b.bySubnet == nil {
		b.bySubnet = map[netip.Addr]int64{}
	}
	b.processing += bytes - res.share
	b.bySubnet[res.subnet] += bytes - res.share
	if b.bySubnet[res.subnet] == 0 {
		delete(b.bySubnet, res.subnet)
	}
	res.share = bytes
}

// awaitProcessing waits until a complete request may be processed. It can be evicted meanwhile, or a flood's queue
// would hold the budget.
func (res *BodyMemoryReservation) awaitProcessing(ctx context.Context, bodyBytes int) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	res.beginWait(cancel)
	err := fairqueue.TakeTurnsFor(bodyBytes, func() error { return contract.TakeTurn(ctx) })
	if !res.endWait() {
		return errBodyMemoryExhausted()
	}
	if err != nil {
		return err
	}
	return res.takeShare()
}

// beginWait marks the request as stalled. An eviction calls abort, which must end the wait without blocking.
func (res *BodyMemoryReservation) beginWait(abort func()) {
	res.budget.mu.Lock()
	defer res.budget.mu.Unlock()
	res.budget.removeFromWaitingList(res)
	res.abort = abort
	res.allowEvictionLocked()
}

// allowEvictionLocked adds a stalled request to the waiting list, if its eviction would free some of the budget.
func (res *BodyMemoryReservation) allowEvictionLocked() {
	if res.abort != nil && res.bytes > 0 && res.element == nil {
		res.budget.addToWaitingList(res)
	}
}

// endWait ends the wait and returns false if the client was evicted. It cannot be evicted afterwards.
func (res *BodyMemoryReservation) endWait() bool {
	res.budget.mu.Lock()
	defer res.budget.mu.Unlock()
	res.budget.removeFromWaitingList(res)
	res.abort = nil
	return !res.evicted
}

// tryGrow reserves more bytes, evicting stalled clients if needed. It returns false if the budget is exhausted or this
// request was evicted.
func (res *BodyMemoryReservation) tryGrow(bytes int64) bool {
	b := res.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	if res.evicted || !b.evictSlowClients(res, res.chargeFor(bytes)) {
		return false
	}
	res.growLocked(bytes)
	return true
}

// chargeFor returns how much more of the budget the request needs if it grows by bytes.
func (res *BodyMemoryReservation) chargeFor(bytes int64) int64 {
	if res.size+bytes <= smallRequestBytes {
		return 0
	}
	return res.size + bytes - res.bytes
}

func (res *BodyMemoryReservation) growLocked(bytes int64) {
	charge := res.chargeFor(bytes)
	res.size += bytes
	res.bytes += charge
	res.budget.held += charge
	res.allowEvictionLocked()
}

// reserveWhileWriting reserves a response's bytes while write delivers them. A response is never rejected, because the
// operation has already taken effect.
func (res *BodyMemoryReservation) reserveWhileWriting(bytes int64, write func() error) error {
	res.beginWait(res.abortWrite)
	defer res.endWait()
	b := res.budget
	b.mu.Lock()
	if !res.evicted {
		b.evictSlowClients(res, res.chargeFor(bytes))
		res.growLocked(bytes)
	}
	b.mu.Unlock()
	return write()
}

// evictSlowClients evicts the slowest clients other than the requester until the given number of bytes is free.
func (b *BodyMemoryBudget) evictSlowClients(requester *BodyMemoryReservation, bytes int64) bool {
	for bytes > 0 && b.held+bytes > b.Limit {
		victim := b.findVictim(requester)
		if victim == nil {
			return false
		}
		victim.abortSlowRequest()
	}
	return true
}

// findVictim returns the request to evict for another one, or nil. Among the longest-waiting sixteenth, it is the
// oldest of the subnet with the most waiting requests. A flood would otherwise make every request the oldest within
// milliseconds.
func (b *BodyMemoryBudget) findVictim(requester *BodyMemoryReservation) (victim *BodyMemoryReservation) {
	candidates := 1 + b.waiting.Len()/16
	for e := b.waiting.Front(); e != nil && candidates > 0; e = e.Next() {
		res := e.Value.(*BodyMemoryReservation)
		if res == requester {
			continue
		}
		if victim == nil || b.waitingBySubnet[res.subnet] > b.waitingBySubnet[victim.subnet] {
			victim = res
		}
		candidates--
	}
	return victim
}

// abortSlowRequest aborts the wait of a request, which fails it. Its bytes count as free immediately.
func (res *BodyMemoryReservation) abortSlowRequest() {
	res.budget.removeFromWaitingList(res)
	res.budget.held -= res.bytes
	res.bytes, res.evicted = 0, true
	res.abort()
}

func (res *BodyMemoryReservation) abortRead() {
	_ = http.NewResponseController(res.writer).SetReadDeadline(time.Unix(1, 0))
}

func (res *BodyMemoryReservation) abortWrite() {
	_ = http.NewResponseController(res.writer).SetWriteDeadline(time.Unix(1, 0))
}

func (b *BodyMemoryBudget) addToWaitingList(res *BodyMemoryReservation) {
	if b.waitingBySubnet == nil {
		b.waitingBySubnet = map[netip.Addr]int{}
	}
	res.element = b.waiting.PushBack(res)
	b.waitingBySubnet[res.subnet]++
}

func (b *BodyMemoryBudget) removeFromWaitingList(res *BodyMemoryReservation) {
	if res.element == nil {
		return
	}
	b.waiting.Remove(res.element)
	res.element = nil
	b.waitingBySubnet[res.subnet]--
	if b.waitingBySubnet[res.subnet] == 0 {
		delete(b.waitingBySubnet, res.subnet)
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
