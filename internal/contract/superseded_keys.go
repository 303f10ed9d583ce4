package contract

import (
	"context"
	"sync"

	"github.com/hydrastore/hydrastore/session"
)

// supersededKeyCacheContext is a request context that records which of the request's keys were already superseded when
// it arrived. A request can call a Service several times and its body can arrive late, so a rotation in the meantime
// must not be mistaken for theft.
type supersededKeyCacheContext struct {
	context.Context
	mu    sync.Mutex
	keys  []cachedKeyStatus
	first [1]cachedKeyStatus // backs keys; nearly always enough
}

type cachedKeyStatus struct {
	key        session.KeyHash
	superseded bool
}

type supersededKeyCacheContextKey struct{}

// Value implements context.Context.
func (a *supersededKeyCacheContext) Value(key any) any {
	if key == (supersededKeyCacheContextKey{}) {
		return a
	}
	return a.Context.Value(key)
}

// WithSupersededKeyCache returns the context for one request, which may call a Service several times.
func WithSupersededKeyCache(ctx context.Context) context.Context {
	if _, found := ctx.Value(supersededKeyCacheContextKey{}).(*supersededKeyCacheContext); found {
		return ctx
	}
	a := &supersededKeyCacheContext{Context: ctx}
	a.keys = a.first[:0]
	return a
}

// WasSupersededAtRequestStart reports whether k was a rotated key past its grace period when the request of ctx
// arrived. It calls isSuperseded the first time and caches the result for the whole request.
func WasSupersededAtRequestStart(ctx context.Context, k session.KeyHash, isSuperseded func(session.KeyHash) bool) bool {
	a, found := ctx.Value(supersededKeyCacheContextKey{}).(*supersededKeyCacheContext)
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
	a.keys = append(a.keys, cachedKeyStatus{k, superseded})
	return superseded
}
