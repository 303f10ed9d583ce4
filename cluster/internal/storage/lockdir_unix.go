//go:build unix

package storage

import (
	"errors"
	"os"
	"syscall"
)

// lockDir locks the data directory against concurrent calls of Open. The lock on raft.db is not enough, because
// re-encryption replaces that file. On a file system that cannot lock directories, only the lock on raft.db applies.
func lockDir(path string) (unlock func(), err error) {
	dir, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(dir.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); errors.Is(err, syscall.EWOULDBLOCK) {
		return nil, errors.Join(dirInUseError(path), dir.Close())
	}
	return func() {
		_ = syscall.Flock(int(dir.Fd()), syscall.LOCK_UN) // unlock explicitly: a forked child may still share the descriptor
		_ = dir.Close()
	}, nil
}
