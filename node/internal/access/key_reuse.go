package access

import (
	"context"
	"log/slog"
	"sync"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/internal/core"
	"github.com/hydrastore/hydrastore/session"
)

// Superseded records which keys of a call this node knew to be superseded (rotated, and past the grace period) when the
// call arrived. Only those count as stolen. A request that was already in flight when its key was superseded may be the
// user's own, so it is rejected but does not revoke the session.
type Superseded struct{ caller, subject bool }

// Target reports whether the key of the session that c acts on was already superseded by a rotation when c arrived.
func (s Superseded) Target(c contract.Call) bool {
	if c.Subject != nil {
		return s.subject
	}
	return s.caller
}

// SupersededAtArrival determines which of the call's keys were rotated and are past their grace period. It must be
// called before the request waits for anything. Later calls for the same request return the same result.
func (ks *Keys) SupersededAtArrival(ctx context.Context, c contract.Call) (superseded Superseded) {
	superseded.caller = contract.WasSupersededAtArrival(ctx, c.Key.Hash(), ks.isSuperseded)
	superseded.subject = c.Subject != nil && contract.WasSupersededAtArrival(ctx, c.Subject.Key.Hash(),
		ks.isSuperseded)
	return superseded
}

// isSuperseded reports whether a key was rotated and its grace period is over, according to local state of any age
// (docs/adr/0016).
func (ks *Keys) isSuperseded(k session.KeyHash) bool {
	graceMS, rotated := ks.fsm.KeyExpiry(k)
	return rotated && graceMS <= ks.core.NowMS()
}

// maxReuseReports bounds the commands that a reuseReporter has in flight.
const maxReuseReports = 4096

// reuseReporter revokes sessions whose superseded keys were used, with at most one command in flight per session. The
// command continues if the caller disconnects.
type reuseReporter struct {
	core   *core.Core
	logger *slog.Logger

	mu       sync.Mutex
	inFlight map[session.ID]*reuseReport
}

// revoke submits a command with the superseded key p, which makes the state machine revoke the session. If too many
// such commands are in flight, it reports CodeOverloaded instead; the next use of the key retries.
func (r *reuseReporter) revoke(s fsm.SessionRecord, p session.PresentedKey) *reuseReport {
	r.mu.Lock()
	defer r.mu.Unlock()
	if busy := r.inFlight[s.ID]; busy != nil {
		return busy
	}
	one := &reuseReport{done: make(chan struct{})}
	if len(r.inFlight) >= maxReuseReports {
		one.err = &session.Error{
			Code:       session.CodeOverloaded,
			Message:    "too many writes are waiting",
			RetryAfter: contract.ElectionRetryAfter,
		}
		close(one.done)
		return one
	}
	r.inFlight[s.ID] = one
	log := r.logger.With(
		slog.String("session", s.ID.String()),
		slog.String("user", s.User),
		slog.Any("client", p.Address),
	)
	if s.KeyExpiryMS == 0 {
		log.Warn("a rotated session key was used after its grace period; it may be stolen, so its session is revoked")
	} else {
		log.Warn("an expired key of a device-bound session was used; it may be stolen and is rejected")
	}
	go func() {
		ctx, cancel := r.core.WithTimeout(context.Background())
		defer cancel()
		_, _, err := r.core.Submit(ctx, reuseCommand(p))
		if session.CodeOf(err) != session.CodeUnauthenticated {
			// CodeUnauthenticated is the expected result once the session is revoked
			one.err = err
		}
		if one.err != nil {
			log.Error(
				"failed to revoke the session of a reused key; the next use of the key retries",
				slog.Any("error", one.err),
			)
		}
		r.mu.Lock()
		delete(r.inFlight, s.ID)
		r.mu.Unlock()
		close(one.done)
	}()
	return one
}

// reuseReport is one command of a reuseReporter.
type reuseReport struct {
	done chan struct{}
	err  error // valid once done is closed
}

func newReuseReporter(c *core.Core, logger *slog.Logger) *reuseReporter {
	return &reuseReporter{core: c, logger: logger, inFlight: map[session.ID]*reuseReport{}}
}

// reuseCommand returns a command whose only purpose is to make the state machine validate the key p and detect its
// reuse. Any command would do; this one names no caller, so authorization cannot reject it first.
func reuseCommand(p session.PresentedKey) *fsmpb.Command {
	hash := p.Key.Hash()
	return &fsmpb.Command{
		Kind: &fsmpb.Command_TouchSession{
			TouchSession: &fsmpb.TouchSession{KeyHash: hash[:], Address: core.EncodeAddress(p.Address)},
		},
	}
}
