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
	"github.com/hydrastore/hydrastore/session"
)

func perUser(t auth.Throttle) fsm.AttemptLimit {
	return fsm.AttemptLimit{Attempts: t.PerUser, Window: t.Window}
}

func perAddress(t auth.Throttle) fsm.AttemptLimit {
	return fsm.AttemptLimit{Attempts: t.PerAddress, Window: t.Window}
}

// queueFor guesses, by what this node knows, who will judge the password.
func (s *Service) queueFor(c passwordCheck) *auth.FairQueue {
	account, _ := s.account(c.user)
	if account.HasPassword || c.digest != nil || len(s.config.Authenticators) == 0 {
		return s.checks
	}
	return s.remote
}

// passwordCheck is one try of a password.
type passwordCheck struct {
	user     string // folded
	password string
	digest   *session.Digest // in place of the password; nil = none
	address  netip.Addr      // invalid = unknown
}

// triedFrom is where a password comes from: the client that a service names, or else the caller. All who log in through
// a service that names none are counted together.
func triedFrom(c session.Call, client netip.Addr) netip.Addr {
	if client.IsValid() {
		return client
	}
	return c.Address
}

// checkedPassword is a password that was right.
type checkedPassword struct {
	auth.Verdict
	account fsm.UserRecord // that it was checked against; zero = none
	attempt *fsmpb.Attempt // to be given back; nil = none was taken
}

// checkPassword wants a context that ends with the request. It counts the attempt in the log, then reads the user and
// compares, or has it judged outside. A right password's attempt is returned: it is given back with the command that
// the password is good for, or by releaseAttempt. Unknown and disabled users cost what others cost. Errors:
// CodeThrottled and CodeOverloaded, for which nothing was compared, CodeUnauthenticated.
func (s *Service) checkPassword(ctx context.Context, c passwordCheck) (checkedPassword, error) {
	checked, err := s.tryPassword(ctx, c)
	s.metrics.passwordTried(err)
	if session.CodeOf(err) == session.CodeThrottled {
		known, _ := s.account(c.user)
		s.failures.report(known.Name, c.address, fsmpb.LoginFailed_REASON_THROTTLED)
	}
	return checked, err
}

func (s *Service) tryPassword(ctx context.Context, c passwordCheck) (checkedPassword, error) {
	queue := s.queueFor(c)
	if !queue.Busy(c.address, c.user) { // else the check that goes on is counted, and may be right
		if err := s.checkThrottle(ctx, c); err != nil {
			return checkedPassword{}, err
		}
	}
	done, err := queue.Wait(ctx, auth.Caller{Address: c.address, User: c.user, Known: s.fsm.KnownNetwork(c.address)})
	if err != nil {
		return checkedPassword{}, session.AsError("wait for a turn", err)
	}
	checked, err := s.haveTurn(ctx, c)
	if err != nil {
		done()
		return checkedPassword{}, err
	}
	// A right password's attempt counts until the request gives it back: the turn ends with the request, or the next one
	// would count beside it.
	context.AfterFunc(ctx, done)
	return checked, nil
}

// haveTurn is tryPassword for whom it is the turn of.
func (s *Service) haveTurn(ctx context.Context, c passwordCheck) (checkedPassword, error) {
	if err := s.checkThrottle(ctx, c); err != nil { // of what has come meanwhile
		return checkedPassword{}, err
	}
	if c.digest != nil {
		return s.checkDigest(ctx, c)
	}
	attempt, err := s.takeAttempt(ctx, c)
	if err != nil {
		return checkedPassword{}, err
	}
	user, _ := s.account(c.user)
	verdict, err := s.chain.Authenticate(ctx, c.user, user.PasswordHash, c.password)
	wrong := session.CodeOf(err) == session.CodeUnauthenticated
	switch {
	case wrong, err == nil && user.Disabled:
		s.failures.report(user.Name, c.address, s.whyRefused(user, wrong))
		return checkedPassword{}, session.ErrWrongCredentials()
	case !verdict.Judged && (session.CodeOf(err) == session.CodeUnavailable ||
		session.CodeOf(err) == session.CodeOverloaded):
		// Nobody has looked at the password. Where one directory has refused it and another is down, the attempt counts: with
		// the first alone, anybody could guess on and on.
		s.releaseAttempt(ctx, attempt)
	}
	if err != nil {
		return checkedPassword{}, session.AsError("verify password", err)
	}
	return checkedPassword{Verdict: verdict, account: user, attempt: attempt}, nil
}

