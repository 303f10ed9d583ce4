// Package socket reads and writes TCP connections without the help of Go's scheduler.
//
// Any system call may take long. So the scheduler prepares for it each time, and wakes a thread that watches the call.
// That costs more than a short read. But a call on a socket that does not block is over within microseconds, and needs
// none of it.
package socket

import "net"

// Listener accepts connections as New makes them.
type Listener struct{ net.Listener }

// Accept implements net.Listener.
func (l Listener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return New(conn), nil
}
