package link

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
)

// errNotSent means that the connection closed before the request was sent, so a retry is safe.
var errNotSent = errors.New("the connection ended before the request was sent")

// clientConn is the dialing side of a connection that carries calls.
type clientConn struct {
	*framedConn
	link   *Link
	remote Identity

	// Guarded by framedConn.mu.
	pending map[uint64]*pendingCall // by call id
	nextID  uint64
	lastID  uint64 // nextID one interval ago
	unused  int    // intervals without a call
	retired bool   // closing after the idle timeout; accepts no calls
}

// pendingCall is a call that awaits its response. Instances are pooled, and done is empty while one is in the pool.
type pendingCall struct {
	done      chan struct{} // receives once when response and err are set
	endOffset uint64        // stream offset of the request's end; once that much is sent, the call may execute
	response  []byte
	err       error
}

var pendingCalls = sync.Pool{New: func() any { return &pendingCall{done: make(chan struct{}, 1)} }}

func newClientConn(l *Link, w *framedConn, remote Identity) *clientConn {
	return &clientConn{framedConn: w, link: l, remote: remote, pending: make(map[uint64]*pendingCall)}
}

// start starts the connection's goroutines. onClosed is called when the connection has failed.
func (c *clientConn) start(onClosed func()) {
	c.link.wg.Go(c.writeLoop)
	c.link.wg.Go(func() {
		c.watchLiveness(c.link.cfg.PingInterval, clientSilentIntervals, true, c.stopAcceptingCallsIfIdle)
	})
	c.link.wg.Go(func() {
		c.closeWithError(c.readLoop())
		onClosed()
		<-c.written // the count of sent bytes is final only after the writer has exited
		c.failPendingCalls()
	})
}

// readLoop dispatches responses until the connection closes.
func (c *clientConn) readLoop() error {
	for {
		f, err := readFrame(c.reader, c.link.cfg.MaxFrameBytes)
		if err != nil {
			return err
		}
		switch f.kind {
		case frameResponse:
			c.completeCall(f.id, f.body, nil)
		case frameFailure, frameRejection:
			coded, err := decodeError(f.body)
			if err != nil {
				return err
			}
			if f.kind == frameRejection {
				c.completeCall(f.id, nil, &linkError{kind: ErrUnreachable, cause: coded})
			} else {
				c.completeCall(f.id, nil, coded)
			}
		case framePong:
		default:
			return fmt.Errorf("%w: kind %d from an acceptor", errFrame, f.kind)
		}
	}
}

// completeCall delivers the response of call id. An unknown id belongs to an abandoned call.
func (c *clientConn) completeCall(id uint64, response []byte, err error) {
	c.mu.Lock()
	p := c.pending[id]
	if p != nil {
		delete(c.pending, id)
		c.signalBufferSpace()
	}
	c.mu.Unlock()
	if p != nil {
		p.response, p.err = response, err
		p.done <- struct{}{}
	}
}

// failPendingCalls fails all pending calls, after the writer has exited. Calls that were not sent completely were
// definitely not executed.
func (c *clientConn) failPendingCalls() {
	c.mu.Lock()
	pending := c.pending
	sent := c.sent
	cause := c.err
	c.pending = nil
	c.mu.Unlock()
	for _, p := range pending {
		if p.endOffset > sent {
			p.err = errNotSent
		} else {
			p.err = &linkError{kind: ErrUnknownOutcome, cause: cause}
		}
		p.done <- struct{}{}
	}
}

// call sends one request and waits. errNotSent means that the caller may try another connection.
func (c *clientConn) call(ctx context.Context, method string, payload []byte) ([]byte, error) {
	p := pendingCalls.Get().(*pendingCall)
	id, err := c.send(ctx, p, method, payload)
	if err != nil {
		pendingCalls.Put(p)
		return nil, err
	}
	select {
	case <-p.done:
	case <-ctx.Done():
		if c.cancelCall(id, ctx.Err()) {
			pendingCalls.Put(p)
			return nil, &linkError{kind: ErrUnknownOutcome, cause: ctx.Err()}
		}
		<-p.done // the response is being delivered
	}
	response, err := p.response, p.err
	p.response, p.err = nil, nil
	pendingCalls.Put(p)
	return response, err
}

// send queues the request, waiting for capacity if necessary.
func (c *clientConn) send(ctx context.Context, p *pendingCall, method string, payload []byte) (id uint64, err error) {
	c.mu.Lock()
	for !c.closed && !c.retired && (c.isBufferFull() || len(c.pending) >= c.link.cfg.MaxInFlight) {
		space := c.bufferSpaceAvailable()
		c.mu.Unlock()
		select {
		case <-space:
		case <-ctx.Done():
			return 0, &linkError{kind: ErrUnreachable, cause: ctx.Err()}
		}
		c.mu.Lock()
	}
	defer c.mu.Unlock()
	if c.closed || c.retired {
		return 0, errNotSent
	}
	remaining, err := timeLeft(ctx)
	if err != nil {
		return 0, err
	}
	c.nextID++
	id, before := c.nextID, len(c.buf)
	c.buf = appendRequest(c.buf, id, remaining, method, payload)
	p.endOffset = c.queued + uint64(len(c.buf)-before)
	c.pending[id] = p
	c.wakeWriter(before)
	return id, nil
}

// timeLeft returns the timeout to send with the request, or 0 for none. It fails if ctx is done.
func timeLeft(ctx context.Context) (time.Duration, error) {
	if err := ctx.Err(); err != nil {
		return 0, &linkError{kind: ErrUnreachable, cause: err}
	}
	deadline, ok := ctx.Deadline()
	if !ok {
		return 0, nil
	}
	// Round up to the wire's resolution, because 0 means no deadline.
	return max(time.Until(deadline), time.Microsecond), nil
}

// cancelCall cancels call id. It returns false if the response is already being delivered. It notifies the peer unless
// the deadline passed, which the peer detects itself.
func (c *clientConn) cancelCall(id uint64, cause error) bool {
	c.mu.Lock()
	_, waiting := c.pending[id]
	if waiting {
		delete(c.pending, id)
		c.signalBufferSpace()
	}
	c.mu.Unlock()
	if waiting && !errors.Is(cause, context.DeadlineExceeded) {
		c.sendControlFrame(frameCancel, id)
	}
	return waiting
}

// idleIntervals is the number of ping intervals without a call after which a connection is closed (five minutes by
// default). This releases connections to removed members.
const idleIntervals = 300

// stopAcceptingCallsIfIdle reports whether the connection has been idle for idleIntervals, after which it accepts no
// calls. It is called once per interval.
func (c *clientConn) stopAcceptingCallsIfIdle() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.nextID != c.lastID || len(c.pending) > 0 {
		c.lastID, c.unused = c.nextID, 0
		return false
	}
	c.unused++
	c.retired = c.unused >= idleIntervals
	return c.retired
}

// isAlive reports whether calls may still be sent.
func (c *clientConn) isAlive() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return !c.closed && !c.retired
}
