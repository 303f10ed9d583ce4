package redis

import (
	"errors"
	"time"

	"github.com/hydrastore/hydrastore/internal/keyspace"
)

// A node spends at most 1/matchShare of a processor on matching the messages of one application against subscribed
// patterns, and at most maxMatchBurst at once. Keyspace notifications have no command that could be rejected instead.
const (
	matchShare    = 4
	maxMatchBurst = 250 * time.Millisecond
)

var errMatchBudget = errors.New("pattern matching exceeds its budget")

// matchBudget is a keyspace.Meter that refills with time. The zero value is full after the first refill.
type matchBudget struct {
	left       time.Duration
	refilledAt time.Time
}

func (b *matchBudget) refill(now time.Time) {
	b.left = min(b.left+now.Sub(b.refilledAt)/matchShare, maxMatchBurst)
	b.refilledAt = now
}

// Charge implements keyspace.Meter.
func (b *matchBudget) Charge(work keyspace.Work) error {
	b.left -= work.Duration()
	if b.left < 0 {
		return errMatchBudget
	}
	return nil
}
