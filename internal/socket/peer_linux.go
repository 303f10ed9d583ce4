package socket

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// HasPeerClosed reports whether the peer of a TCP connection has reset it or ended its output, even if some of that is
// still unread. It does not block, and returns false for other connections.
func HasPeerClosed(conn net.Conn) (closed bool) {
	if c, ok := conn.(syscall.Conn); ok {
		control(c, func(fd int) {
			info, err := unix.GetsockoptTCPInfo(fd, unix.IPPROTO_TCP, unix.TCP_INFO)
			closed = err == nil && (info.State == unix.BPF_TCP_CLOSE_WAIT || info.State == unix.BPF_TCP_CLOSE)
		})
	}
	return closed
}
