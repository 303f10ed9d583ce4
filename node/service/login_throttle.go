package service

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"net/netip"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/auth"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

func userAttemptLimit(t auth.LoginThrottle) fsm.AttemptLimit {
	return fsm.AttemptLimit{Attempts: t.PerUser, Window: t.Window}
}

func addressAttemptLimit(t auth.LoginThrottle) fsm.AttemptLimit {
	return fsm.AttemptLimit{Attempts: t.PerAddress, Window: t.Window}
}

func accountAttemptLimit(t auth.LoginThrottle) fsm.AttemptLimit {
	return fsm.AttemptLimit{Attempts: t.PerAccount, Window: auth.AccountWindow}
}

// passwordQueueFor predicts from local state whether this node or a directory will check the password.
func (s *Service) passwordQueueFor(c passwordCheck) *auth.PasswordCheckQueue {
	account, _ := s.lookupAccount(c.user)
	if account.HasPassword || c.digest != nil || len(s.config.Authenticators) == 0 {
		return s.localChecks
	}
	return s.remoteChecks
}

// passwordCheck is one password attempt.
type passwordCheck struct {
	user     string // folded
	password string
	digest   *session.PasswordDigest // instead of the password; nil = none
	address  netip.Addr              // invalid = unknown

	proof     session.SecondFactorProof
	policy    string           // of the session to create or renew; "" = none, or the user's first
	audience  session.Audience // where the request arrived
	sessionID []byte           // of the session to renew; nil = none
	// confirmsSession marks a check that grants nothing by itself, because the caller is already authenticated as the
	// user. It needs no second factor.
	confirmsSession bool
}

// addressForLoginThrottle returns the address that a password attempt is counted for: the client that a service names,
// or else the caller. All users of a service that names no client share one counter.
func addressForLoginThrottle(c contract.Call, client netip.Addr) netip.Addr {
	if client.IsValid() {
		return client
	}
	return c.Address
}

// passwordCheckResult is the result of a successful password check.
type passwordCheckResult struct {
	auth.Result
	account fsm.UserRecord // the user record that the password was checked against; zero = none
	attempt *fsmpb.Attempt // login throttle charge to refund; nil = none was counted

	resumed       *factorToken // the pending login that stood for the password; nil = none
	passwordOnly  bool         // the user needed no second factor
	recoveryCodes []string     // of a first factor that the check enrolled
}

// checkPassword charges the attempt to the login throttle through the log, reads the user, and compares the password or
// passes it to an LDAP directory; see verifyCredentials for the second factor. ctx must end with the request. On
// success the charge is returned, to be refunded by
// the next command or by refundUnusedLoginAttempt. Unknown and disabled users take the same time as others. Errors:
// CodeUnauthenticated; CodeThrottled and CodeOverloaded, for which nothing was compared.
func (s *Service) checkPassword(ctx context.Context, c passwordCheck) (passwordCheckResult, error) {
	checked, err := s.queueAndVerifyPassword(ctx, c)
	if !isSecondFactorOutstanding(err) {
		s.metrics.countPasswordAttempt(err)
	}
	if session.CodeOf(err) == session.CodeThrottled {
		known, _ := s.lookupAccount(c.user)
		s.failures.report(known.Name, c.address, fsmpb.LoginFailed_REASON_THROTTLED)
	}
	return checked, err
}

func (s *Service) queueAndVerifyPassword(ctx context.Context, c passwordCheck) (passwordCheckResult, error) {
	queue := s.passwordQueueFor(c)
	if !queue.HasRunningCheck(c.address, c.user) {
		// a running check counts toward the throttle for now, but may yet succeed
		if err := s.checkThrottle(ctx, c); err != nil {
			return passwordCheckResult{}, err
		}
	}
	done, err := queue.Acquire(ctx,
		auth.Caller{Address: c.address, User: c.user, Known: s.fsm.HasRecentLoginFrom(c.address)})
	if err != nil {
		return passwordCheckResult{}, contract.AsError("wait in password queue", err)
	}
	checked, err := s.verifyCredentials(ctx, c)
	if err != nil {
		done()
		return passwordCheckResult{}, err
	}
	// A successful attempt counts toward the login throttle until the request refunds it. Hold the queue slot until then,
	// or the next check would be counted on top of it.
	context.AfterFunc(ctx, done)
	return checked, nil
}

