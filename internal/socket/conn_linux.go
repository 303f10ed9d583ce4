package socket

import (
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"syscall"
)

// New wraps a TCP connection to make its reads and writes cheaper. Other connections are returned unchanged.
func New(conn net.Conn) net.Conn {
	tcp, ok := conn.(*net.TCPConn)
	if !ok {
		return conn
	}
	raw, err := tcp.SyscallConn()
	if err != nil { // conn is closed; the next call on it returns the error
		return conn
	}
	c := &rawConn{TCPConn: tcp}
	c.in.conn, c.out.conn = tcp, tcp
	c.in.setSyscall("read", raw.Read, Read)
	c.out.setSyscall("write", raw.Write, Write)
	return c
}

// rawConn is a TCP connection that uses raw system calls.
type rawConn struct {
	*net.TCPConn
	in, out connDirection
}

// Read implements net.Conn.
func (c *rawConn) Read(b []byte) (int, error) {
	if len(b) == 0 {
		return 0, nil
	}
	n, err := c.in.readOrWriteOnce(b)
	if n == 0 && err == nil {
		return 0, io.EOF
	}
	return n, err
}

// Write implements net.Conn.
func (c *rawConn) Write(b []byte) (n int, err error) {
	c.out.writeMu.Lock()
	defer c.out.writeMu.Unlock()
	for n < len(b) && err == nil {
		var written int
		written, err = c.out.readOrWriteOnce(b[n:])
		n += written
	}
	return n, err
}

// connDirection is the read or the write side of a connection.
type connDirection struct {
	writeMu sync.Mutex // held across the system calls of one Write
	mu      sync.Mutex // guards the rest

	conn  *net.TCPConn
	name  string
	await func(try func(fd uintptr) (done bool)) error // calls try whenever the socket is ready, until it is done
	try   func(fd uintptr) (done bool)                 // created once, to avoid an allocation per call
	b     []byte
	n     int
	err   error
}

func (d *connDirection) setSyscall(
	name string, await func(func(uintptr) bool) error, call func(int, []byte) (int, error),
) {
	d.name, d.await = name, await
	d.try = func(fd uintptr) bool {
		d.n, d.err = call(int(fd), d.b)
		return !errors.Is(d.err, syscall.EAGAIN)
	}
}

// readOrWriteOnce reads or writes a part of b.
func (d *connDirection) readOrWriteOnce(b []byte) (int, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.b = b
	d.n = 0
	d.err = nil
	err := d.await(d.try)
	d.b = nil
	if err != nil { // closed, or past the deadline
		return 0, d.opError(errors.Unwrap(err)) // strip the raw call's OpError
	}
	if d.err != nil {
		return d.n, d.opError(os.NewSyscallError(d.name, d.err))
	}
	return d.n, nil
}

// opError builds the error that a TCPConn would return. Callers recognize a connection failure by its type.
func (d *connDirection) opError(cause error) error {
	return &net.OpError{Op: d.name, Net: "tcp", Source: d.conn.LocalAddr(), Addr: d.conn.RemoteAddr(), Err: cause}
}
