package api

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"syscall"
	"time"
)

// operatorSocketMode restricts the socket to the user that runs the node.
const operatorSocketMode = 0o600

// ListenOperatorSocket listens on a Unix socket at path that only the current user can open. It replaces a stale socket
// left by a dead process. Closing the listener removes the socket.
//
// The socket is created in a private directory and renamed to path after its mode is set, so other users can never
// connect.
func ListenOperatorSocket(path string) (net.Listener, error) {
	if err := checkSocketPath(path); err != nil {
		return nil, err
	}
	privateDir, err := os.MkdirTemp(filepath.Dir(path), ".s") // 0700; short, because a socket path has at most 107 bytes
	if err != nil {
		return nil, fmt.Errorf("create the operator's socket: %w", err)
	}
	defer os.RemoveAll(privateDir)
	tempPath := filepath.Join(privateDir, "s")
	l, err := net.ListenUnix("unix", &net.UnixAddr{Name: tempPath, Net: "unix"})
	if err != nil {
		return nil, fmt.Errorf("create the operator's socket: %w", err)
	}
	l.SetUnlinkOnClose(false)
	if err := errors.Join(os.Chmod(tempPath, operatorSocketMode), os.Rename(tempPath, path)); err != nil {
		return nil, errors.Join(fmt.Errorf("create the operator's socket: %w", err), l.Close())
	}
	return &operatorListener{UnixListener: l, path: path}, nil
}

// checkSocketPath returns an error if path holds anything but a stale socket.
func checkSocketPath(path string) error {
	found, err := os.Lstat(path)
	switch {
	case errors.Is(err, os.ErrNotExist):
		return nil
	case err != nil:
		return fmt.Errorf("stat the operator's socket: %w", err)
	case found.Mode().Type() != os.ModeSocket:
		return fmt.Errorf("%s is not a socket: move it away, or choose another path for the operator's socket", path)
	}
	return requireSocketUnused(path)
}

// requireSocketUnused returns an error unless it is certain that no process is listening on the socket. A failed dial
// is not enough: a live process may have a full backlog, or a socket that this user cannot open.
func requireSocketUnused(path string) error {
	dialer := net.Dialer{Timeout: time.Second}
	conn, err := dialer.DialContext(context.Background(), "unix", path)
	switch {
	case err == nil:
		_ = conn.Close()
		return fmt.Errorf("another process is listening on %s: is this node running already?", path)
	case errors.Is(err, syscall.ECONNREFUSED), errors.Is(err, os.ErrNotExist):
		return nil
	}
	return fmt.Errorf("cannot tell whether a process listens on %s; if none does, remove it: %w", path, err)
}

// operatorListener removes its socket on Close, unless another process has replaced it.
type operatorListener struct {
	*net.UnixListener
	path string
}

// Close stops listening and removes the socket.
func (l *operatorListener) Close() error {
	err := l.UnixListener.Close()
	if err == nil && checkSocketPath(l.path) == nil {
		_ = os.Remove(l.path) // the next process replaces a stale socket
	}
	return err
}
