package link

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// server is the accepting side of a connection that carries calls.
type server struct {
	*wire
	link    *Link
	from    Identity
	methods map[string]Handler // of the connection's purpose; read-only
	inline  map[string]InlineHandler

	// Guarded by wire.mu.
	running map[uint64]*callContext // by call id
	closing bool                    // new calls are rejected
	idle    chan struct{}           // closed once closing is set and no handler runs
}

func newServer(l *Link, w *wire, from Identity, p Purpose) *server {
	s := &server{
		wire:    w,
		link:    l,
		from:    from,
		methods: l.methods[p],
		running: make(map[uint64]*callContext),
		idle:    make(chan struct{}),
	}
	if p == PurposeRPC {
		s.inline = l.inline
	}
	return s
}

// serve reads requests until the connection closes. It then cancels its handlers and waits for them, but no longer than
// Close does.
func (s *server) serve() {
	s.link.wg.Go(s.writeLoop)
	s.link.wg.Go(func() {
		s.watch(s.link.cfg.PingInterval, serverSilentIntervals, false, func() bool { return false })
	})
	err := s.readLoop()
	s.fail(err)
	<-s.written
	s.cancelAll()
	select {
	case <-s.idle:
	case <-s.link.abandoned:
	}
}

// readLoop reads and dispatches frames. It never waits for a Handler, but may block on a peer that does not read its
// responses.
func (s *server) readLoop() error {
	for {
		f, err := readFrame(s.reader, s.link.cfg.MaxFrameBytes)
		if err != nil {
			return err
		}
		switch f.kind {
		case frameRequest:
			err = s.request(f)
		case frameCancel:
			s.cancel(f.id)
		case framePing:
			s.control(framePong, f.id)
		default:
			err = fmt.Errorf("%w: kind %d from a dialer", errFrame, f.kind)
		}
		if err != nil {
			return err
		}
	}
}

// request starts the handler of a call, or rejects the call as not executed.
func (s *server) request(f frame) error {
	remaining, method, payload, err := decodeRequest(f.body)
	if err != nil {
		return err
	}
	h := s.methods[string(method)]
	if h == nil {
		s.reject(f.id, CodeNoMethod, "unknown method; the peer may run another release")
		return nil
	}
	if s.serveInline(f.id, string(method), payload) {
		return nil
	}
	call := &callContext{}
	if remaining > 0 {
		call.deadline = time.Now().Add(remaining)
	}
	code, err := s.admit(f.id, call)
	switch {
	case err != nil:
		return err
	case code != "":
		s.reject(f.id, code, "")
		return nil
	}
	go s.run(f.id, call, h, payload)
	return nil
}

// serveInline tries to serve a call on the reader goroutine and reports whether it did.
func (s *server) serveInline(id uint64, method string, payload []byte) bool {
	h := s.inline[method]
	if h == nil {
		return false
	}
	response, ok := h(s.from, payload)
	if !ok {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closing || s.running[id] != nil || !s.awaitSpace() {
		return false // the regular path handles these cases
	}
	s.link.counters.callsServed.Add(1)
	s.appendResponse(id, response, len(s.running) == 0 && s.reader.Buffered() == 0)
	return true
}

// appendResponse queues a response. The caller holds mu.
func (s *server) appendResponse(id uint64, response []byte, direct bool) {
	before := len(s.buf)
	s.buf = append(appendHeader(s.buf, frameResponse, id, len(response)), response...)
	s.appended(before, direct)
}

// admit registers a call. A non-empty code is the reason for rejecting it.
func (s *server) admit(id uint64, call *callContext) (code string, err error) {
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
	s.running[id] = call
	return "", nil
}

// run executes one handler and queues its response.
func (s *server) run(id uint64, call *callContext, h Handler, payload []byte) {
	n := &s.link.counters
	n.callsServed.Add(1)
	n.handlersActive.Add(1)
	response, err := h(call, s.from, payload)
	n.handlersActive.Add(-1)
	call.cancel(context.Canceled)
	s.reply(id, response, err)
}

// reply queues the response of call id, waiting for buffer space while the connection is open, and removes the call.
func (s *server) reply(id uint64, response []byte, err error) {
	if err == nil && frameHeaderBytes+len(response) > s.link.cfg.MaxFrameBytes {
		err = Error(CodeReplyTooLarge, fmt.Sprintf("the response has %d bytes", len(response)))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	defer s.removeCall(id)
	if !s.awaitSpace() {
		return
	}
	direct := len(s.running) <= 1
	if err == nil {
		s.appendResponse(id, response, direct)
		return
	}
	before := len(s.buf)
	s.buf = appendError(s.buf, frameFailure, id, codedError(err))
	s.appended(before, direct)
}

// removeCall removes a finished call. The caller holds mu.
func (s *server) removeCall(id uint64) {
	delete(s.running, id)
	if s.closing && len(s.running) == 0 {
		s.signalIdle()
	}
}

// signalIdle closes idle once. The caller holds mu.
func (s *server) signalIdle() {
	select {
	case <-s.idle:
	default:
		close(s.idle)
	}
}

// awaitSpace waits until the buffer can take another frame, and returns false if the connection is closed. The caller
// holds mu, which is released while waiting.
func (s *server) awaitSpace() bool {
	for !s.closed && s.full() {
		space := s.spaceChan()
		s.mu.Unlock()
		<-space
		s.mu.Lock()
	}
	return !s.closed
}

// reject responds that a call was not executed. It blocks the reader if the dialer exceeds its limit and reads no
// responses.
func (s *server) reject(id uint64, code, message string) {
	s.link.counters.callsRejected.Add(1)
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.awaitSpace() {
		return
	}
	before := len(s.buf)
	s.buf = appendError(s.buf, frameRejection, id, &CallError{Code: code, Message: message})
	s.appended(before, false)
}

// cancel cancels the context of an abandoned call. An unknown id means that the call has already finished.
func (s *server) cancel(id uint64) {
	s.mu.Lock()
	call := s.running[id]
	s.mu.Unlock()
	if call != nil {
		call.cancel(context.Canceled)
	}
}

// cancelAll cancels all running handlers and prevents new ones from starting.
func (s *server) cancelAll() {
	s.mu.Lock()
	s.closing = true
	calls := make([]*callContext, 0, len(s.running))
	for _, call := range s.running {
		calls = append(calls, call)
	}
	if len(calls) == 0 {
		s.signalIdle()
	}
	s.mu.Unlock()
	for _, call := range calls {
		call.cancel(context.Canceled)
	}
}

// codedError converts a handler's error to its wire form.
func codedError(err error) *CallError {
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
