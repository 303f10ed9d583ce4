package contract

import (
	"context"
	"sync"
)

// RequestSlot holds a slot for one request, from the moment at which a service knows the caller until the protocol has
// written the response. It is safe for concurrent use.
type RequestSlot struct {
	kind string

	mu      sync.Mutex
	release func() // nil = none is held
}

type requestSlotKey struct{}

// WithRequestSlot lets services limit a caller's requests in progress. Requests of different kinds, such as HTTP
// methods, do not wait for each other. The protocol must call Release.
func WithRequestSlot(ctx context.Context, kind string) (context.Context, *RequestSlot) {
	slot := &RequestSlot{kind: kind}
	return context.WithValue(ctx, requestSlotKey{}, slot), slot
}

// NeedsRequestSlot reports whether ctx is from WithRequestSlot.
func NeedsRequestSlot(ctx context.Context) bool { return ctx.Value(requestSlotKey{}) != nil }

// TakeRequestSlot calls acquire, unless the request already holds a slot or ctx is not from WithRequestSlot.
func TakeRequestSlot(ctx context.Context, acquire func(kind string) (release func(), err error)) (err error) {
	slot, ok := ctx.Value(requestSlotKey{}).(*RequestSlot)
	if !ok {
		return nil
	}
	slot.mu.Lock()
	defer slot.mu.Unlock()
	if slot.release == nil {
		slot.release, err = acquire(slot.kind)
	}
	return err
}

// Release frees the slot, if the request has taken one.
func (s *RequestSlot) Release() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.release != nil {
		s.release()
	}
}
