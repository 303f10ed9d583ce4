package kv

import (
	"context"
	"log/slog"
	"sync"

	"github.com/hydrastore/hydrastore/internal/fairqueue"
	"github.com/hydrastore/hydrastore/internal/loglimit"
	"github.com/hydrastore/hydrastore/session"
)

const (
	// ownerBacklogBytes is the size of a node's ownerBacklog. One application gets half: about 7,000 keys.
	ownerBacklogBytes = 4 << 20
	// ownerUpdateOverhead estimates the bytes of a waiting update beyond its key's name.
	ownerUpdateOverhead = 256
)

// ownerBacklog holds the updates of owners that did not finish before the replies to their writes, and retries them.
// Without one, a revocation of the user would miss the key. Each application with waiting updates has one goroutine. It
// is safe for concurrent use.
type ownerBacklog struct {
	workers *backgroundTasks
	logger  *slog.Logger
	dropLog loglimit.Limiter

	mu     sync.Mutex
	free   int
	queues map[string]*ownerQueue // by application
}

// ownerQueue holds the waiting updates of one application, at most one for each key.
type ownerQueue struct {
	keys    []unparsedKey // oldest first
	writers map[unparsedKey]*authenticatedApp
	bytes   int
}

func (k unparsedKey) backlogBytes() int { return ownerUpdateOverhead + len(k.name) }

func newOwnerBacklog(workers *backgroundTasks, logger *slog.Logger) *ownerBacklog {
	return &ownerBacklog{workers: workers, logger: logger, free: ownerBacklogBytes, queues: map[string]*ownerQueue{}}
}

// add does not block. It drops the update if the application's share is full or the node is stopping.
func (b *ownerBacklog) add(writer *authenticatedApp, key unparsedKey) {
	b.mu.Lock()
	defer b.mu.Unlock()
	q := b.openQueueLocked(writer.name)
	if q == nil {
		b.logDropped(writer, "the node is stopping")
		return
	}
	if q.writers[key] != nil {
		return
	}
	if !fairqueue.MayTakeSlot(q.bytes, b.free-key.backlogBytes()) {
		writer.Report(session.IncidentOverloaded, "recording the user of a session")
		b.logDropped(writer, "too many keys are waiting")
		return
	}
	q.keys = append(q.keys, key)
	q.writers[key] = writer
	q.bytes += key.backlogBytes()
	b.free -= key.backlogBytes()
}

// openQueueLocked returns an application's queue with a running goroutine, or nil if the node is stopping.
func (b *ownerBacklog) openQueueLocked(application string) *ownerQueue {
	if q := b.queues[application]; q != nil && !b.workers.isClosed() {
		return q
	}
	if started := b.workers.start(func(ctx context.Context) { b.drain(ctx, application) }); !started {
		return nil
	}
	q := &ownerQueue{writers: map[unparsedKey]*authenticatedApp{}}
	b.queues[application] = q
	return q
}

// next removes an application's oldest update. If there is none, it removes the queue and returns a nil writer.
func (b *ownerBacklog) next(application string) (writer *authenticatedApp, key unparsedKey) {
	b.mu.Lock()
	defer b.mu.Unlock()
	q := b.queues[application]
	if len(q.keys) == 0 {
		delete(b.queues, application)
		return nil, unparsedKey{}
	}
	key = q.keys[0]
	writer = q.writers[key]
	q.keys[0] = unparsedKey{}
	q.keys = q.keys[1:]
	delete(q.writers, key)
	q.bytes -= key.backlogBytes()
	b.free += key.backlogBytes()
	return writer, key
}

func (b *ownerBacklog) drain(ctx context.Context, application string) {
	for writer, key := b.next(application); writer != nil; writer, key = b.next(application) {
		err := b.attempt(ctx, writer, key)
		if retries := b.retryOrDrop(writer, key, err); retries {
			awaitRetry(ctx)
		}
	}
}

func (b *ownerBacklog) attempt(ctx context.Context, writer *authenticatedApp, key unparsedKey) error {
	ctx, cancel := writer.service.core.WithTimeout(ctx)
	defer cancel()
	return writer.updateOwner(ctx, key)
}

// retryOrDrop takes the result of updateOwner, and reports whether it was a temporary failure.
func (b *ownerBacklog) retryOrDrop(writer *authenticatedApp, key unparsedKey, err error) (retries bool) {
	switch {
	case err == nil:
		return false
	case isTemporary(err):
		b.add(writer, key)
		return true
	}
	b.logDropped(writer, "the update was rejected") // the error can quote the key's name or value
	return false
}

func (b *ownerBacklog) logDropped(writer *authenticatedApp, reason string) {
	b.dropLog.Log(b.logger, slog.LevelWarn, writer.name,
		"the user of a changed session was not recorded; a revocation of that user can miss it until its next SET",
		"application", writer.name, "reason", reason)
}
