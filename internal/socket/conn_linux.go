package socket

import (
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"syscall"
)

// New returns conn with cheaper reads and writes, if it is a TCP connection. All else stays as it is.
func New(conn net.Conn) net.Conn {
	tcp, ok := conn.(*net.TCPConn)
	if !ok {
		return conn
	}
	raw, err := tcp.SyscallConn()
	if err != nil { // closed: conn says so at the next call
		return conn
	}
	c := &cheapConn{TCPConn: tcp}
	c.in.conn, c.out.conn = tcp, tcp
	c.in.prepare("read", raw.Read, Read)
	c.out.prepare("write", raw.Write, Write)
	return c
}

// cheapConn is what New makes.
type cheapConn struct {
	*net.TCPConn
	in, out direction
}

// Read implements net.Conn.
func (c *cheapConn) Read(b []byte) (int, error) {
	if len(b) == 0 {
		return 0, nil
	}
	n, err := c.in.once(b)
	if n == 0 && err == nil {
		return 0, io.EOF
	}
	return n, err
}

// Write implements net.Conn.
func (c *cheapConn) Write(b []byte) (n int, err error) {
	c.out.whole.Lock()
	defer c.out.whole.Unlock()
	for n < len(b) && err == nil {
		var some int
		some, err = c.out.once(b[n:])
		n += some
	}
	return n, err
}

// direction is the reads or the writes of a connection.
type direction struct {
	whole sync.Mutex // held for a write of several calls
	mu    sync.Mutex // guards the rest

	conn  *net.TCPConn
	name  string
	await func(try func(fd uintptr) (done bool)) error // tries until it is done, each time when the socket is ready
	try   func(fd uintptr) (done bool)                 // made once, as each closure costs memory
	b     []byte
	n     int
	err   error
}

func (d *direction) prepare(name string, await func(func(uintptr) bool) error, call func(int, []byte) (int, error)) {
	d.name, d.await = name, await
	d.try = func(fd uintptr) bool {
		d.n, d.err = call(int(fd), d.b)
		return !errors.Is(d.err, syscall.EAGAIN)
	}
}

// once reads or writes a part of b.
func (d *direction) once(b []byte) (int, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.b, d.n, d.err = b, 0, nil
	err := d.await(d.try)
	d.b = nil
	if err != nil { // closed, or past the deadline
		return 0, d.failed(errors.Unwrap(err)) // without the name of the raw call
	}
	if d.err != nil {
		return d.n, d.failed(os.NewSyscallError(d.name, d.err))
	}
	return d.n, nil
}

// failed makes the error that a TCPConn returns. Users know by its type that the connection has failed, and not they.
func (d *direction) failed(cause error) error {
	return &net.OpError{Op: d.name, Net: "tcp", Source: d.conn.LocalAddr(), Addr: d.conn.RemoteAddr(), Err: cause}
}
