package link

import (
	"context"
	"errors"
	"fmt"
)

// Peer is the address to call and the node expected there.
type Peer struct {
	Addr   string // host:port
	NodeID string // required identity of the remote; "" = any
}

// Call sends payload to method at addr and returns the response, which the caller owns. It blocks until the response
// arrives, ctx is done, or the connection fails. If ctx has no deadline, Config.CallTimeout applies. The remaining time
// is sent with the request. payload is not retained. See ErrUnreachable for the errors.
func (l *Link) Call(ctx context.Context, addr string, p ConnPurpose, method string, payload []byte) ([]byte, error) {
	return l.CallPeer(ctx, Peer{Addr: addr}, p, method, payload)
}

// CallPeer is like Call, but fails with ErrWrongNode unless the remote authenticates as to.NodeID.
func (l *Link) CallPeer(ctx context.Context, to Peer, p ConnPurpose, method string, payload []byte) ([]byte, error) {
	if _, bounded := ctx.Deadline(); !bounded {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, l.cfg.CallTimeout)
		defer cancel()
	}
	l.counters.callsSent.Add(1)
	l.counters.callsInFlight.Add(1)
	response, err := l.attemptCall(ctx, to, p, method, payload)
	l.counters.callsInFlight.Add(-1)
	if err != nil {
		err = l.recordCallFailure(err, to, method)
	}
	return response, err
}

// attemptCall sends the request, and retries once if the connection failed before the request was sent.
func (l *Link) attemptCall(ctx context.Context, to Peer, p ConnPurpose, method string, payload []byte) ([]byte, error) {
	if err := l.validateCall(p, method, payload); err != nil {
		return nil, &linkError{kind: ErrUnreachable, cause: err}
	}
	key := poolKey{to: to, purpose: p, bulk: len(payload) > bulkBytes}
	for retried := false; ; retried = true {
		c, err := l.connFor(ctx, key)
		if err != nil {
			return nil, &linkError{kind: ErrUnreachable, cause: err}
		}
		response, err := c.call(ctx, method, payload)
		if !errors.Is(err, errNotSent) {
			return response, err
		}
		if retried {
			return nil, &linkError{kind: ErrUnreachable, cause: err}
		}
	}
}

// validateCall rejects calls that cannot be sent.
func (l *Link) validateCall(p ConnPurpose, method string, payload []byte) error {
	if p != PurposeRPC && p != PurposeBootstrap {
		return fmt.Errorf("purpose %s does not support calls", p)
	}
	if method == "" || len(method) > maxMethodBytes {
		return fmt.Errorf("method name has %d bytes, want 1 to %d", len(method), maxMethodBytes)
	}
	size := frameHeaderBytes + requestHeadBytes + len(method) + len(payload)
	if size > l.cfg.MaxFrameBytes {
		return fmt.Errorf("%w: %d bytes, the limit is %d", ErrTooLarge, size, l.cfg.MaxFrameBytes)
	}
	return nil
}

// recordCallFailure counts a link error and annotates it with the operation. Handler errors are returned unchanged.
func (l *Link) recordCallFailure(err error, to Peer, method string) error {
	var failure *linkError
	if !errors.As(err, &failure) {
		return err
	}
	if errors.Is(failure.kind, ErrUnknownOutcome) {
		l.counters.callsUnknown.Add(1)
	} else {
		l.counters.callsUnreachable.Add(1)
	}
	failure.op = "call " + method + " at " + to.Addr
	return failure
}

// PeerIdentity returns the authenticated identity of the node at addr, dialing it if there is no connection of that
// purpose.
func (l *Link) PeerIdentity(ctx context.Context, addr string, p ConnPurpose) (Identity, error) {
	if p != PurposeRPC && p != PurposeBootstrap {
		return Identity{}, fmt.Errorf("link: no connections of purpose %s are kept", p)
	}
	c, err := l.pooledConnFor(poolKey{to: Peer{Addr: addr}, purpose: p}).getOrDial(ctx)
	if err != nil {
		return Identity{}, &linkError{op: "identify " + addr, kind: ErrUnreachable, cause: err}
	}
	return c.remote, nil
}
