package lazyconn

import (
	"errors"
	"os"
	"sync"
	"time"
)

// lazyDeadline is the read or write deadline of one connection.
//
// While a Read or Write is in progress, the deadline on the underlying connection is never later than the requested
// one, so it can only fire too early. In that case endIO sets the requested deadline and the call is retried.
type lazyDeadline struct {
	set func(time.Time) error // sets the underlying deadline

	mu      sync.Mutex
	wanted  time.Time // zero = none
	applied time.Time // last set on the underlying connection; zero = none
	calls   int       // in progress
}

// update records a new deadline. An earlier one is applied immediately if a call is in progress. The caller holds mu.
func (d *lazyDeadline) update(t time.Time) error {
	d.wanted = t
	if d.calls == 0 || !d.isConnDeadlineLaterThanWanted() {
		return nil
	}
	return d.applyToConn()
}

// isConnDeadlineLaterThanWanted reports whether the underlying deadline is later than the wanted one.
func (d *lazyDeadline) isConnDeadlineLaterThanWanted() bool {
	return !d.wanted.IsZero() && (d.applied.IsZero() || d.wanted.Before(d.applied))
}

func (d *lazyDeadline) applyToConn() error {
	d.applied = d.wanted
	return d.set(d.wanted)
}

func (d *lazyDeadline) expired() bool { return !d.wanted.IsZero() && !time.Now().Before(d.wanted) }

// beginIO must be called before each Read or Write. If it succeeds, endIO must be called afterwards.
func (d *lazyDeadline) beginIO() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.isConnDeadlineLaterThanWanted() {
		if d.expired() {
			return os.ErrDeadlineExceeded
		}
		if err := d.applyToConn(); err != nil {
			return err
		}
	}
	d.calls++
	return nil
}

// endIO reports whether a call failed only because of an outdated deadline and should be retried.
func (d *lazyDeadline) endIO(err error) (retry bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.calls--
	if err == nil || !errors.Is(err, os.ErrDeadlineExceeded) || d.expired() {
		return false
	}
	return d.applyToConn() == nil
}
