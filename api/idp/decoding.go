package idp

import (
	"context"

	"github.com/hydrastore/hydrastore/internal/fairqueue"
)

// A user who can edit a claim at the provider chooses the size of the responses about it. The limits on requests allow
// dozens at once, whose decoding would keep Raft from the processors.
const (
	// cheapResponseBytes is the size up to which a response takes no slot. It suffices for three tokens with few groups.
	cheapResponseBytes = 8 << 10
	// usualResponseBytes suffices for hundreds of groups. Larger responses have their own slots.
	usualResponseBytes = 64 << 10
)

// decodingSlot is the processor slot of one login or refresh. The libraries decode a response within the call that
// requests it. So the transport acquires the slot when a response is complete, and releases it at the next request.
// It serves one goroutine. The methods of a nil slot do nothing.
type decodingSlot struct {
	slots   *fairqueue.Semaphore
	waiting context.Context // bounds the wait for the slot
	owner   string          // owners take turns
	held    func()          // releases the slot; nil = it is not held
}

type decodingSlotKey struct{}

// attachTo returns a context whose requests use the slot. The caller must call release after the last one.
func (s *decodingSlot) attachTo(ctx context.Context) context.Context {
	return context.WithValue(ctx, decodingSlotKey{}, s)
}

// decodingSlotOf returns the slot that is attached to ctx, or nil.
func decodingSlotOf(ctx context.Context) *decodingSlot {
	s, _ := ctx.Value(decodingSlotKey{}).(*decodingSlot)
	return s
}

// acquireFor precedes the decoding of a response. Errors: those of fairqueue.Semaphore.Acquire.
func (s *decodingSlot) acquireFor(responseBytes int) (err error) {
	if s == nil || responseBytes <= cheapResponseBytes {
		return nil
	}
	flow := "usual"
	if responseBytes > usualResponseBytes {
		flow = "large"
	}
	s.held, err = s.slots.AcquireAsMember(s.waiting, flow, s.owner)
	return err
}

func (s *decodingSlot) release() {
	if s != nil && s.held != nil {
		s.held()
		s.held = nil
	}
}
