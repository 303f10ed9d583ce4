//go:build !race

package socket

import (
	"syscall"
	"unsafe"
)

// Read reads once from a non-blocking socket. It returns EAGAIN if no data is available.
func Read(fd int, b []byte) (int, error) { return readOrWrite(syscall.SYS_READ, fd, b) }

// Write writes once to a non-blocking socket. It returns EAGAIN if the socket's buffer is full.
func Write(fd int, b []byte) (int, error) { return readOrWrite(syscall.SYS_WRITE, fd, b) }

func readOrWrite(number uintptr, fd int, b []byte) (int, error) {
	if len(b) == 0 {
		return 0, nil
	}
	for {
		n, _, errno := syscall.RawSyscall(number, uintptr(fd), uintptr(unsafe.Pointer(unsafe.SliceData(b))), uintptr(len(b)))
		switch errno {
		case 0:
			return int(n), nil
		case syscall.EINTR:
		default:
			return 0, errno
		}
	}
}
