package testutil

import (
	"io"
	"syscall"
)

// holdPort binds a TCP socket to the loopback port, and does not listen. While the socket is open, Linux gives the port
// neither to an outgoing connection nor to a listener on port 0, whatever the ephemeral range. A server that names the
// port and sets SO_REUSEADDR, as servers do, can still listen on it; see socket(7).
func holdPort(port int) (io.Closer, error) {
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	err = syscall.SetsockoptInt(fd, syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1)
	if err == nil {
		err = syscall.Bind(fd, &syscall.SockaddrInet4{Port: port, Addr: [4]byte{127, 0, 0, 1}})
	}
	if err != nil {
		_ = syscall.Close(fd) // err is the relevant error
		return nil, err
	}
	return descriptor(fd), nil
}

// descriptor is an open file that, unlike an os.File, the garbage collector does not close.
type descriptor int

// Close implements io.Closer.
func (d descriptor) Close() error { return syscall.Close(int(d)) }
