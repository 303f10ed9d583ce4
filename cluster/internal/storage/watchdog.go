package storage

import (
	"errors"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"time"
)

// Disk errors. Test with errors.Is.
var (
	// ErrFailed means that a log or vote write failed or hung. The store rejects further writes, and the process must
	// exit.
	ErrFailed = errors.New("storage has failed and rejects all writes")
	// ErrWriteTimeout means that a write exceeded Config.WriteTimeout. It always accompanies ErrFailed.
	ErrWriteTimeout = errors.New("disk is not responding")
	// ErrClosed means that the store has been closed.
	ErrClosed = errors.New("storage is closed")
)

// diskWriteWatchdog runs every write and enforces the rule that hashicorp/raft#503 (also #614, #666) calls for: a log
// or vote write that fails or times out stops the node. Raft itself would continue. Its heartbeats run on other
// goroutines, so a leader with a hung disk would stay leader forever. And after a failed fsync the kernel may have
// dropped the dirty pages, so a retry can falsely succeed. The first failure is therefore latched: fatal is called
// once, and all pending and later writes are rejected.
type diskWriteWatchdog struct {
	timeout time.Duration
	fatal   func(error)
	faults  FaultInjector

	mu       sync.Mutex
	closed   bool
	failure  error           // the first failure, or nil
	inFlight sync.WaitGroup  // counts running writes; incremented under mu, so that Close can wait for all
	waiting  []*PendingWrite // log and vote writes, oldest first

	failed chan struct{} // closed when failure is set
}

// PendingWrite is an unfinished log or vote write.
type PendingWrite struct {
	Op WriteOp
	// Waited is how long the disk has taken, in whole ticks. It omits the time in which this process was paused, or in
	// which goroutines waited for a processor.
	Waited time.Duration
}

func newDiskWriteWatchdog(timeout time.Duration, fatal func(error), faults FaultInjector) *diskWriteWatchdog {
	return &diskWriteWatchdog{timeout: timeout, fatal: fatal, faults: faults, failed: make(chan struct{})}
}

// write runs do on a separate goroutine, so that the caller returns within the timeout even if the disk hangs. A failed
// do must not be retried. On failure, fatal is called before write returns.
func (d *diskWriteWatchdog) write(op WriteOp, do func() error) error {
	if err := d.beginWrite(); err != nil {
		return err
	}
	w := &PendingWrite{Op: op}
	ended := d.trackWrite(w)
	done := make(chan error, 1)
	go func() {
		defer d.inFlight.Done()
		defer ended()
		done <- d.writeWithFaultInjection(op, do)
	}()
	return d.await(w, d.timeout, done)
}

// A timeout is counted in ticks, each of which ends after a pass through Go's run queue. A pause of the process or
// virtual machine thus uses up only one. So does each wait of the write for a processor on an overloaded node.
const (
	maxTick         = 100 * time.Millisecond
	minTimeoutTicks = 10
)

// await waits for the result of a write, and records an error or a timeout as the store's failure.
func (d *diskWriteWatchdog) await(w *PendingWrite, timeout time.Duration, done <-chan error) error {
	tick := min(maxTick, max(1, timeout/minTimeoutTicks))
	ticked := make(chan struct{}, 1)
	timer := time.AfterFunc(tick, func() {
		runtime.Gosched()
		ticked <- struct{}{}
	})
	defer timer.Stop()
	for {
		select {
		case err := <-done:
			if err != nil {
				return d.recordFailure(w.Op, err)
			}
			return d.firstFailure() // if another write failed meanwhile, this success cannot be trusted
		case <-d.failed:
			return d.firstFailure()
		case <-ticked:
		}
		if waited := d.addTick(w, tick); waited >= timeout {
			return d.recordFailure(w.Op, fmt.Errorf("%w: no result after %v", ErrWriteTimeout, timeout))
		}
		timer.Reset(tick)
	}
}

func (d *diskWriteWatchdog) addTick(w *PendingWrite, tick time.Duration) (waited time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	w.Waited += tick
	return w.Waited
}

// writeAllowingFailure runs do on the caller's goroutine. An error is returned and is not fatal. It is for snapshots,
// which are written to new temporary files, so a full disk fails only this attempt. A hang is fatal, because it cannot
// be retried and Raft has only one snapshot goroutine.
func (d *diskWriteWatchdog) writeAllowingFailure(op WriteOp, timeout time.Duration, do func() error) error {
	if err := d.beginWrite(); err != nil {
		return err
	}
	defer d.inFlight.Done()
	done := make(chan error)
	defer close(done)
	go func() { _ = d.await(&PendingWrite{Op: op}, timeout, done) }()
	return d.writeWithFaultInjection(op, do)
}

// trackWrite records the start of a write. The caller calls ended when it has finished.
func (d *diskWriteWatchdog) trackWrite(w *PendingWrite) (ended func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.waiting = append(d.waiting, w)
	return func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		i := slices.Index(d.waiting, w)
		d.waiting = slices.Delete(d.waiting, i, i+1)
	}
}

// oldestPendingWrite returns the oldest pending write, or false if there is none.
func (d *diskWriteWatchdog) oldestPendingWrite() (PendingWrite, bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.waiting) == 0 {
		return PendingWrite{}, false
	}
	return *d.waiting[0], true
}

func (d *diskWriteWatchdog) writeWithFaultInjection(op WriteOp, do func() error) error {
	if err := d.faults.BeforeWrite(op); err != nil {
		return err
	}
	if err := d.firstFailure(); err != nil {
		return err // the write was abandoned while it waited, so it must not reach the disk
	}
	if err := do(); err != nil {
		return err
	}
	return d.faults.AfterWrite(op)
}

func (d *diskWriteWatchdog) beginWrite() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.failure != nil {
		return d.failure
	}
	if d.closed {
		return ErrClosed
	}
	d.inFlight.Add(1)
	return nil
}

// recordFailure latches and reports the first failure, and returns it for all later ones. After close, a failure is
// only returned to the caller.
func (d *diskWriteWatchdog) recordFailure(op WriteOp, cause error) error {
	d.mu.Lock()
	if d.failure != nil || d.closed {
		defer d.mu.Unlock()
		if d.failure != nil {
			return d.failure
		}
		return fmt.Errorf("%s: %w: %w", op, ErrClosed, cause)
	}
	d.failure = fmt.Errorf("%s: %w: %w", op, ErrFailed, cause)
	failure := d.failure
	close(d.failed)
	d.mu.Unlock()

	d.fatal(failure)
	return failure
}

func (d *diskWriteWatchdog) firstFailure() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.failure
}

// close rejects further writes. The returned channel is closed when no write is in progress and the files can be
// closed, which may never happen on a failed disk.
func (d *diskWriteWatchdog) close() (idle <-chan struct{}) {
	d.mu.Lock()
	d.closed = true
	d.mu.Unlock()
	drained := make(chan struct{})
	go func() {
		d.inFlight.Wait()
		close(drained)
	}()
	return drained
}
