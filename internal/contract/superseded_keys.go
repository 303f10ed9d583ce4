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
func (cache *supersededKeyCacheContext) Value(key any) any {
	if key == (supersededKeyCacheContextKey{}) {
		return cache
	}
	return cache.Context.Value(key)
}

// WithSupersededKeyCache returns the context for one request, which may call a Service several times.
func WithSupersededKeyCache(ctx context.Context) context.Context {
	if _, found := ctx.Value(supersededKeyCacheContextKey{}).(*supersededKeyCacheContext); found {
		return ctx
	}
	cache := &supersededKeyCacheContext{Context: ctx}
	cache.keys = cache.first[:0]
	return cache
}

// WasSupersededAtArrival reports whether k was a rotated key past its grace period when the request of ctx
// arrived. It calls isSuperseded the first time and caches the result for the whole request.
func WasSupersededAtArrival(ctx context.Context, k session.KeyHash, isSuperseded func(session.KeyHash) bool) bool {
	cache, found := ctx.Value(supersededKeyCacheContextKey{}).(*supersededKeyCacheContext)
	if !found {
		return isSuperseded(k)
	}
	cache.mu.Lock()
	defer cache.mu.Unlock()
	for _, known := range cache.keys {
		if known.key == k {
			return known.superseded
		}
	}
	superseded := isSuperseded(k)
	cache.keys = append(cache.keys, cachedKeyStatus{k, superseded})
	return superseded
}
