package contract

import (
	"context"
	"sync"
)

// RequestSlot holds a slot for one request, from the moment at which a service knows the caller until the protocol has
// written the response. It is safe for concurrent use.
type RequestSlot struct {
	kind string

	mu          sync.Mutex
	release     func() // nil = none is held
	endEncoding func() // releases the slot of TakeEncodingSlot; nil = none is held
}

type requestSlotKey struct{}

// WithRequestSlot lets services limit a caller's requests in progress. Requests of different kinds, such as HTTP
// methods, do not wait for each other. The protocol must call EndEncoding and Release.
func WithRequestSlot(ctx context.Context, kind string) (context.Context, *RequestSlot) {
	slot := &RequestSlot{kind: kind}
	return context.WithValue(ctx, requestSlotKey{}, slot), slot
}

// WithoutRequestSlot exempts a logout from the limit, because a copy of its key can hold all of the session's slots.
func WithoutRequestSlot(ctx context.Context) context.Context {
	return context.WithValue(ctx, requestSlotKey{}, nil)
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

// TakeEncodingSlot calls acquire for a slot that the request holds until the protocol has encoded the response. It does
// nothing if the request already holds such a slot, or ctx is not from WithRequestSlot.
func TakeEncodingSlot(ctx context.Context, acquire func() (release func(), err error)) (err error) {
	slot, ok := ctx.Value(requestSlotKey{}).(*RequestSlot)
	if !ok {
		return nil
	}
	slot.mu.Lock()
	defer slot.mu.Unlock()
	if slot.endEncoding == nil {
		slot.endEncoding, err = acquire()
	}
	return err
}

func holdsEncodingSlot(ctx context.Context) bool {
	slot, ok := ctx.Value(requestSlotKey{}).(*RequestSlot)
	if !ok {
		return false
	}
	slot.mu.Lock()
	defer slot.mu.Unlock()
	return slot.endEncoding != nil
}

// EndEncoding frees the slot of TakeEncodingSlot, if the request has taken one. The protocol must call it before it
// writes, because a client that does not read would otherwise keep a slot that all callers share.
func (s *RequestSlot) EndEncoding() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.endEncoding != nil {
		s.endEncoding()
		s.endEncoding = nil
	}
}

// Release frees the slots that the request has taken.
func (s *RequestSlot) Release() {
	s.EndEncoding()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.release != nil {
		s.release()
		s.release = nil
	}
}

// ReleaseRequestSlots calls Release early, for a request that has failed. It does nothing unless ctx is from
// WithRequestSlot.
func ReleaseRequestSlots(ctx context.Context) {
	if slot, ok := ctx.Value(requestSlotKey{}).(*RequestSlot); ok {
		slot.Release()
	}
}
