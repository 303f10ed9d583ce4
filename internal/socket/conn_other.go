//go:build !linux

package socket

import "net"

// New returns conn. On Linux, it makes its reads and writes cheaper.
func New(conn net.Conn) net.Conn { return conn }
