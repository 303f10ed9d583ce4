// Package volume bounds the wait for files on a volume that may hang. An access to a file cannot be canceled, so it
// runs on a goroutine of its own.
package volume

import (
	"context"
	"errors"
)

// ErrBusy means that earlier accesses have not returned.
var ErrBusy = errors.New("earlier reads have not returned; check the volume")

// Slots limits the concurrent accesses to a volume, including those whose callers have left, because each keeps a
// thread. It is safe for concurrent use.
type Slots struct{ taken chan struct{} }

// NewSlots returns n slots.
func NewSlots(n int) *Slots { return &Slots{taken: make(chan struct{}, n)} }

// Read returns the results of read. It returns ErrBusy at once if no slot is free, and ctx's error as soon as ctx is
// done. read then continues, and keeps its slot.
func Read[T any](ctx context.Context, s *Slots, read func() (T, error)) (none T, _ error) {
	select {
	case s.taken <- struct{}{}:
	default:
		return none, ErrBusy
	}
	var value T
	done := make(chan error, 1)
	go func() {
		var err error
		value, err = read()
		<-s.taken
		done <- err
	}()
	select {
	case err := <-done:
		return value, err
	case <-ctx.Done():
		return none, ctx.Err()
	}
}
