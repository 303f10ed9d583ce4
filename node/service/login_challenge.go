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
	"github.com/hydrastore/hydrastore/session"
)

// IssueChallenge implements session.Proofs. The replicated clock dates the challenge, and a secret signs it that all
// nodes have, so that any of them can check it. It is written to the log once an hour, when it is first needed.
func (s *Service) IssueChallenge(ctx context.Context, _ session.Call) (session.Challenge, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	point, err := s.core.Read(ctx, session.Call{})
	if err != nil {
		return session.Challenge{}, session.AsError("read", err)
	}
	now := time.UnixMilli(max(point.TimeMS, s.fsm.ClockMS())).UTC()
	secret, err := s.secretToSign(ctx, auth.ChallengeHour(now))
	if err != nil {
		return session.Challenge{}, err
	}
	c, err := auth.NewChallenge(s.config.Random, secret, now, session.ChallengeLifetime)
	if err != nil {
		return session.Challenge{}, session.ErrInternal("issue challenge", err)
	}
	return session.Challenge{
		Text:      c.Text,
		IssuedAt:  now.Truncate(time.Second),
		ExpiresAt: c.ExpiresAt,
		Meta:      s.core.ReadMeta(session.Call{}, point),
	}, nil
}

// secretToSign returns the secret of the present hour, and draws it if the cluster has none, or one that this node
// cannot open: its safe password was changed, and then perhaps nobody can.
func (s *Service) secretToSign(ctx context.Context, hour time.Time) ([]byte, error) {
	secret, err := s.hourSecret(hour)
	if lost := session.CodeOf(err) == session.CodeUnavailable; secret != nil || err != nil && !lost {
		return secret, err
	}
	secret = make([]byte, auth.ChallengeSecretBytes)
	if _, err := io.ReadFull(s.config.Random, secret); err != nil {
		return nil, session.ErrInternal("draw the secret of challenges", err)
	}
	sealed, err := s.sealing.SealSecret(hour, secret)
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
		return nil, session.ErrNoQuorum()
	}
	if secret, err = s.hourSecret(hour); secret == nil && err == nil { // another node's, if that came first
		err = session.ErrNoQuorum() // the hour has passed meanwhile
	}
	return secret, err
}

// hourSecret opens the secret of an hour; nil when this node knows of none.
func (s *Service) hourSecret(hour time.Time) ([]byte, error) {
	sealed, ok := s.fsm.ChallengeSecret(hour.UnixMilli())
	if !ok {
		return nil, nil
	}
	return s.sealing.OpenSecret(hour, sealed)
}

// checkDigest is haveTurn for somebody who knows the password and does not send it. A challenge is judged before
// anything is written for it, and used up before anybody looks at the answer to it.
func (s *Service) checkDigest(ctx context.Context, c passwordCheck) (checkedPassword, error) {
	byChallenge := c.digest.MD5 == ""
	var challenge auth.Challenge
	if byChallenge {
		var err error
		if challenge, err = s.judgeChallenge(ctx, c.digest.Challenge); err != nil {
			s.reportChallenge(c, err)
			return checkedPassword{}, err
		}
	}
	attempt, err := s.takeAttempt(ctx, c)
	if err != nil {
		return checkedPassword{}, err
	}
	if byChallenge {
		if err := s.useChallenge(ctx, challenge, attempt); err != nil {
			s.reportChallenge(c, err)
			return checkedPassword{}, err
		}
	}
	user, _ := s.account(c.user)
	right, err := s.rightDigest(user, c.digest)
	switch {
	case err != nil:
		s.releaseAttempt(ctx, attempt) // nobody has looked at it
		return checkedPassword{}, err
	case !right || user.Disabled:
		s.failures.report(user.Name, c.address, whyDigestRefused(user, right))
		return checkedPassword{}, session.ErrWrongCredentials()
	}
	return checkedPassword{Verdict: auth.Verdict{Judged: true}, account: user, attempt: attempt}, nil
}

// reportChallenge tells the audit trail of a challenge that was refused.
func (s *Service) reportChallenge(c passwordCheck, err error) {
	if session.CodeOf(err) == session.CodeUnauthenticated {
		known, _ := s.account(c.user)
		s.failures.report(known.Name, c.address, fsmpb.LoginFailed_REASON_CHALLENGE)
	}
}

func whyDigestRefused(user fsm.UserRecord, right bool) fsmpb.LoginFailed_Reason {
	switch {
	case right:
		return fsmpb.LoginFailed_REASON_DISABLED
	case user.Name == "":
		return fsmpb.LoginFailed_REASON_UNKNOWN_USER
	case len(user.Verifier) == 0:
		return fsmpb.LoginFailed_REASON_NO_VERIFIER
	}
	return fsmpb.LoginFailed_REASON_PASSWORD
}

// judgeChallenge tells whether a challenge is the cluster's own and young enough, by the leader's time.
func (s *Service) judgeChallenge(ctx context.Context, text string) (auth.Challenge, error) {
	c, ok := auth.ParseChallenge(text)
	if !ok {
		return c, session.ErrWrongCredentials()
	}
	point, err := s.core.Read(ctx, session.Call{})
	if err != nil {
		return c, session.AsError("read", err)
	}
	secret, err := s.hourSecret(c.Hour)
	switch {
	case err != nil:
		return c, err
	case secret == nil || !c.Signed(secret):
		return c, session.ErrWrongCredentials()
	case max(point.TimeMS, s.fsm.ClockMS()) >= c.ExpiresAt.UnixMilli():
		return c, session.ErrChallengeExpired()
	}
	return c, nil
}

// useChallenge uses a challenge up. The attempt of a client that was only too late is given back; one whose challenge
// was used before counts.
func (s *Service) useChallenge(ctx context.Context, c auth.Challenge, attempt *fsmpb.Attempt) error {
	hash := sha256.Sum256([]byte(c.Text))
	_, _, err := s.core.Submit(ctx, &fsmpb.Command{Kind: &fsmpb.Command_UseChallenge{UseChallenge: &fsmpb.UseChallenge{
		Hash: hash[:16], HourMs: c.Hour.UnixMilli(), ExpiryMs: c.ExpiresAt.UnixMilli(),
	}}})
	switch {
	case errors.Is(err, session.ErrChallengeExpired()):
		s.releaseAttempt(ctx, attempt)
	case session.CodeOf(err) == session.CodeTooLarge:
		s.releaseAttempt(ctx, attempt)
		s.logger.Warn("log-ins by challenge are refused until older challenges have expired, because too many were used: " +
			"look for a client that logs in all the time")
		return session.ErrWrongCredentials()
	}
	return err
}
