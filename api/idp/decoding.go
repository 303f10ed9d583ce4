package idp

import (
	"context"
	"net/netip"

	"github.com/hydrastore/hydrastore/internal/clientnet"
)

// A user who can edit a claim at the provider chooses the size of the responses about it. The limits on requests allow
// dozens at once, whose decoding would keep Raft from the processors.
const (
	// cheapResponseBytes is the size up to which a response takes no slot. It suffices for three tokens with few groups.
	cheapResponseBytes = 8 << 10
	// usualResponseBytes suffices for hundreds of groups. Larger responses have their own slots.
	usualResponseBytes = 64 << 10
)

// decodingSlot is the processor slot of one login, refresh or logout token. The libraries decode a response within the
// call that requests it. So the transport acquires the slot when a response is complete, and releases it at the next
// request. It serves one goroutine. The methods of a nil slot do nothing.
type decodingSlot struct {
	acquire func(bytes int) (release func(), err error) // release is nil if so many bytes need no slot
	held    func()                                      // releases the slot; nil = it is not held
}

// newResponseSlot returns the slot for the responses about one user. Owners take turns, and ctx bounds their waits.
func (p *provider) newResponseSlot(ctx context.Context, owner string) *decodingSlot {
	return &decodingSlot{acquire: func(bytes int) (func(), error) {
		switch {
		case bytes <= cheapResponseBytes:
			return nil, nil
		case bytes <= usualResponseBytes:
			return p.decodings.AcquireAsMember(ctx, "usual", owner)
		}
		return p.decodings.AcquireAsMember(ctx, "large", owner)
	}}
}

// newLogoutTokenSlot returns the slot for a token that any client may have sent. Even a short one is expensive,
// because a token without a key ID is checked against every key. Allocations take turns, and so do their subnets.
func (ps *Providers) newLogoutTokenSlot(ctx context.Context, from netip.Addr) *decodingSlot {
	path := []string{"", clientnet.Allocation(from).String(), clientnet.Subnet(from).String()}
	return &decodingSlot{acquire: func(int) (func(), error) { return ps.logoutTokens.AcquireAt(ctx, path) }}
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

// acquireFor precedes the decoding of a response or token, unless the slot is held. Errors: those of
// fairqueue.Semaphore.Acquire.
func (s *decodingSlot) acquireFor(bytes int) (err error) {
	if s != nil && s.held == nil {
		s.held, err = s.acquire(bytes)
	}
	return err
}

func (s *decodingSlot) release() {
	if s != nil && s.held != nil {
		s.held()
		s.held = nil
	}
}
