package lazyconn

import (
	"errors"
	"os"
	"sync"
	"time"
)

// lazyDeadline is the read or write deadline of one connection.
//
// While a call is in progress, the underlying deadline is never later than the wanted one, so it can only wake the call
// too early. In that case end sets the wanted deadline and the call is retried.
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
	if d.calls == 0 || !d.isAppliedTooLate() {
		return nil
	}
	return d.apply()
}

// isAppliedTooLate reports whether the underlying deadline is later than the wanted one.
func (d *lazyDeadline) isAppliedTooLate() bool {
	return !d.wanted.IsZero() && (d.applied.IsZero() || d.wanted.Before(d.applied))
}

func (d *lazyDeadline) apply() error {
	d.applied = d.wanted
	return d.set(d.wanted)
}

func (d *lazyDeadline) expired() bool { return !d.wanted.IsZero() && !time.Now().Before(d.wanted) }

// beforeIO precedes each call. If it succeeds, end must follow the call.
func (d *lazyDeadline) beforeIO() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.isAppliedTooLate() {
		if d.expired() {
			return os.ErrDeadlineExceeded
		}
		if err := d.apply(); err != nil {
			return err
		}
	}
	d.calls++
	return nil
}

// afterIO reports whether a call failed only because of an outdated deadline and should be retried.
func (d *lazyDeadline) afterIO(err error) (retry bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.calls--
	if err == nil || !errors.Is(err, os.ErrDeadlineExceeded) || d.expired() {
		return false
	}
	return d.apply() == nil
}
