package service

import (
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/auth"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// IssueChallenge returns a challenge for a digest login, valid for contract.ChallengeLifetime. It needs no
// authentication. The challenge is dated by the replicated clock and signed with a shared secret, so any node can
// verify it. Only that secret is written to the log, on first use in each hour. CodeConflict: see
// contract.ErrNoMD5Login.
func (s *Service) IssueChallenge(ctx context.Context, _ contract.Call) (contract.Challenge, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	point, err := s.core.AwaitReadConsistency(ctx, contract.Call{})
	if err != nil {
		return contract.Challenge{}, contract.AsError("read", err)
	}
	now := time.UnixMilli(max(point.TimeMS, s.fsm.ClockMS())).UTC()
	secret, err := s.challengeSecret(ctx, auth.ChallengeSecretHour(now))
	if err != nil {
		return contract.Challenge{}, err
	}
	c, err := auth.NewChallenge(s.config.Random, secret, now, contract.ChallengeLifetime)
	if err != nil {
		return contract.Challenge{}, contract.ErrInternal("issue challenge", err)
	}
	return contract.Challenge{
		Text:         c.Text,
		IssuedAt:     now.Truncate(time.Second),
		ExpiresAt:    c.ExpiresAt,
		ResponseMeta: s.core.ResponseMetaForRead(contract.Call{}, point),
	}, nil
}

// challengeSecret returns the secret that signs the given hour's login challenges. It generates a new one if the
// cluster has none or this node cannot decrypt it, since after a passphrase change possibly no node can.
func (s *Service) challengeSecret(ctx context.Context, hour time.Time) ([]byte, error) {
	secret, err := s.openChallengeSecret(hour)
	if lost := session.CodeOf(err) == session.CodeUnavailable; secret != nil || err != nil && !lost {
		return secret, err
	}
	secret = make([]byte, auth.ChallengeSecretBytes)
	if _, err := io.ReadFull(s.config.Random, secret); err != nil {
		return nil, contract.ErrInternal("generate challenge secret", err)
	}
	sealed, err := s.sealing.SealChallengeSecret(hour, secret)
	if err != nil {
		return nil, err
	}
	_, index, err := s.core.Submit(ctx, &fsmpb.Command{Kind: &fsmpb.Command_PutChallengeSecret{
		PutChallengeSecret: &fsmpb.PutChallengeSecret{HourMs: hour.UnixMilli(), Secret: sealed},
	}})
	if err != nil {
		return nil, err
	}
	if err := s.log.WaitApplied(ctx, index); err != nil {
		return nil, contract.ErrNoQuorum()
	}
	if secret, err = s.openChallengeSecret(hour); secret == nil && err == nil { // another node's secret may have won
		err = contract.ErrNoQuorum() // the hour has passed
	}
	return secret, err
}

// openChallengeSecret decrypts the secret of an hour. It returns nil if this node has none.
func (s *Service) openChallengeSecret(hour time.Time) ([]byte, error) {
	sealed, ok := s.fsm.ChallengeSecret(hour.UnixMilli())
	if !ok {
		return nil, nil
	}
	return s.sealing.OpenChallengeSecret(hour, sealed)
}

// verifyPasswordDigest is verifyPassword for a digest login. It validates a challenge before it writes anything, and
// consumes the challenge before it compares the response.
func (s *Service) verifyPasswordDigest(ctx context.Context, c passwordCheck) (passwordCheckResult, error) {
	byChallenge := c.digest.MD5 == ""
	var challenge auth.Challenge
	if byChallenge {
		var err error
		if challenge, err = s.validateChallenge(ctx, c.digest.Challenge); err != nil {
			s.reportRejectedChallenge(c, err)
			return passwordCheckResult{}, err
		}
	}
	attempt, err := s.countLoginAttempt(ctx, c)
	if err != nil {
		return passwordCheckResult{}, err
	}
	if byChallenge {
		if err := s.consumeChallenge(ctx, challenge, attempt); err != nil {
			s.reportRejectedChallenge(c, err)
			return passwordCheckResult{}, err
		}
	}
	user, _ := s.lookupAccount(c.user)
	correct, err := s.passwordDigestMatches(user, c.digest)
	switch {
	case err != nil:
		s.refundUnusedLoginAttempt(ctx, attempt) // the digest was not compared
		return passwordCheckResult{}, err
	case !correct || user.Disabled:
		s.failures.report(user.Name, c.address, digestFailureReason(user, correct))
		return passwordCheckResult{}, contract.ErrWrongCredentials()
	}
	return passwordCheckResult{Result: auth.Result{Checked: true}, account: user, attempt: attempt}, nil
}

// reportRejectedChallenge records a rejected challenge in the audit log.
func (s *Service) reportRejectedChallenge(c passwordCheck, err error) {
	if session.CodeOf(err) == session.CodeUnauthenticated {
		known, _ := s.lookupAccount(c.user)
		s.failures.report(known.Name, c.address, fsmpb.LoginFailed_REASON_CHALLENGE)
	}
}

func digestFailureReason(user fsm.UserRecord, correct bool) fsmpb.LoginFailed_Reason {
	switch {
	case correct:
		return fsmpb.LoginFailed_REASON_DISABLED
	case user.Name == "":
		return fsmpb.LoginFailed_REASON_UNKNOWN_USER
	case len(user.Verifier) == 0:
		return fsmpb.LoginFailed_REASON_NO_VERIFIER
	}
	return fsmpb.LoginFailed_REASON_PASSWORD
}

// validateChallenge checks that this cluster signed the challenge and that it has not expired by the leader's time.
func (s *Service) validateChallenge(ctx context.Context, text string) (auth.Challenge, error) {
	c, ok := auth.ParseChallenge(text)
	if !ok {
		return c, contract.ErrWrongCredentials()
	}
	point, err := s.core.AwaitReadConsistency(ctx, contract.Call{})
	if err != nil {
		return c, contract.AsError("read", err)
	}
	secret, err := s.openChallengeSecret(c.Hour)
	switch {
	case err != nil:
		return c, err
	case secret == nil || !c.VerifySignature(secret):
		return c, contract.ErrWrongCredentials()
	case max(point.TimeMS, s.fsm.ClockMS()) >= c.ExpiresAt.UnixMilli():
		return c, contract.ErrChallengeExpired()
	}
	return c, nil
}

// consumeChallenge marks a login challenge as used. If the challenge has merely expired, the attempt does not count
// toward the login throttle; if it was replayed, it does.
func (s *Service) consumeChallenge(ctx context.Context, c auth.Challenge, attempt *fsmpb.Attempt) error {
	hash := sha256.Sum256([]byte(c.Text))
	_, _, err := s.core.Submit(ctx, &fsmpb.Command{Kind: &fsmpb.Command_UseChallenge{UseChallenge: &fsmpb.UseChallenge{
		Hash: hash[:16], HourMs: c.Hour.UnixMilli(), ExpiryMs: c.ExpiresAt.UnixMilli(),
	}}})
	switch {
	case errors.Is(err, contract.ErrChallengeExpired()):
		s.refundUnusedLoginAttempt(ctx, attempt)
	case session.CodeOf(err) == session.CodeTooLarge:
		s.refundUnusedLoginAttempt(ctx, attempt)
		s.logger.Warn("too many used challenges: logins by challenge are rejected until older ones expire; look for a " +
			"client that logs in continuously")
		return contract.ErrWrongCredentials()
	}
	return err
}
