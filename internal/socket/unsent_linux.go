package socket

import (
	"net"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// LimitUnsent makes writes to a TCP connection block while the kernel holds about that many bytes which it has not sent
// yet. Bytes in flight do not count, so the limit does not lower the throughput of a distant client. It has no effect
// on other connections.
func LimitUnsent(conn net.Conn, bytes int) {
	if c, ok := conn.(syscall.Conn); ok {
		control(c, func(fd int) { _ = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, bytes) })
	}
}

// Unsent is the output of a closed connection that the kernel has not sent yet. Its methods are safe for concurrent
// use.
type Unsent struct{ file *os.File }

// RetainUnsent precedes conn.Close. If conn has unsent output, it ends the output and keeps the socket open through a
// second file descriptor, which the caller must close. Otherwise, or if no descriptor is free, it returns nil.
func RetainUnsent(conn net.Conn) *Unsent {
	tcp, ok := conn.(interface {
		syscall.Conn
		File() (*os.File, error)
		CloseWrite() error
	})
	if !ok || !hasUnsent(tcp) {
		return nil
	}
	file, err := tcp.File()
	if err != nil {
		return nil
	}
	_ = tcp.CloseWrite() // fails only if the peer is gone, which Pending then reports
	return &Unsent{file}
}

// Pending reports whether the kernel still holds unsent output.
func (u *Unsent) Pending() bool { return hasUnsent(u.file) }

// Close closes the socket. If output is pending, it discards that and resets the connection. Further calls have no
// effect.
func (u *Unsent) Close() {
	if u.Pending() {
		reset := &unix.Linger{Onoff: 1, Linger: 0}
		control(u.file, func(fd int) { _ = unix.SetsockoptLinger(fd, unix.SOL_SOCKET, unix.SO_LINGER, reset) })
	}
	_ = u.file.Close()
}

func hasUnsent(c syscall.Conn) (unsent bool) {
	control(c, func(fd int) {
		info, err := unix.GetsockoptTCPInfo(fd, unix.IPPROTO_TCP, unix.TCP_INFO)
		unsent = err == nil && info.Notsent_bytes > 0 && info.State != unix.BPF_TCP_CLOSE
	})
	return unsent
}

// control calls f with the file descriptor of c, unless c is closed.
func control(c syscall.Conn, f func(fd int)) {
	if raw, err := c.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { f(int(fd)) })
	}
}
