package main

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"time"
)

// outcome classifies the reply to a request.
type outcome int

const (
	served   outcome = iota
	rejected         // not performed, or the connection failed
	unknown          // OUTCOMEUNKNOWN, or status 504
	outcomes         // their number
)

// caller is one connection of a client that causes pressure. It writes prepared bytes and skips the replies, so that it
// leaves the processors to the servers. After a failure it connects again.
type caller struct {
	address   string
	source    net.Addr           // nil = any
	handshake []byte             // one Redis command; nil = none
	configure func(*net.TCPConn) // of each new connection; may be nil
	request   func(n int) []byte
	read      func(*bufio.Reader) (outcome, error) // reads all replies to one request

	conn   net.Conn // nil while disconnected
	reader *bufio.Reader
	sent   int
	unhook func() bool
}

// reconnectDelay keeps a caller whose connections fail from spinning.
const reconnectDelay = 100 * time.Millisecond

// connect opens the connection, which closes when ctx is done.
func (c *caller) connect(ctx context.Context) error {
	dialer := net.Dialer{LocalAddr: c.source}
	conn, err := dialer.DialContext(ctx, "tcp", c.address)
	if err != nil {
		return err
	}
	if c.configure != nil {
		c.configure(conn.(*net.TCPConn))
	}
	c.conn, c.reader = conn, bufio.NewReaderSize(conn, 1024)
	c.unhook = context.AfterFunc(ctx, func() { conn.Close() })
	if c.handshake == nil {
		return nil
	}
	if result, err := c.exchange(c.handshake, redisReplies(1)); err != nil || result != served {
		c.disconnect()
		return fmt.Errorf("the handshake with %s failed", c.address)
	}
	return nil
}

func (c *caller) disconnect() {
	c.unhook()
	c.conn.Close()
	c.conn = nil
}

// call sends the next request and waits for its replies.
func (c *caller) call(ctx context.Context) outcome {
	if c.conn == nil && c.connect(ctx) != nil {
		_ = sleep(ctx, reconnectDelay)
		return rejected
	}
	c.sent++
	result, err := c.exchange(c.request(c.sent), c.read)
	if err != nil {
		c.disconnect()
		_ = sleep(ctx, reconnectDelay)
		return rejected
	}
	return result
}

func (c *caller) exchange(request []byte, read func(*bufio.Reader) (outcome, error)) (outcome, error) {
	if _, err := c.conn.Write(request); err != nil {
		return rejected, err
	}
	return read(c.reader)
}

// abandon is a value for read that resets the connection instead of waiting for the replies.
func (c *caller) abandon(*bufio.Reader) (outcome, error) {
	_ = c.conn.(*net.TCPConn).SetLinger(0) // TIME_WAIT would use up the caller's ports
	return rejected, net.ErrClosed
}

// encodeCommand returns a Redis command in RESP.
func encodeCommand(args ...any) []byte {
	encoded := fmt.Appendf(nil, "*%d\r\n", len(args))
	for _, arg := range args {
		text := fmt.Sprint(arg)
		encoded = fmt.Appendf(encoded, "$%d\r\n%s\r\n", len(text), text)
	}
	return encoded
}

// redisReplies returns a function that reads n replies in RESP2 and returns the worst outcome.
func redisReplies(n int) func(*bufio.Reader) (outcome, error) {
	return func(r *bufio.Reader) (worst outcome, err error) {
		for left := n; left > 0; left-- {
			line, err := r.ReadSlice('\n')
			if err != nil {
				return rejected, err
			}
			length := 0
			if line[0] == '*' || line[0] == '$' {
				length, _ = strconv.Atoi(string(bytes.TrimSpace(line[1:]))) // servers send valid numbers
			}
			switch {
			case bytes.HasPrefix(line, []byte("-OUTCOMEUNKNOWN")):
				worst = unknown
			case line[0] == '-':
				worst = max(worst, rejected)
			case line[0] == '*':
				left += max(0, length)
			case line[0] == '$' && length >= 0:
				if _, err := r.Discard(length + len("\r\n")); err != nil {
					return rejected, err
				}
			}
		}
		return worst, nil
	}
}

// encodeRequest returns an HTTP request with a JSON body. key may be "".
func encodeRequest(method, host, path, key, body string) []byte {
	head := fmt.Sprintf("%s %s HTTP/1.1\r\nHost: %s\r\n", method, path, host)
	if key != "" {
		head += "Authorization: Bearer " + key + "\r\n"
	}
	return fmt.Appendf(nil, "%sContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s", head, len(body), body)
}

func httpResponse(r *bufio.Reader) (outcome, error) {
	response, err := http.ReadResponse(r, nil)
	if err != nil {
		return rejected, err
	}
	defer response.Body.Close()
	_, err = io.Copy(io.Discard, response.Body)
	switch {
	case response.StatusCode == http.StatusGatewayTimeout:
		return unknown, err
	case response.StatusCode >= http.StatusBadRequest:
		return rejected, err
	}
	return served, err
}
