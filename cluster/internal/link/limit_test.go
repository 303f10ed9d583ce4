package link_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/cluster/internal/link"
	"github.com/hydrastore/hydrastore/internal/testutil"
)

// blocking returns a handler that ignores its context and waits for release.
func blocking() (h link.Handler, release func()) {
	gate := make(chan struct{})
	return func(context.Context, link.Identity, []byte) ([]byte, error) { <-gate; return nil, nil }, func() { close(gate) }
}

// occupy starts n calls and waits until their handlers run.
func occupy(t *testing.T, s, c *link.Link, n int) (results chan error) {
	t.Helper()
	results = make(chan error, n)
	for range n {
		go func() {
			_, err := c.Call(bounded(t), s.Addr(), link.PurposeRPC, "block", nil)
			results <- err
		}()
	}
	testutil.Eventually(t, "the handlers run", func() bool { return s.Stats().HandlersRunning == int64(n) })
	return results
}

func TestServer_RejectsCallsOverLimit(t *testing.T) {
	t.Parallel()
	block, release := blocking()
	s, c := newCallPair(t, link.Config{MaxInFlight: 2}, link.Config{}, map[string]link.Handler{"block": block})
	results := occupy(t, s, c, 2)
	_, err := c.Call(bounded(t), s.Addr(), link.PurposeRPC, "block", nil)
	var coded *link.CallError
	if !errors.Is(err, link.ErrUnreachable) || !errors.As(err, &coded) || coded.Code != link.CodeOverloaded {
		t.Errorf("third call: %v, want ErrUnreachable with code %s", err, link.CodeOverloaded)
	}
	if got := s.Stats().CallsRejected; got != 1 {
		t.Errorf("rejected %d calls, want 1", got)
	}
	release()
	for range 2 {
		if err := <-results; err != nil {
			t.Errorf("call within the limit: %v", err)
		}
	}
}

func TestCall_WaitsAtInFlightLimit(t *testing.T) {
	t.Parallel()
	block, release := blocking()
	s, c := newCallPair(t, link.Config{}, link.Config{MaxInFlight: 2}, map[string]link.Handler{"block": block})
	results := occupy(t, s, c, 2)
	ctx, cancel := context.WithTimeout(bounded(t), 10*time.Millisecond)
	defer cancel()
	if _, err := c.Call(ctx, s.Addr(), link.PurposeRPC, "block", nil); !errors.Is(err, link.ErrUnreachable) ||
		!errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("third call: %v, want ErrUnreachable at its deadline", err)
	}
	waiting := make(chan error, 1)
	go func() {
		_, err := c.Call(bounded(t), s.Addr(), link.PurposeRPC, "block", nil)
		waiting <- err
	}()
	release()
	for range 2 {
		if err := <-results; err != nil {
			t.Errorf("call within the limit: %v", err)
		}
	}
	if err := <-waiting; err != nil {
		t.Errorf("call that waited: %v", err)
	}
}

// Unauthenticated connections cannot lock out a peer, and an authenticated connection is never evicted.
func TestListener_EvictsUnauthenticatedConns(t *testing.T) {
	t.Parallel()
	s, c := newCallPair(
		t,
		link.Config{MaxConns: 3, HandshakeTimeout: waitLimit},
		link.Config{},
		map[string]link.Handler{"echo": echo},
	)
	call := func() {
		t.Helper()
		if _, err := c.Call(bounded(t), s.Addr(), link.PurposeRPC, "echo", nil); err != nil {
			t.Errorf("call with unauthenticated connections open: %v", err)
		}
	}
	crowd := func() {
		t.Helper()
		for range 20 {
			unauthenticated, err := net.Dial("tcp", s.Addr())
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { unauthenticated.Close() })
		}
		testutil.Eventually(t, "unauthenticated connections reach the limit",
			func() bool { return s.Stats().Connections == 3 })
	}
	crowd()
	call()
	dials := c.Stats().Dials
	crowd()
	call()
	if got := c.Stats().Dials; got != dials {
		t.Errorf("the peer's connection was evicted: it dialed %d more times", got-dials)
	}
}

