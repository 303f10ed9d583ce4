package link

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// serverConn is the accepting side of a connection that carries calls.
type serverConn struct {
	*framedConn
	link    *Link
	from    Identity
	methods map[string]Handler // of the connection's purpose; read-only

	// Guarded by framedConn.mu.
	running map[uint64]context.CancelFunc // by call id
	closing bool                          // new calls are rejected
	idle    chan struct{}                 // closed once closing is set and no handler runs
}

func newServerConn(l *Link, w *framedConn, from Identity, p ConnPurpose) *serverConn {
	return &serverConn{
		framedConn: w,
		link:       l,
		from:       from,
		methods:    l.methods[p],
		running:    make(map[uint64]context.CancelFunc),
		idle:       make(chan struct{}),
	}
}

// serve reads requests until the connection closes. It then cancels its handlers and waits for them, but no longer than
// Close does.
func (s *serverConn) serve() {
	s.link.wg.Go(s.writeLoop)
	s.link.wg.Go(func() {
		s.watchLiveness(s.link.cfg.PingInterval, serverSilentIntervals, false, func() bool { return false })
	})
	err := s.readLoop()
	s.closeWithError(err)
	<-s.written
	s.cancelAll()
	select {
	case <-s.idle:
	case <-s.link.abandoned:
	}
}

// readLoop reads and dispatches frames. It never waits for a Handler, but may block on a peer that does not read its
// responses.
func (s *serverConn) readLoop() error {
	for {
		f, err := readFrame(s.reader, s.link.cfg.MaxFrameBytes)
		if err != nil {
			return err
		}
		switch f.kind {
		case frameRequest:
			err = s.handleRequest(f)
		case frameCancel:
			s.cancelCall(f.id)
		case framePing:
			s.sendControlFrame(framePong, f.id)
		default:
			err = fmt.Errorf("%w: kind %d from a dialer", errFrame, f.kind)
		}
		if err != nil {
			return err
		}
	}
}

// handleRequest starts the handler of a call, or rejects the call as not executed.
func (s *serverConn) handleRequest(f frame) error {
	remaining, method, payload, err := decodeRequest(f.body)
	if err != nil {
		return err
	}
	h := s.methods[string(method)]
	if h == nil {
		s.rejectCall(f.id, CodeNoMethod, "unknown method; the peer may run another release")
		return nil
	}
	ctx, cancel := handlerContext(remaining)
	code, err := s.registerCall(f.id, cancel)
	if err == nil && code == "" {
		go func() {
			defer cancel()
			s.runHandler(ctx, f.id, h, payload)
		}()
		return nil
	}
	cancel()
	if err == nil {
		s.rejectCall(f.id, code, "")
	}
	return err
}

// handlerContext returns the context of a call whose caller waits for timeout more, or without limit if that is 0.
func handlerContext(timeout time.Duration) (context.Context, context.CancelFunc) {
	if timeout > 0 {
		return context.WithTimeout(context.Background(), timeout)
	}
	return context.WithCancel(context.Background())
}

// registerCall registers a call. A non-empty code is the reason for rejecting it.
func (s *serverConn) registerCall(id uint64, cancel context.CancelFunc) (code string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.closing:
		return CodeClosing, nil
	case len(s.running) >= s.link.cfg.MaxInFlight:
		return CodeOverloaded, nil
	case s.running[id] != nil:
		return "", fmt.Errorf("%w: call id %d twice", errFrame, id)
	}
	s.running[id] = cancel
	return "", nil
}

// runHandler executes one handler and queues its response.
func (s *serverConn) runHandler(ctx context.Context, id uint64, h Handler, payload []byte) {
	n := &s.link.counters
	n.callsServed.Add(1)
	n.handlersActive.Add(1)
	response, err := h(ctx, s.from, payload)
	n.handlersActive.Add(-1)
	s.reply(ctx, id, response, err)
}

// reply queues the response of call id, waiting for buffer space while the connection is open, and removes the call.
// If the caller has left by then, it gets the error of ctx instead: its further calls would outrun a slow network.
func (s *serverConn) reply(ctx context.Context, id uint64, response []byte, err error) {
	if err == nil && frameHeaderBytes+len(response) > s.link.cfg.MaxFrameBytes {
		err = NewCallError(CodeReplyTooLarge, fmt.Sprintf("the response has %d bytes", len(response)))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	defer s.removeCall(id)
	if !s.awaitBufferSpace() {
		return
	}
	if err == nil && !s.closing { // closing also cancels the calls whose callers still wait
		err = ctx.Err()
	}
	before := len(s.buf)
	if err == nil {
		s.buf = append(appendFrameHeader(s.buf, frameResponse, id, len(response)), response...)
	} else {
		s.buf = appendError(s.buf, frameFailure, id, toCallError(err))
	}
	s.wakeWriter(before)
}

// removeCall removes a finished call. The caller holds mu.
func (s *serverConn) removeCall(id uint64) {
	delete(s.running, id)
	if s.closing && len(s.running) == 0 {
		s.signalNoActiveCalls()
	}
}

// signalNoActiveCalls closes idle once. The caller holds mu.
func (s *serverConn) signalNoActiveCalls() {
	select {
	case <-s.idle:
	default:
		close(s.idle)
	}
}

// awaitBufferSpace waits until the buffer can take another frame, and returns false if the connection is closed. The
// caller holds mu, which is released while waiting.
func (s *serverConn) awaitBufferSpace() bool {
	for !s.closed && s.isBufferFull() {
		space := s.bufferSpaceAvailable()
		s.mu.Unlock()
		<-space
		s.mu.Lock()
	}
	return !s.closed
}

// rejectCall responds that a call was not executed. It blocks the reading goroutine if the peer sends too many calls
// and does not read the responses.
func (s *serverConn) rejectCall(id uint64, code, message string) {
	s.link.counters.callsRejected.Add(1)
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.awaitBufferSpace() {
		return
	}
	before := len(s.buf)
	s.buf = appendError(s.buf, frameRejection, id, &CallError{Code: code, Message: message})
	s.wakeWriter(before)
}

// cancelCall cancels the context of a call. An unknown id means that the call has already finished.
func (s *serverConn) cancelCall(id uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if cancel := s.running[id]; cancel != nil {
		cancel()
	}
}

// cancelAll cancels all running handlers and prevents new ones from starting.
func (s *serverConn) cancelAll() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closing = true
	for _, cancel := range s.running {
		cancel()
	}
	if len(s.running) == 0 {
		s.signalNoActiveCalls()
	}
}

// toCallError converts a handler's error to its wire form.
func toCallError(err error) *CallError {
	var coded *CallError
	switch {
	case errors.As(err, &coded):
		return coded
	case errors.Is(err, context.DeadlineExceeded):
		return &CallError{Code: CodeDeadline, Message: err.Error()}
	case errors.Is(err, context.Canceled):
		return &CallError{Code: CodeCanceled, Message: err.Error()}
	}
	return &CallError{Code: CodeInternal, Message: err.Error()}
}
