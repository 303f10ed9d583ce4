//go:build race

package socket

import (
	"errors"
	"syscall"
)

// The race detector needs the standard system call wrappers to see that a socket write happens before the matching
// read.

// Read reads once from a non-blocking socket. It returns EAGAIN if no data is available.
func Read(fd int, b []byte) (int, error) { return readOrWrite(syscall.Read, fd, b) }

// Write writes once to a non-blocking socket. It returns EAGAIN if the socket's buffer is full.
func Write(fd int, b []byte) (int, error) { return readOrWrite(syscall.Write, fd, b) }

func readOrWrite(call func(int, []byte) (int, error), fd int, b []byte) (int, error) {
	for {
		if n, err := call(fd, b); !errors.Is(err, syscall.EINTR) {
			return max(n, 0), err
		}
	}
}
