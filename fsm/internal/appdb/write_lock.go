package appdb

import (
	"sync"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
)

// Only the applying goroutine changes the state, and a transaction only reads it before its commit. So apply needs the
// state's write lock only for the commit. It keeps the lock during a cheap transaction all the same, because taking it
// again would wait for all readers.

// maxLockedApplyWork is the work after which apply releases the lock. It is what a reader may do in one hold, so that
// the wait for the lock at most doubles a transaction's time.
const maxLockedApplyWork = maxPreloadWork

// writeLock is the state's write lock during one run of a transaction in apply.
type writeLock struct {
	sync.Locker // nil = there is none to release
	released    bool
}

// release lets reads proceed. Further calls have no effect.
func (l *writeLock) release() {
	if l.Locker != nil && !l.released {
		l.released = true
		l.Unlock()
	}
}

// runInApply executes tx and encodes its sessions, while the caller holds lock. If tx turns out to be expensive, Charge
// releases the lock until both are done.
func (o *overlay) runInApply(tx *fsmpb.Transaction, lock sync.Locker) Outcome {
	o.writeLock = writeLock{Locker: lock}
	o.begin(tx)
	out := o.run()
	if out.mayCommit() {
		if err := o.encodeSessions(); err != nil {
			out.TransactionResult = contract.TransactionResult{Err: err}
		}
	}
	if o.writeLock.released {
		lock.Lock()
	}
	o.writeLock = writeLock{} // the commit must keep the lock, whatever it charges
	return out
}
