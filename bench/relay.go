package main

import (
	"bytes"
	"context"
	"net"
	"time"
)

// delayed returns an address at which other servers reach the given one with the testbed's added RTT. The relay runs in
// this process, so its CPU time is not measured. It stops listening when ctx is done.
func (t *testbed) delayed(ctx context.Context, address string) (string, error) {
	if t.rtt == 0 {
		return address, nil
	}
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	context.AfterFunc(ctx, func() { listener.Close() })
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
			go relay(callee, caller, t.rtt/2)
			go relay(caller, callee, t.rtt/2)
		}
	}()
	return listener.Addr().String(), nil
}

// relay copies one direction of a connection and closes to at the end. Chunks are delayed concurrently, as on a wire.
func relay(to, from net.Conn, delay time.Duration) {
	const maxChunks, maxChunkBytes = 1024, 64 << 10
	type chunk struct {
		data []byte
		due  time.Time
	}
	defer to.Close()
	timer, err := newPreciseTimer()
	if err != nil {
		return
	}
	defer timer.Close()
	inFlight := make(chan chunk, maxChunks)
	go func() {
		defer close(inFlight)
		buffer := make([]byte, maxChunkBytes)
		for {
			n, err := from.Read(buffer)
			if err != nil {
				return
			}
			inFlight <- chunk{due: time.Now().Add(delay), data: bytes.Clone(buffer[:n])}
		}
	}()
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
