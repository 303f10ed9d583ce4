package batching

import (
	"context"
	"time"
)

// The estimated time for which a write occupies the log, besides its declared work. A full entry of the default limits
// thus costs 10 ms by each of its three measures.
const (
	costPerCommand = 10 * time.Microsecond
	costPerByte    = 40 * time.Nanosecond

	// MaxEntryWork limits the declared work in a batch or an entry, unless it has only one command.
	MaxEntryWork = 10 * time.Millisecond
)

// Load is the size of a command, a batch or a log entry.
type Load struct {
	Commands int
	Bytes    int           // encoded
	Work     time.Duration // see WithWork
}

// Add returns the sum of two loads.
func (l Load) Add(other Load) Load {
	return Load{Commands: l.Commands + other.Commands, Bytes: l.Bytes + other.Bytes, Work: l.Work + other.Work}
}

func (l Load) sub(other Load) Load {
	return Load{Commands: l.Commands - other.Commands, Bytes: l.Bytes - other.Bytes, Work: l.Work - other.Work}
}

// IsLong reports whether the load exceeds MaxEntryWork. It is then one command, which takes an entry of its own.
func (l Load) IsLong() bool { return l.Work > MaxEntryWork }

// Cost returns the estimated time for which the load occupies the log. Fair shares are measured in it.
func (l Load) Cost() time.Duration {
	return time.Duration(l.Commands)*costPerCommand + time.Duration(l.Bytes)*costPerByte + l.Work
}

// replicaCostPerByte is the time that a busy replica needs to receive and store a byte. It is slightly below the work
// that the saves of sessions declare, so it matters only for large values that are cheap to apply.
const replicaCostPerByte = 20 * time.Nanosecond

// ReplicaWork returns the time that FlowControl charges for the load: that of applying it, or of replicating its bytes
// if that takes longer.
func (l Load) ReplicaWork() time.Duration {
	return max(l.Work, time.Duration(l.Bytes)*replicaCostPerByte)
}

type workKey struct{}

// WithWork declares the CPU time that applying a command takes beyond the handling of its bytes, for a Submit with the
// returned context. It must be an upper bound that the client cannot exceed, for example by hiding an expensive
// transaction behind a cheap one: the command's share of the log and the size of its entry both rest on it.
func WithWork(ctx context.Context, work time.Duration) context.Context {
	return context.WithValue(ctx, workKey{}, work)
}

func declaredWork(ctx context.Context) time.Duration {
	work, _ := ctx.Value(workKey{}).(time.Duration)
	return work
}

type extraWorkKey struct{}

// WithExtraWork adds fsm.Machine.ExtraWork to the work of a Submit with the returned context. The leader holds back
// whole groups for their work, so such commands form a group of their own, apart from ordinary logins and logouts.
func WithExtraWork(ctx context.Context, work time.Duration) context.Context {
	return context.WithValue(ctx, extraWorkKey{}, work)
}

func declaredExtraWork(ctx context.Context) time.Duration {
	work, _ := ctx.Value(extraWorkKey{}).(time.Duration)
	return work
}
