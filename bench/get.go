package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
	"golang.org/x/sys/unix"
)

// getLoad reads sessions over the Redis protocol like redis-benchmark: one thread serves all connections, so the client
// uses little CPU. Each connection sends its next commands once all replies have arrived.
type getLoad struct {
	peer     string
	urls     []string // of the servers, used evenly
	pipeline int      // commands per batch
	commands [][]byte // one per session
	reply    []byte   // expected for each command
	conns    []*getConn
}

// getConn is one connection, with its own blocking file descriptor.
type getConn struct {
	fd       int
	sentAt   time.Time
	received int // reply bytes
	buffer   []byte
}

const sessionsToGet = 1000

// CreateSessions creates the sessions.
func (g *getLoad) CreateSessions(ctx context.Context, _ int) error {
	g.reply = fmt.Appendf(nil, "$%d\r\n%s\r\n", len(sessionValue), sessionValue)
	options, err := redis.ParseURL(g.urls[0])
	if err != nil {
		return err
	}
	c := redis.NewClient(options)
	defer c.Close()
	for len(g.commands) < sessionsToGet {
		pipe := c.Pipeline()
		for range sessionsToGet / 10 {
			name := "sess:" + rand.Text()
			g.commands = append(g.commands, fmt.Appendf(nil, "*2\r\n$3\r\nGET\r\n$%d\r\n%s\r\n", len(name), name))
			pipe.Set(ctx, name, sessionValue, idleTimeout)
		}
		if _, err := pipe.Exec(ctx); err != nil {
			return fmt.Errorf("create sessions: %w", err)
		}
	}
	return nil
}

// run implements driver.
func (g *getLoad) run(ctx context.Context, clients, _ int, turn time.Duration) (seen stats, count int, err error) {
	for len(g.conns) < clients {
		c, err := g.connect(g.urls[len(g.conns)%len(g.urls)])
		if err != nil {
			return seen, 0, fmt.Errorf("connect to %s: %w", g.peer, err)
		}
		g.conns = append(g.conns, c)
	}
	poll, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return seen, 0, err
	}
	defer unix.Close(poll)
	begin := time.Now()
	for i, c := range g.conns[:clients] {
		event := unix.EpollEvent{Events: unix.EPOLLIN, Fd: int32(i)}
		if err := errors.Join(unix.EpollCtl(poll, unix.EPOLL_CTL_ADD, c.fd, &event), g.send(c, i)); err != nil {
			return seen, 0, err
		}
	}
	took, err := g.serve(ctx, poll, clients, begin.Add(turn))
	if err != nil {
		return seen, 0, fmt.Errorf("%s: %w", g.peer, err)
	}
	count = len(took) * g.pipeline
	seen.Rate = float64(count) / time.Since(begin).Seconds()
	seen.P50, seen.P99 = percentiles(took)
	return seen, count, nil
}

// serve sends commands until the deadline, waits for the last replies, and returns the latencies.
func (g *getLoad) serve(ctx context.Context, poll, waiting int, deadline time.Time) (took []time.Duration, err error) {
	events := make([]unix.EpollEvent, waiting)
	for waiting > 0 {
		n, err := unix.EpollWait(poll, events, 1000)
		if err != nil && !errors.Is(err, unix.EINTR) {
			return nil, err
		}
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		for _, e := range events[:max(n, 0)] {
			c := g.conns[e.Fd]
			all, err := g.receive(c)
			if err != nil {
				return nil, err
			}
			if !all {
				continue
			}
			now := time.Now()
			took = append(took, now.Sub(c.sentAt))
			if now.After(deadline) {
				waiting--
				continue
			}
			if err := g.send(c, len(took)); err != nil {
				return nil, err
			}
		}
	}
	return took, nil
}

// send sends the next commands. nth selects the sessions.
func (g *getLoad) send(c *getConn, nth int) error {
	c.buffer, c.received = c.buffer[:0], 0
	for i := range g.pipeline {
		c.buffer = append(c.buffer, g.commands[(nth*g.pipeline+i)%len(g.commands)]...)
	}
	c.sentAt = time.Now()
	_, err := unix.Write(c.fd, c.buffer)
	c.buffer = slices.Grow(c.buffer[:0], g.pipeline*len(g.reply))
	return err
}

// receive reads once and reports whether all replies have arrived.
func (g *getLoad) receive(c *getConn) (all bool, err error) {
	size := g.pipeline * len(g.reply)
	n, err := unix.Read(c.fd, c.buffer[c.received:size])
	if err != nil || n == 0 {
		return false, errors.Join(errors.New("connection closed"), err)
	}
	c.received += n
	replies := c.buffer[:c.received]
	if c.received < size && replies[0] == '$' {
		return false, nil
	}
	for rest := replies; len(rest) > 0; rest = rest[len(g.reply):] {
		if !bytes.HasPrefix(rest, g.reply) {
			return false, fmt.Errorf("unexpected reply: %.100q", rest)
		}
	}
	return true, nil
}

// connect opens a connection and authenticates.
func (g *getLoad) connect(url string) (*getConn, error) {
	options, err := redis.ParseURL(url)
	if err != nil {
		return nil, err
	}
	conn, err := net.Dial("tcp", options.Addr)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	if options.Password != "" {
		fmt.Fprintf(conn, "AUTH %s %s\r\n", options.Username, options.Password)
		reply := make([]byte, 100)
		n, err := conn.Read(reply)
		if !strings.HasPrefix(string(reply[:n]), "+OK") {
			return nil, errors.Join(fmt.Errorf("log in: %.50q", reply[:n]), err)
		}
	}
	file, err := conn.(*net.TCPConn).File()
	if err != nil {
		return nil, err
	}
	defer file.Close()
	fd, err := unix.Dup(int(file.Fd())) // Fd makes it block
	return &getConn{fd: fd}, err
}
