package session

import (
	"context"
	"sync"
)

// arrival is a request context that records which of the request's keys were already superseded when it arrived. A
// request can call a Service several times and its body can arrive late, so a rotation in the meantime must not be
// mistaken for theft.
type arrival struct {
	context.Context
	mu    sync.Mutex
	keys  []keyAtArrival
	first [1]keyAtArrival // backs keys; nearly always enough
}

type keyAtArrival struct {
	key        KeyHash
	superseded bool
}

type arrivalKey struct{}

// Value implements context.Context.
func (a *arrival) Value(key any) any {
	if key == (arrivalKey{}) {
		return a
	}
	return a.Context.Value(key)
}

// WithArrival returns the context for one request, which may call a Service several times.
func WithArrival(ctx context.Context) context.Context {
	if _, found := ctx.Value(arrivalKey{}).(*arrival); found {
		return ctx
	}
	a := &arrival{Context: ctx}
	a.keys = a.first[:0]
	return a
}

// SupersededAtArrival reports whether k was superseded when the request of ctx arrived. The first result of now is
// cached for the whole request.
func SupersededAtArrival(ctx context.Context, k KeyHash, now func(KeyHash) bool) bool {
	a, found := ctx.Value(arrivalKey{}).(*arrival)
	if !found {
		return now(k)
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, known := range a.keys {
		if known.key == k {
			return known.superseded
		}
	}
	superseded := now(k)
	a.keys = append(a.keys, keyAtArrival{k, superseded})
	return superseded
}