// Unauthenticated peers cause few log lines, whatever they send.
func TestListener_RateLimitsLogs(t *testing.T) {
	t.Parallel()
	var logs logBuffer
	s, _ := newCallPair(t, link.Config{Logger: logs.logger()}, link.Config{}, map[string]link.Handler{"echo": echo})
	const idleConns = 200
	for i := range idleConns {
		local := &net.TCPAddr{IP: net.IPv4(127, 0, byte(i), 1)}
		if runtime.GOOS != "linux" { // only Linux binds all of 127.0.0.0/8
			local = nil
		}
		unauthenticated, err := (&net.Dialer{LocalAddr: local}).Dial("tcp", s.Addr())
		if err != nil {
			t.Fatal(err)
		}
		if _, err := fmt.Fprintf(unauthenticated, "%d is no TLS record", i); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { unauthenticated.Close() })
	}
	testutil.Eventually(t, "all are turned away", func() bool { return s.Stats().HandshakesRejected == idleConns })
	if n := strings.Count(logs.String(), "\n"); n < 1 || n > 5 {
		t.Errorf("%d lines, want 1 to 5:\n%s", n, logs.String())
	}
}

func TestClose_LetsHandlersRespond(t *testing.T) {
	t.Parallel()
	finish := make(chan struct{})
	s, c := newCallPair(t, link.Config{}, link.Config{}, map[string]link.Handler{
		"block": func(ctx context.Context, _ link.Identity, _ []byte) ([]byte, error) {
			<-ctx.Done()
			<-finish
			return nil, link.NewCallError("stopped", "")
		},
	})
	link.SetCloseGrace(s, time.Hour) // otherwise a busy machine may close the connection before responding
	results := occupy(t, s, c, 1)
	closed := make(chan error, 1)
	go func() { closed <- s.Close() }()
	var err error
	testutil.Eventually(t, "calls during Close are rejected as not executed", func() bool {
		ctx, cancel := context.WithTimeout(context.Background(), 100*time.Millisecond)
		defer cancel()
		_, err = c.Call(ctx, s.Addr(), link.PurposeRPC, "block", nil)
		var coded *link.CallError
		return errors.As(err, &coded) && coded.Code == link.CodeClosing && errors.Is(err, link.ErrUnreachable)
	})
	close(finish)
	var coded *link.CallError
	if err := <-results; !errors.As(err, &coded) || coded.Code != "stopped" {
		t.Errorf("the running call got %v, want the handler's response", err)
	}
	if err := <-closed; err != nil {
		t.Errorf("close: %v", err)
	}
}

func TestClose_ReportsStuckHandlers(t *testing.T) {
	t.Parallel()
	block, release := blocking()
	s, err := link.Open(link.Config{GossipKey: keyA, Listen: "127.0.0.1:0", Identity: as("b", "c1")})
	if err != nil {
		t.Fatal(err)
	}
	s.RegisterRPCHandler("block", link.PurposeRPC, block)
	s.Serve()
	c := open(t, link.Config{Identity: as("a", "c1")})
	results := occupy(t, s, c, 1)
	if err := s.Close(); err == nil {
		t.Error("Close did not report a running handler")
	}
	if err := <-results; !errors.Is(err, link.ErrUnknownOutcome) {
		t.Errorf("its caller got %v, want ErrUnknownOutcome", err)
	}
	release()
	if err := s.Close(); err != nil {
		t.Errorf("second close: %v", err)
	}
}

func TestCall_FailsAfterClose(t *testing.T) {
	t.Parallel()
	s, c := newCallPair(t, link.Config{}, link.Config{}, map[string]link.Handler{"echo": echo})
	if err := c.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Call(bounded(t), s.Addr(), link.PurposeRPC, "echo", nil); !errors.Is(err, link.ErrClosed) ||
		!errors.Is(err, link.ErrUnreachable) {
		t.Errorf("error = %v, want ErrClosed and ErrUnreachable", err)
	}
}

func TestCaller_RetiresWhenIdle(t *testing.T) {
	t.Parallel()
	if intervals, rejects := link.RetiresAfter(); intervals != 300 || !rejects {
		t.Errorf("retired after %d intervals, rejects calls: %v; want 300 and true", intervals, rejects)
	}
}
