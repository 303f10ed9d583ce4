package kv

import (
	"sync"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
	"github.com/hydrastore/hydrastore/internal/keyspace"
)

// The Redis server charges replies to their connection only once Exec has returned them, and a short command can have
// a reply of megabytes. So Exec does not wait while it holds large replies. It returns them, and leaves the rest of the
// pipeline to the next call. A wait that must precede the reply needs room in the replyBudget.

const (
	// smallReplyBytes of replies may be held during any wait. It is the size of a connection's write buffer.
	smallReplyBytes = 16 << 10
	// replyBudgetBytes is the size of a node's replyBudget.
	replyBudgetBytes = 16 << 20
)

func sizeOfReplies(outcomes ...fsm.TxOutcome) (bytes int) {
	for i := range outcomes {
		bytes += keyspace.Array(outcomes[i].Replies...).Size()
	}
	return bytes
}

func hasLargeReplies(outcomes []fsm.TxOutcome) bool {
	return sizeOfReplies(outcomes...) > smallReplyBytes
}

// replyBudget bounds the large replies that wait for the log. It is safe for concurrent use.
type replyBudget struct {
	mu   sync.Mutex
	free int
	held map[string]int // by application; no zero values
}

func newReplyBudget() *replyBudget {
	return &replyBudget{free: replyBudgetBytes, held: map[string]int{}}
}

// tryReserve does not wait. It succeeds for small replies, and while the application holds less than is free, so one
// reservation can exceed the budget. The caller must call release in either case.
func (b *replyBudget) tryReserve(application string, bytes int) (release func(), ok bool) {
	if bytes <= smallReplyBytes {
		return func() {}, true
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if !fairqueue.MayTakeSlot(b.held[application], b.free) {
		return func() {}, false
	}
	b.free -= bytes
	b.held[application] += bytes
	return func() { b.release(application, bytes) }, true
}

func (b *replyBudget) release(application string, bytes int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.free += bytes
	b.held[application] -= bytes
	if b.held[application] == 0 {
		delete(b.held, application)
	}
}
