package authn

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"net/netip"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/auth"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/batching"
	"github.com/hydrastore/hydrastore/node/internal/core"
)

// Throttle counts password attempts in the log, so that its limits hold across nodes.
type Throttle struct {
	core   *core.Core
	fsm    *fsm.Machine
	log    core.Log
	limits auth.LoginThrottle
}

// ThrottledAddress returns the address that a password attempt is counted for: the client that a service names, or else
// the caller. All users of a service that names no client share one counter.
func ThrottledAddress(c contract.Call, client netip.Addr) netip.Addr {
	if client.IsValid() {
		return client
	}
	return c.Address
}

// check rejects a password attempt that the state machine would throttle, so that a flood causes no writes. Local state
// may still count an attempt that another node has refunded, so it waits for a read index before it rejects.
func (th *Throttle) check(ctx context.Context, c PasswordCheck) error {
	rejection := th.checkLocally(c)
	if rejection == nil {
		return nil
	}
	if err := th.core.CatchUp(ctx); err != nil {
		return rejection
	}
	return th.checkLocally(c)
}

// checkLocally returns an error if local state shows that an attempt would be throttled.
func (th *Throttle) checkLocally(c PasswordCheck) error {
	now := th.log.NowMS()
	if now == 0 {
		return nil
	}
	if err := th.fsm.CheckLoginThrottle(th.attemptCommand(c), now); err != nil {
		return err
	}
	return nil
}

func (th *Throttle) attemptCommand(c PasswordCheck) *fsmpb.TakeAttempt {
	t := th.limits
	return &fsmpb.TakeAttempt{
		Address: core.EncodeAddress(c.Address), UserHash: uint32(th.HashUser(c.User)), ServiceHash: th.hashService(c.Service),
		PerUser: attemptLimit(t.PerUser, t.Window), PerAddress: attemptLimit(t.PerAddress, t.Window),
		PerAccount: attemptLimit(t.PerAccount, auth.AccountWindow),
	}
}

// attemptLimit returns nil for 0 attempts, which means no limit.
func attemptLimit(attempts int, window time.Duration) *fsmpb.AttemptLimit {
	if attempts == 0 {
		return nil
	}
	return &fsmpb.AttemptLimit{Attempts: uint32(attempts), WindowMs: window.Milliseconds()}
}

// takeAttempt counts a password attempt toward the login throttle. On return, this node has applied everything
// acknowledged before the request. If throttling is disabled, it only waits for a read index.
func (th *Throttle) takeAttempt(ctx context.Context, c PasswordCheck) (*fsmpb.Attempt, error) {
	if err := th.core.CheckLogAvailable(); err != nil {
		return nil, err
	}
	t := th.limits
	if t.PerUser == 0 && t.PerAddress == 0 && t.PerAccount == 0 {
		return nil, th.core.CatchUp(ctx)
	}
	began := time.Now()
	taken := th.submitAttempt(ctx, th.attemptCommand(c))
	if taken.err != nil {
		return nil, taken.err
	}
	if err := th.log.WaitApplied(ctx, taken.index); err != nil {
		if hasTimedOut(ctx, began) {
			th.Refund(ctx, taken.attempt)
		}
		return nil, contract.AsError("read user", err)
	}
	return taken.attempt, nil
}

const (
	// lateAttemptWait is how long after its request an attempt can commit and still be refunded. It covers an election.
	lateAttemptWait = 10 * time.Second
	// minClientTimeout is the wait after which a disconnect counts as a timeout. If an earlier one were refunded, a client
	// could cause writes without limit.
	minClientTimeout = time.Second
)

// hasTimedOut reports whether a wait has ended because the node was too slow. An attempt whose password is still
// unchecked is then refunded.
func hasTimedOut(ctx context.Context, began time.Time) bool {
	return errors.Is(ctx.Err(), context.DeadlineExceeded) || time.Since(began) >= minClientTimeout
}

type takenAttempt struct {
	attempt *fsmpb.Attempt
	index   uint64
	err     error
}

// submitAttempt returns when ctx is done at the latest. After a timeout, it refunds an attempt that commits late.
func (th *Throttle) submitAttempt(ctx context.Context, take *fsmpb.TakeAttempt) takenAttempt {
	began := time.Now()
	results := make(chan takenAttempt, 1)
	go func() {
		command := &fsmpb.Command{Kind: &fsmpb.Command_TakeAttempt{TakeAttempt: take}}
		result, index, err := th.core.Submit(batching.WithOutcomeWait(ctx, lateAttemptWait), command)
		results <- takenAttempt{attempt: result.GetAttempt(), index: index, err: err}
	}()
	select {
	case taken := <-results:
		return taken
	case <-ctx.Done():
	}
	if hasTimedOut(ctx, began) {
		go func() {
			late := <-results
			th.Refund(ctx, late.attempt)
		}()
	}
	return takenAttempt{err: contract.ErrNoQuorum()}
}

// Refund removes an attempt from the login throttle's count, because the password was not checked, or was correct but
// could not be used. It blocks until ctx is done at most, but the refund continues without ctx: otherwise the logins
// that time out under load would throttle their users afterwards. If it fails, the attempt expires over time.
func (th *Throttle) Refund(ctx context.Context, attempt *fsmpb.Attempt) {
	th.submitRefund(ctx, &fsmpb.RefundAttempt{Attempt: attempt})
}

// RefundSuccessful is like Refund, for a successful authentication. It also marks the client's network as known, which
// gives its later password checks priority.
func (th *Throttle) RefundSuccessful(ctx context.Context, attempt *fsmpb.Attempt) {
	th.submitRefund(ctx, &fsmpb.RefundAttempt{Attempt: attempt, Correct: true})
}

func (th *Throttle) submitRefund(ctx context.Context, c *fsmpb.RefundAttempt) {
	if c.Attempt == nil {
		return
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		detached, cancel := th.core.WithTimeout(context.WithoutCancel(ctx))
		defer cancel()
		_, _, _ = th.core.Submit(detached, &fsmpb.Command{Kind: &fsmpb.Command_RefundAttempt{RefundAttempt: c}})
	}()
	select {
	case <-done:
	case <-ctx.Done():
	}
}

// HashUser returns the log form of a user name. Users sometimes type their password into the name field, so the hash is
// just long enough to distinguish the users of one address and too short to recover a password.
func (th *Throttle) HashUser(user string) uint16 {
	h := sha256.New()
	contract.WriteLengthPrefixed(h, "attempt", th.log.ID(), user)
	return binary.BigEndian.Uint16(h.Sum(nil))
}

// hashService returns the log form of a service's name, which is 0 only for "".
func (th *Throttle) hashService(service string) uint32 {
	if service == "" {
		return 0
	}
	h := sha256.New()
	contract.WriteLengthPrefixed(h, "service", th.log.ID(), service)
	return max(1, binary.BigEndian.Uint32(h.Sum(nil)))
}
