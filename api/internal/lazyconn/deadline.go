package lazyconn

import (
	"errors"
	"os"
	"sync"
	"time"
)

// deadline is that of the reads or of the writes of one connection.
//
// The connection below has never a later deadline than the wanted one while a call is under way: it may only wake the
// call too early. Then end sets the wanted one, and the call is made again.
type deadline struct {
	set func(time.Time) error // of the connection below

	mu     sync.Mutex
	wanted time.Time // zero = none
	below  time.Time // what was set last; zero = none
	calls  int       // under way
}

// want notes a new deadline. A call that is under way must know an earlier one at once. mu is held.
func (d *deadline) want(t time.Time) error {
	d.wanted = t
	if d.calls == 0 || !d.isLate() {
		return nil
	}
	return d.setBelow()
}

// isLate reports whether the connection below would wake a call too late.
func (d *deadline) isLate() bool {
	return !d.wanted.IsZero() && (d.below.IsZero() || d.wanted.Before(d.below))
}

func (d *deadline) setBelow() error {
	d.below = d.wanted
	return d.set(d.wanted)
}

func (d *deadline) isOver() bool { return !d.wanted.IsZero() && !time.Now().Before(d.wanted) }

// begin comes before a call, and end after it unless begin has failed.
func (d *deadline) begin() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.isLate() {
		if d.isOver() {
			return os.ErrDeadlineExceeded
		}
		if err := d.setBelow(); err != nil {
			return err
		}
	}
	d.calls++
	return nil
}

// end reports whether a call that returned err has only met an old deadline, and shall be made again.
func (d *deadline) end(err error) (goOn bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.calls--
	if err == nil || !errors.Is(err, os.ErrDeadlineExceeded) || d.isOver() {
		return false
	}
	return d.setBelow() == nil
}
