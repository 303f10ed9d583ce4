// Package socket reads and writes TCP connections with raw system calls that bypass Go's scheduler.
//
// The scheduler assumes that any system call may block, so it prepares for a handoff and wakes a monitor thread each
// time. That costs more than a short read. A call on a non-blocking socket returns within microseconds and needs none
// of it.
//
// The package also measures the memory that the kernel holds for a connection, and bounds its unsent output.
package socket

import "net"

// Listener wraps accepted connections with New.
type Listener struct{ net.Listener }

// Accept implements net.Listener.
func (l Listener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return New(conn), nil
}