// verifyPassword verifies a password or digest. The caller holds a queue slot.
func (s *Service) verifyPassword(ctx context.Context, c passwordCheck) (passwordCheckResult, error) {
	if err := s.checkThrottle(ctx, c); err != nil { // again, for attempts made while queued
		return passwordCheckResult{}, err
	}
	if c.digest != nil {
		return s.verifyPasswordDigest(ctx, c)
	}
	attempt, err := s.countLoginAttempt(ctx, c)
	if err != nil {
		return passwordCheckResult{}, err
	}
	user, _ := s.lookupAccount(c.user)
	verdict, err := s.chain.Authenticate(ctx, c.user, user.PasswordHash, c.password)
	wrong := session.CodeOf(err) == session.CodeUnauthenticated
	switch {
	case wrong, err == nil && user.Disabled:
		s.failures.report(user.Name, c.address, s.loginFailureReason(user, wrong))
		return passwordCheckResult{}, contract.ErrWrongCredentials()
	case !verdict.Checked && (session.CodeOf(err) == session.CodeUnavailable ||
		session.CodeOf(err) == session.CodeOverloaded):
		// The password was not checked. If one directory rejected it and another is down, the attempt still counts; otherwise
		// an attacker could guess against the first without limit.
		s.refundUnusedLoginAttempt(ctx, attempt)
	}
	if err != nil {
		return passwordCheckResult{}, contract.AsError("verify password", err)
	}
	return passwordCheckResult{Result: verdict, account: user, attempt: attempt}, nil
}

// checkThrottle rejects a password attempt that the state machine would throttle, so that a flood causes no writes.
// Local state may still count an attempt that another node has refunded, so it waits for a read index before it
// rejects.
func (s *Service) checkThrottle(ctx context.Context, c passwordCheck) error {
	rejection := s.checkThrottleLocally(c)
	if rejection == nil {
		return nil
	}
	if _, err := s.core.AwaitReadConsistency(ctx, contract.Call{}); err != nil {
		return rejection
	}
	return s.checkThrottleLocally(c)
}

// checkThrottleLocally returns an error if local state shows that an attempt would be throttled.
func (s *Service) checkThrottleLocally(c passwordCheck) error {
	now := s.log.NowMS()
	if now == 0 {
		return nil
	}
	t, user := s.config.Throttle, s.hashUserForLoginThrottle(c.user)
	wait, field := s.fsm.LoginThrottleDelay(c.address, user, userAttemptLimit(t), addressAttemptLimit(t), now)
	if wait > 0 {
		return s.errThrottled(field, wait)
	}
	if wait := s.fsm.AccountThrottleDelay(c.address, user, accountAttemptLimit(t), now); wait > 0 {
		return contract.ErrAccountThrottled(wait)
	}
	return nil
}

// countLoginAttempt counts a password attempt toward the login throttle. On return, this node has applied everything
// acknowledged before the request. If throttling is disabled, it only waits for a read index.
func (s *Service) countLoginAttempt(ctx context.Context, c passwordCheck) (*fsmpb.Attempt, error) {
	if err := s.core.CheckLogAvailable(); err != nil {
		return nil, err
	}
	t := s.config.Throttle
	if t.PerUser == 0 && t.PerAddress == 0 && t.PerAccount == 0 {
		_, err := s.core.AwaitReadConsistency(ctx, contract.Call{})
		return nil, contract.AsError("read user", err)
	}
	take := &fsmpb.TakeAttempt{
		Address: addressBytes(c.address), UserHash: uint32(s.hashUserForLoginThrottle(c.user)),
		PerUser: userAttemptLimit(t).Proto(), PerAddress: addressAttemptLimit(t).Proto(),
		PerAccount: accountAttemptLimit(t).Proto(),
	}
	result, index, err := s.core.Submit(ctx, &fsmpb.Command{Kind: &fsmpb.Command_TakeAttempt{TakeAttempt: take}})
	if err != nil {
		return nil, err
	}
	if err := s.log.WaitApplied(ctx, index); err != nil {
		return nil, contract.AsError("read user", err)
	}
	return result.GetAttempt(), nil
}

// refundUnusedLoginAttempt removes an attempt from the login throttle's count, because the password was not checked, or
// was correct but could not be used. If that fails, the attempt expires over time.
func (s *Service) refundUnusedLoginAttempt(ctx context.Context, attempt *fsmpb.Attempt) {
	s.submitLoginAttemptRefund(ctx, &fsmpb.RefundAttempt{Attempt: attempt})
}

// refundSuccessfulLoginAttempt is like refundUnusedLoginAttempt, for a successful authentication. It also marks the
// client's network as known, which gives its later password checks priority.
func (s *Service) refundSuccessfulLoginAttempt(ctx context.Context, attempt *fsmpb.Attempt) {
	s.submitLoginAttemptRefund(ctx, &fsmpb.RefundAttempt{Attempt: attempt, Correct: true})
}

func (s *Service) submitLoginAttemptRefund(ctx context.Context, c *fsmpb.RefundAttempt) {
	if c.Attempt != nil {
		_, _, _ = s.core.Submit(ctx, &fsmpb.Command{Kind: &fsmpb.Command_RefundAttempt{RefundAttempt: c}})
	}
}

// hashUserForLoginThrottle returns the log form of a user name. Users sometimes type their password into the name
// field, so the hash is just long enough to distinguish the users of one address and too short to recover a password.
func (s *Service) hashUserForLoginThrottle(user string) uint16 {
	h := sha256.New()
	contract.WriteLengthPrefixed(h, "attempt", s.log.ID(), user)
	return binary.BigEndian.Uint16(h.Sum(nil))
}

func (s *Service) errThrottled(by string, wait time.Duration) *session.Error {
	return s.config.Throttle.ThrottledError(by == "user", wait)
}
