package fsm

import (
	"bytes"
	"encoding/binary"
)

const (
	heapPage  = 1024
	heapArity = 4 // a 4-ary heap touches fewer cache lines per sift-down than a binary heap
)

// heapItem is ordered by key, then by session id. prefix caches the id's first bytes, so ties rarely read the record.
type heapItem struct {
	key    int64
	slot   sessionSlot
	prefix uint32
}

// deadlineHeap is an indexed priority queue of sessions. Each session's heap position is recorded, so it can be updated
// or removed and no stale items accumulate. Storage is paged, so growth never copies.
type deadlineHeap struct {
	sessions *sessionTable
	posIndex int // this heap's index in sessionLinks.heapPos
	pages    []*[heapPage]heapItem
	n        uint32
}

func (h *deadlineHeap) at(i uint32) *heapItem { return &h.pages[i/heapPage][i%heapPage] }

func (h *deadlineHeap) less(a, b *heapItem) bool {
	if a.key != b.key {
		return a.key < b.key
	}
	if a.prefix != b.prefix {
		return a.prefix < b.prefix
	}
	recs := &h.sessions.recs
	return bytes.Compare(recs.At(a.slot).id[:], recs.At(b.slot).id[:]) < 0
}

// min returns the first session and its key; false when there is none.
func (h *deadlineHeap) min() (slot sessionSlot, key int64, ok bool) {
	if h.n == 0 {
		return 0, 0, false
	}
	first := h.at(0)
	return first.slot, first.key, true
}

func (h *deadlineHeap) push(slot sessionSlot, key int64) {
	if int(h.n/heapPage) == len(h.pages) {
		h.pages = append(h.pages, new([heapPage]heapItem))
	}
	id := &h.sessions.at(slot).id
	h.n++
	h.siftUp(h.n-1, heapItem{key: key, slot: slot, prefix: binary.BigEndian.Uint32(id[:])})
}

// increaseKey updates a session's key, which must not decrease.
func (h *deadlineHeap) increaseKey(slot sessionSlot, key int64) {
	i := h.sessions.links.At(slot).heapPos[h.posIndex]
	item := *h.at(i)
	item.key = key
	h.siftDown(i, item)
}

func (h *deadlineHeap) remove(slot sessionSlot) {
	i := h.sessions.links.At(slot).heapPos[h.posIndex]
	h.n--
	last := *h.at(h.n)
	if i != h.n {
		if i > 0 && h.less(&last, h.at((i-1)/heapArity)) {
			h.siftUp(i, last)
		} else {
			h.siftDown(i, last)
		}
	}
	// Keep one spare page, so that a heap that oscillates around a page boundary does not allocate each time.
	if used := int(h.n/heapPage) + 2; used < len(h.pages) {
		h.pages[used] = nil
		h.pages = h.pages[:used]
	}
}

func (h *deadlineHeap) siftUp(i uint32, item heapItem) {
	for i > 0 {
		parent := (i - 1) / heapArity
		if !h.less(&item, h.at(parent)) {
			break
		}
		h.put(i, *h.at(parent))
		i = parent
	}
	h.put(i, item)
}

func (h *deadlineHeap) siftDown(i uint32, item heapItem) {
	for {
		first := i*heapArity + 1
		if first >= h.n {
			break
		}
		child := first
		for c := first + 1; c < min(first+heapArity, h.n); c++ {
			if h.less(h.at(c), h.at(child)) {
				child = c
			}
		}
		if !h.less(h.at(child), &item) {
			break
		}
		h.put(i, *h.at(child))
		i = child
	}
	h.put(i, item)
}

func (h *deadlineHeap) put(i uint32, item heapItem) {
	*h.at(i) = item
	h.sessions.links.At(item.slot).heapPos[h.posIndex] = i
}
