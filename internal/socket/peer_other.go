//go:build !linux

package socket

import "net"

// HasPeerClosed returns false, because only the version for Linux asks the kernel.
func HasPeerClosed(net.Conn) bool { return false }
