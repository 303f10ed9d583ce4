package payload

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/hydrastore/hydrastore/internal/keyspace"
)

// What decoding is charged, in bytes. TestOwner_StaysWithinBudget compares the charges with the allocations.
const (
	valueBytes  = 64  // a decoded value, with its entry in a stack or a table of back-references
	memberBytes = 128 // a member that the filter keeps
	levelBytes  = 384 // the stack frames of one level of nesting
)

// What time is charged, so that a budget also bounds it. BenchmarkSlowValues compares these charges with the time:
// 5 to 18 ns for each byte on a slow virtual machine.
const (
	timePerByte   = 4 * time.Nanosecond
	workPerCharge = 4 // bytes of input that are scanned for the charge of one byte
	visitBytes    = 6 // a member, even if the filter drops it
	tokenBytes    = 2 // a MessagePack value that is skipped
)

// pollBytes is how much is charged between two checks of the context: about a millisecond of work.
const pollBytes = 256 << 10

// Budget bounds the memory and the time of the readers that share it. Once it is exhausted, their results are
// meaningless. It is not safe for concurrent use.
type Budget struct {
	done      <-chan struct{}
	remaining int // negative = exhausted
	pollAt    int // the value of remaining at which done is checked next
}

// NewBudget returns a budget of the given bytes, which is also exhausted soon after ctx is done.
func NewBudget(ctx context.Context, bytes int) *Budget {
	return &Budget{done: ctx.Done(), remaining: bytes, pollAt: bytes - pollBytes}
}

// Exhausted reports whether a reader has stopped because of the budget.
func (b *Budget) Exhausted() bool { return b.remaining < 0 }

// Remaining returns the bytes that have not been charged.
func (b *Budget) Remaining() int { return max(0, b.remaining) }

// charge reports whether decoding may continue.
func (b *Budget) charge(bytes int) bool {
	b.remaining -= bytes
	if b.remaining < b.pollAt {
		b.pollAt = b.remaining - pollBytes
		select {
		case <-b.done:
			b.remaining = -1
		default:
		}
	}
	return b.remaining >= 0
}

// Clone is [strings.Clone] that is charged to b. It returns "" once b is exhausted.
func (b *Budget) Clone(text string) string {
	if !b.charge(len(text)) {
		return ""
	}
	return strings.Clone(text)
}

// Match is [keyspace.Match] that is charged to b. It reports false once b is exhausted.
func (b *Budget) Match(glob, text string) bool {
	if b.Exhausted() {
		return false
	}
	matches, err := keyspace.MatchMetered(budgetMeter{b}, glob, text)
	return matches && err == nil
}

var errExhausted = errors.New("the budget is exhausted")

// budgetMeter implements keyspace.Meter.
type budgetMeter struct{ budget *Budget }

func (m budgetMeter) Charge(work keyspace.Work) error {
	if !m.budget.charge(int(work.Duration() / timePerByte)) {
		return errExhausted
	}
	return nil
}
