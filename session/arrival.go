package session

import (
	"context"
	"sync"
)

// arrivalContext is a request context that records which of the request's keys were already superseded when it arrived.
// A request can call a Service several times and its body can arrive late, so a rotation in the meantime must not be
// mistaken for theft.
type arrivalContext struct {
	context.Context
	mu    sync.Mutex
	keys  []keyAtArrival
	first [1]keyAtArrival // backs keys; nearly always enough
}

type keyAtArrival struct {
	key        KeyHash
	superseded bool
}

type arrivalContextKey struct{}

// Value implements context.Context.
func (a *arrivalContext) Value(key any) any {
	if key == (arrivalContextKey{}) {
		return a
	}
	return a.Context.Value(key)
}

// WithArrivalTracking returns the context for one request, which may call a Service several times.
func WithArrivalTracking(ctx context.Context) context.Context {
	if _, found := ctx.Value(arrivalContextKey{}).(*arrivalContext); found {
		return ctx
	}
	a := &arrivalContext{Context: ctx}
	a.keys = a.first[:0]
	return a
}

// SupersededAtArrival reports whether k was superseded when the request of ctx arrived. The first result of now is
// cached for the whole request.
func SupersededAtArrival(ctx context.Context, k KeyHash, isSuperseded func(KeyHash) bool) bool {
	a, found := ctx.Value(arrivalContextKey{}).(*arrivalContext)
	if !found {
		return isSuperseded(k)
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, known := range a.keys {
		if known.key == k {
			return known.superseded
		}
	}
	superseded := isSuperseded(k)
	a.keys = append(a.keys, keyAtArrival{k, superseded})
	return superseded
}
