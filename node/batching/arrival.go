package batching

import (
	"context"
	"sync/atomic"
	"time"
)

type requestContextKey struct{}

// requestContext records when a request began. Every Redis command has one, and it takes fewer allocations than
// context.WithValue.
type requestContext struct {
	context.Context
	start      time.Time
	isAdmitted atomic.Bool // by CommandOutbox.Admit
}

// Value implements context.Context.
func (c *requestContext) Value(key any) any {
	if key == (requestContextKey{}) {
		return c
	}
	return c.Context.Value(key)
}

// WithRequestTimeout is context.WithTimeout for a request that passes other queues before it submits a command. The
// outbox counts the time in those as the command's wait.
func WithRequestTimeout(ctx context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	return &requestContext{Context: ctx, start: time.Now()}, cancel
}

// markAdmitted records that a request of WithRequestTimeout has passed CommandOutbox.Admit.
func markAdmitted(ctx context.Context) {
	if request, isRequest := ctx.Value(requestContextKey{}).(*requestContext); isRequest {
		request.isAdmitted.Store(true)
	}
}

func wasAdmitted(ctx context.Context) bool {
	request, isRequest := ctx.Value(requestContextKey{}).(*requestContext)
	return isRequest && request.isAdmitted.Load()
}

// arrivalOf returns when the wait of a new command began: now, unless the deadline is that of WithRequestTimeout.
func arrivalOf(ctx context.Context) time.Time {
	request, isRequest := ctx.Value(requestContextKey{}).(*requestContext)
	if !isRequest {
		return time.Now()
	}
	deadline, _ := ctx.Deadline()
	if requestDeadline, _ := request.Deadline(); !requestDeadline.Equal(deadline) {
		return time.Now()
	}
	return request.start
}
