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
	t, user := th.limits, th.HashUser(c.User)
	wait, field := th.fsm.LoginThrottleDelay(c.Address, user, userAttemptLimit(t), addressAttemptLimit(t), now)
	if wait > 0 {
		return t.ThrottledError(field == "user", wait)
	}
	if wait := th.fsm.AccountThrottleDelay(c.Address, user, accountAttemptLimit(t), now); wait > 0 {
		return contract.ErrAccountThrottled(wait)
	}
	return nil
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
	take := &fsmpb.TakeAttempt{
		Address: core.EncodeAddress(c.Address), UserHash: uint32(th.HashUser(c.User)),
		PerUser: userAttemptLimit(t).Proto(), PerAddress: addressAttemptLimit(t).Proto(),
		PerAccount: accountAttemptLimit(t).Proto(),
	}
	results := make(chan takenAttempt)
	go th.submitAttempt(ctx, take, results)
	select {
	case taken := <-results:
		return taken.attempt, taken.err
	case <-ctx.Done():
		return nil, contract.ErrNoQuorum()
	}
}

// lateAttemptWait is how long after its request an attempt can commit and still be refunded. It covers an election.
const lateAttemptWait = 10 * time.Second

type takenAttempt struct {
	attempt *fsmpb.Attempt
	err     error
}

// submitAttempt sends its result unless ctx is done. It outlives the request, to refund an attempt that commits late.
func (th *Throttle) submitAttempt(ctx context.Context, take *fsmpb.TakeAttempt, results chan<- takenAttempt) {
	command := &fsmpb.Command{Kind: &fsmpb.Command_TakeAttempt{TakeAttempt: take}}
	result, index, err := th.core.Submit(batching.WithOutcomeWait(ctx, lateAttemptWait), command)
	taken := takenAttempt{attempt: result.GetAttempt(), err: err}
	if err == nil {
		if err := th.log.WaitApplied(ctx, index); err != nil {
			th.refundIfTimedOut(ctx, taken.attempt)
			taken = takenAttempt{err: contract.AsError("read user", err)}
		}
	}
	select {
	case results <- taken:
	case <-ctx.Done():
		th.refundIfTimedOut(ctx, taken.attempt)
	}
}

// refundIfTimedOut is Refund for a password that was compared with nothing because ctx has ended. If the client has
// left instead, the attempt stays counted, or that client could cause writes without limit.
func (th *Throttle) refundIfTimedOut(ctx context.Context, attempt *fsmpb.Attempt) {
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		th.Refund(ctx, attempt)
	}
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

func userAttemptLimit(t auth.LoginThrottle) fsm.AttemptLimit {
	return fsm.AttemptLimit{Attempts: t.PerUser, Window: t.Window}
}

func addressAttemptLimit(t auth.LoginThrottle) fsm.AttemptLimit {
	return fsm.AttemptLimit{Attempts: t.PerAddress, Window: t.Window}
}

func accountAttemptLimit(t auth.LoginThrottle) fsm.AttemptLimit {
	return fsm.AttemptLimit{Attempts: t.PerAccount, Window: auth.AccountWindow}
}
