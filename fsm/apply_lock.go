package fsm

import (
	"sync"
	"time"
)

// maxLockExtension bounds how long Apply keeps the lock across slices, and thus what that adds to a read.
const maxLockExtension = 10 * time.Millisecond

// tryLocker is the write side of a sync.RWMutex. Benchmarks wrap it to measure its holds.
type tryLocker interface {
	sync.Locker
	TryLock() bool
}

// applyLock is the state's write lock as Apply uses it. An entry can have hundreds of slices, and each time that Apply
// takes the lock, it waits for the slowest current reader. So it keeps the lock for as long as it has waited, and slow
// readers cannot multiply the duration of an entry. Only the applying goroutine uses it.
type applyLock struct {
	mu        tryLocker
	now       func() time.Time // nil = the lock is released after each slice
	held      bool
	keepUntil time.Time // zero = Apply has not waited
}

// do runs one slice of an entry with the lock held. The lock may stay held until release, so the caller must not
// block meanwhile.
func (l *applyLock) do(slice func()) {
	if !l.held {
		l.Lock()
	}
	slice()
	if l.keepUntil.IsZero() || !l.now().Before(l.keepUntil) {
		l.release()
	}
}

// Lock implements sync.Locker. It waits for the current readers.
func (l *applyLock) Lock() {
	l.held = true
	l.keepUntil = time.Time{}
	if l.now == nil {
		l.mu.Lock()
		return
	}
	if l.mu.TryLock() {
		return
	}
	requested := l.now()
	l.mu.Lock()
	acquired := l.now()
	l.keepUntil = acquired.Add(min(acquired.Sub(requested), maxLockExtension))
}

// Unlock implements sync.Locker, for a slice that only reads for a while. The slice must call Lock before it ends.
func (l *applyLock) Unlock() { l.release() }

// release unlocks the state if a slice has left it locked.
func (l *applyLock) release() {
	if l.held {
		l.held = false
		l.mu.Unlock()
	}
}
