package main

import (
	"bytes"
	"context"
	"net"
	"sync"
	"time"
)

// relayed returns an address at which other servers reach the given one with the testbed's RTT and bandwidth. The relay
// runs in this process, so its CPU time is not measured. It stops listening when ctx is done.
func (t *testbed) relayed(ctx context.Context, address string) (string, error) {
	if t.rtt == 0 && t.linkMbps == 0 {
		return address, nil
	}
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	context.AfterFunc(ctx, func() { listener.Close() })
	inbound := &link{delay: t.rtt / 2, mbps: t.linkMbps}
	outbound := &link{delay: t.rtt / 2, mbps: t.linkMbps}
	go func() {
		for {
			caller, err := listener.Accept()
			if err != nil {
				return
			}
			callee, err := new(net.Dialer).DialContext(ctx, "tcp", address)
			if err != nil {
				caller.Close() // the server is not listening yet, and the caller retries
				continue
			}
			go inbound.relay(callee, caller)
			go outbound.relay(caller, callee)
		}
	}()
	return listener.Addr().String(), nil
}

// link is one direction of all connections to a server. They share its bandwidth.
type link struct {
	delay time.Duration
	mbps  int // megabits per second; 0 = unlimited

	mu        sync.Mutex
	busyUntil time.Time
}

// transmit queues n bytes, and returns the time at which the last of them has left the sender.
func (l *link) transmit(n int) time.Time {
	now := time.Now()
	if l.mbps == 0 {
		return now
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.busyUntil.Before(now) {
		l.busyUntil = now
	}
	l.busyUntil = l.busyUntil.Add(time.Duration(8*n) * time.Microsecond / time.Duration(l.mbps))
	return l.busyUntil
}

// chunk is data in flight on a link.
type chunk struct {
	data []byte
	due  time.Time
}

// relay copies one direction of a connection and closes to at the end. Chunks are delayed concurrently, as on a wire.
func (l *link) relay(to, from net.Conn) {
	const maxChunks = 1024
	defer to.Close()
	timer, err := newPreciseTimer()
	if err != nil {
		return
	}
	defer timer.Close()
	inFlight := make(chan chunk, maxChunks)
	go l.readChunks(inFlight, from)
	for c := range inFlight {
		err := timer.sleepUntil(c.due)
		if err == nil {
			_, err = to.Write(c.data)
		}
		if err != nil {
			from.Close() // ends the reader
		}
	}
}

// readChunks closes inFlight at the first error. A sender that exceeds the bandwidth waits, as it would for TCP.
func (l *link) readChunks(inFlight chan<- chunk, from net.Conn) {
	const (
		maxChunkBytes = 64 << 10
		maxQueueDelay = 5 * time.Millisecond // keeps the link busy although this goroutine wakes late
	)
	defer close(inFlight)
	buffer := make([]byte, maxChunkBytes)
	for {
		n, err := from.Read(buffer)
		if err != nil {
			return
		}
		sent := l.transmit(n)
		inFlight <- chunk{due: sent.Add(l.delay), data: bytes.Clone(buffer[:n])}
		time.Sleep(time.Until(sent) - maxQueueDelay)
	}
}