// checkThrottle refuses what the log would refuse, so that a flood writes nothing. What this node knows may be of a
// moment ago, and a right password at another node may have given its attempt back since: so before it refuses, it
// reads.
func (s *Service) checkThrottle(ctx context.Context, c passwordCheck) error {
	refused := s.throttledHere(c)
	if refused == nil {
		return nil
	}
	if _, err := s.core.Read(ctx, session.Call{}); err != nil {
		return refused
	}
	return s.throttledHere(c)
}

// throttledHere tells whether an attempt would be refused as far as this node knows.
func (s *Service) throttledHere(c passwordCheck) error {
	now := s.log.NowMS()
	if now == 0 {
		return nil
	}
	t := s.config.Throttle
	wait, field := s.fsm.AttemptWait(c.address, s.attemptHash(c.user), perUser(t), perAddress(t), now)
	if wait == 0 {
		return nil
	}
	return s.errThrottled(field, wait)
}

// takeAttempt counts the attempt. After it this node has applied at least what was acknowledged before the request
// began. Without limits nothing is counted, and the node reads.
func (s *Service) takeAttempt(ctx context.Context, c passwordCheck) (*fsmpb.Attempt, error) {
	if err := s.core.CheckLog(); err != nil {
		return nil, err
	}
	t := s.config.Throttle
	if t.PerUser == 0 && t.PerAddress == 0 {
		_, err := s.core.Read(ctx, session.Call{})
		return nil, session.AsError("read user", err)
	}
	take := &fsmpb.TakeAttempt{
		Address: addressBytes(c.address), UserHash: uint32(s.attemptHash(c.user)),
		PerUser: perUser(t).Proto(), PerAddress: perAddress(t).Proto(),
	}
	result, index, err := s.core.Submit(ctx, &fsmpb.Command{Kind: &fsmpb.Command_TakeAttempt{TakeAttempt: take}})
	if err != nil {
		return nil, err
	}
	if err := s.log.WaitApplied(ctx, index); err != nil {
		return nil, session.AsError("read user", err)
	}
	return result.GetAttempt(), nil
}

// releaseAttempt uncounts the attempt of a password that nobody has looked at, or of a right one with which nothing
// could be done. It may fail: then the attempt comes back with time.
func (s *Service) releaseAttempt(ctx context.Context, attempt *fsmpb.Attempt) {
	s.uncount(ctx, &fsmpb.RefundAttempt{Attempt: attempt})
}

// passwordWasRight is releaseAttempt for a right password that has served its purpose: the network that it came from is
// known from then on.
func (s *Service) passwordWasRight(ctx context.Context, attempt *fsmpb.Attempt) {
	s.uncount(ctx, &fsmpb.RefundAttempt{Attempt: attempt, Correct: true})
}

func (s *Service) uncount(ctx context.Context, c *fsmpb.RefundAttempt) {
	if c.Attempt != nil {
		_, _, _ = s.core.Submit(ctx, &fsmpb.Command{Kind: &fsmpb.Command_RefundAttempt{RefundAttempt: c}})
	}
}

// attemptHash is what the log keeps of the name. People type their password where their name belongs, so it is only
// enough to tell the users of one address apart, and not to find a password by its hash.
func (s *Service) attemptHash(user string) uint16 {
	h := sha256.New()
	session.WriteParts(h, "attempt", s.log.ID(), user)
	return binary.BigEndian.Uint16(h.Sum(nil))
}

func (s *Service) errThrottled(by string, wait time.Duration) *session.Error {
	return s.config.Throttle.Refusal(by == "user", wait)
}
