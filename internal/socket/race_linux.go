//go:build race

package socket

import (
	"errors"
	"syscall"
)

// The race detector learns from Go's own calls that what a process wrote to a socket happened before it read that.

// Read is as without the race detector.
func Read(fd int, b []byte) (int, error) { return transfer(syscall.Read, fd, b) }

// Write is as without the race detector.
func Write(fd int, b []byte) (int, error) { return transfer(syscall.Write, fd, b) }

func transfer(call func(int, []byte) (int, error), fd int, b []byte) (int, error) {
	for {
		if n, err := call(fd, b); !errors.Is(err, syscall.EINTR) {
			return max(n, 0), err
		}
	}
}
