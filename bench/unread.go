package main

import (
	"bufio"
	"bytes"
	"context"
	"net"
	"strconv"
	"time"

	"github.com/prometheus/procfs"

	"github.com/hydrastore/hydrastore/internal/socket"
)

// The callers in this file fill the socket buffers of the first server. They pipeline requests, and read no reply.

// unreadConnections nearly fills a port of a node with the default memory.
const unreadConnections = 3500

func unreadReplies(_ context.Context, p *target) (callerFactory, error) {
	pings := bytes.Repeat(encodeCommand("PING"), 1000)
	return func(int) *caller { return neverReading(redisCaller(p, 0, 0, func(int) []byte { return pings })) }, nil
}

func unreadResponses(_ context.Context, p *target) (callerFactory, error) {
	requests := bytes.Repeat(encodeRequest("GET", p.apis[0], "/v1/session", "", ""), 100)
	return func(nth int) *caller {
		return neverReading(httpCaller(p, nth*len(p.apis), func(string, int) []byte { return requests }))
	}, nil
}

// neverReading keeps the caller's own buffers small, because they share the machine's limit with those of the servers.
func neverReading(c *caller) *caller {
	const bufferBytes = 4096
	c.configure = func(conn *net.TCPConn) {
		socket.LimitUnsent(conn, bufferBytes)
		_ = conn.SetReadBuffer(bufferBytes)
		_ = conn.SetLinger(0)
	}
	c.read = func(*bufio.Reader) (outcome, error) { return rejected, nil }
	return c
}

// peakWithSockets samples the first server until ctx is done. It returns the highest sum of its resident memory and of
// the data in its clients' sockets, in bytes. That omits the kernel's overhead for each packet.
func (t *target) peakWithSockets(ctx context.Context) (peak int64, err error) {
	for sleep(ctx, 250*time.Millisecond) == nil {
		resident, err := t.servers[0].resident()
		if err != nil {
			return 0, err
		}
		queued, err := queuedBytes(t.firstClientAddresses())
		if err != nil {
			return 0, err
		}
		peak = max(peak, resident+queued)
	}
	return peak, nil
}

// firstClientAddresses returns host:port for each protocol of the first server.
func (t *target) firstClientAddresses() map[string]bool {
	addresses := map[string]bool{redisCaller(t, 0, 0, nil).address: true}
	if len(t.apis) > 0 {
		addresses[t.apis[0]] = true
	}
	return addresses
}

// queuedBytes returns the unread and the unacknowledged bytes of the IPv4 sockets with these local addresses.
func queuedBytes(local map[string]bool) (bytes int64, err error) {
	proc, err := procfs.NewDefaultFS()
	if err != nil {
		return 0, err
	}
	sockets, err := proc.NetTCP() //nolint:staticcheck // its replacement needs a netlink library
	for _, s := range sockets {
		if local[net.JoinHostPort(s.LocalAddr.String(), strconv.FormatUint(s.LocalPort, 10))] {
			bytes += int64(s.RxQueue + s.TxQueue)
		}
	}
	return bytes, err
}
