//go:build !linux

package socket

import "net"

// LimitUnsent has an effect only on Linux.
func LimitUnsent(net.Conn, int) {}

// Unsent exists only on Linux.
type Unsent struct{}

// RetainUnsent returns nil, so the kernel keeps the unsent output of a closed connection.
func RetainUnsent(net.Conn) *Unsent { return nil }

// Pending returns false.
func (*Unsent) Pending() bool { return false }

// Close has no effect.
func (*Unsent) Close() {}
