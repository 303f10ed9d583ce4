package batching

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
)

// The stages of a pending command. A caller can withdraw only a queued command as definitely not executed.
const (
	stageQueued    int32 = iota // not in any batch that a leader may have received
	stageSent                   // in a batch that may be in the log
	stageWithdrawn              // the caller gave up while it was queued
	stageAbandoned              // the caller gave up after it was sent, with an unknown outcome
)

// pendingCommand is a submitted command that has not completed.
type pendingCommand struct {
	encoded  []byte
	flow     Flow
	group    string // in which it waits; see backlogTracker
	work     time.Duration
	arrival  time.Time // see arrivalOf
	deadline time.Time // zero = none
	stage    atomic.Int32
	done     chan commandResult // capacity 1
}

// commandResult is the result of a command.
type commandResult struct {
	result *fsmpb.Result
	index  uint64
	err    error
}

func (p *pendingCommand) load() Load { return Load{Commands: 1, Bytes: len(p.encoded), Work: p.work} }

// complete delivers the command's outcome. Only the first call has an effect.
func (p *pendingCommand) complete(o commandResult) {
	select {
	case p.done <- o:
	default:
	}
}

// marginDivisor makes a command keep a tenth of the time that it has waited: about 0.4 s with the default request
// timeout. Under overload, a round trip can take many times as long as the previous one.
const marginDivisor = 10

// isTooLate reports whether the command has waited for most of its time, and has less than needed or its margin left.
func (p *pendingCommand) isTooLate(now time.Time, needed time.Duration) bool {
	if p.deadline.IsZero() || needed == 0 {
		return false
	}
	waited := now.Sub(p.arrival)
	return p.deadline.Sub(now) < min(max(needed, waited/marginDivisor), waited)
}

// expiry returns the time after which the command should no longer enter the log: a tenth of its timeout before its
// deadline, but not before half of its remaining time has passed. It is zero without a deadline.
func (p *pendingCommand) expiry(now time.Time) time.Time {
	if p.deadline.IsZero() {
		return time.Time{}
	}
	margin := min(p.deadline.Sub(p.arrival)/marginDivisor, p.deadline.Sub(now)/2)
	return p.deadline.Add(-margin)
}

// abandonGrace is how long a timed-out caller still waits for the outcome of an in-flight command.
const abandonGrace = 50 * time.Millisecond

type outcomeWaitKey struct{}

// WithOutcomeWait makes a Submit with the returned context wait up to limit longer for a command that has been sent
// when the context ends, but not beyond contract.DeliveryDone. A command that has not been sent is still withdrawn.
func WithOutcomeWait(ctx context.Context, limit time.Duration) context.Context {
	return context.WithValue(ctx, outcomeWaitKey{}, limit)
}

// resultAfterCancel returns the result for a caller whose context is done. It waits at least briefly, because an
// in-flight command may turn out not to have reached the leader, which turns "unknown" into "not executed".
func (p *pendingCommand) resultAfterCancel(ctx context.Context) (*fsmpb.Result, uint64, error) {
	limit, _ := ctx.Value(outcomeWaitKey{}).(time.Duration)
	start, stopped := time.Now(), contract.DeliveryDone(ctx)
	poll := time.NewTicker(abandonGrace / 10)
	defer poll.Stop()
	for {
		isRejected := len(p.done) > 0 // a command that the queue has rejected keeps its stage
		if !isRejected && p.stage.CompareAndSwap(stageQueued, stageWithdrawn) {
			return nil, 0, contract.ErrNoQuorum()
		}
		select {
		case out := <-p.done:
			return out.result, out.index, out.err
		case <-stopped:
			limit, stopped = 0, nil
		case <-poll.C:
		}
		waited := time.Since(start)
		if waited > max(limit, abandonGrace) && p.stage.CompareAndSwap(stageSent, stageAbandoned) {
			return nil, 0, contract.ErrOutcomeUnknown()
		}
		if waited > abandonGrace {
			poll.Reset(abandonGrace)
		}
	}
}
