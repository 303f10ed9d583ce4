package authn

import (
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"log/slog"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/auth"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
	"github.com/hydrastore/hydrastore/node/internal/core"
	"github.com/hydrastore/hydrastore/node/sealing"
	"github.com/hydrastore/hydrastore/session"
)

// Challenges issues and validates the challenges of digest logins.
type Challenges struct {
	core     *core.Core
	fsm      *fsm.Machine
	log      core.Log
	sealing  *sealing.Keyring
	throttle *Throttle
	random   io.Reader
	logger   *slog.Logger
}

// IssueChallenge returns a challenge for a digest login, valid for contract.ChallengeLifetime. It needs no
// authentication. The challenge is dated by the replicated clock and signed with a shared secret, so any node can
// verify it. Only that secret is written to the log, on first use in each hour. CodeConflict: see
// contract.ErrNoMD5Login.
func (cs *Challenges) IssueChallenge(ctx context.Context, _ contract.Call) (contract.Challenge, error) {
	ctx, cancel := cs.core.WithTimeout(ctx)
	defer cancel()
	point, err := cs.core.AwaitReadConsistency(ctx, contract.Call{})
	if err != nil {
		return contract.Challenge{}, contract.AsError("read", err)
	}
	now := time.UnixMilli(max(point.TimeMS, cs.fsm.ClockMS())).UTC()
	secret, err := cs.secret(ctx, auth.ChallengeSecretHour(now))
	if err != nil {
		return contract.Challenge{}, err
	}
	c, err := auth.NewChallenge(cs.random, secret, now, contract.ChallengeLifetime)
	if err != nil {
		return contract.Challenge{}, contract.ErrInternal("issue challenge", err)
	}
	return contract.Challenge{
		Text:         c.Text,
		IssuedAt:     cs.core.WallTime(now.UnixMilli()).Truncate(time.Second),
		ExpiresAt:    cs.core.WallTime(c.ExpiresAt.UnixMilli()).Truncate(time.Second),
		ResponseMeta: cs.core.ResponseMetaForRead(contract.Call{}, point),
	}, nil
}

// secret returns the secret that signs the given hour's login challenges. It generates a new one if the cluster has
// none or this node cannot decrypt it, since after a passphrase change possibly no node can.
func (cs *Challenges) secret(ctx context.Context, hour time.Time) ([]byte, error) {
	secret, err := cs.openSecret(hour)
	if secret != nil {
		return secret, nil
	}
	if err != nil && session.CodeOf(err) != session.CodeUnavailable {
		return nil, err
	}
	secret = make([]byte, auth.ChallengeSecretBytes)
	if _, err := io.ReadFull(cs.random, secret); err != nil {
		return nil, contract.ErrInternal("generate challenge secret", err)
	}
	sealed, err := cs.sealing.SealChallengeSecret(hour, secret)
	if err != nil {
		return nil, err
	}
	_, index, err := cs.core.Submit(ctx, &fsmpb.Command{Kind: &fsmpb.Command_PutChallengeSecret{
		PutChallengeSecret: &fsmpb.PutChallengeSecret{HourMs: hour.UnixMilli(), Secret: sealed},
	}})
	if err != nil {
		return nil, err
	}
	if err := cs.log.WaitApplied(ctx, index); err != nil {
		return nil, contract.ErrNoQuorum()
	}
	if secret, err = cs.openSecret(hour); secret == nil && err == nil { // another node's secret may have won
		err = contract.ErrNoQuorum() // the hour has passed
	}
	return secret, err
}

// openSecret decrypts the secret of an hour. It returns nil if this node has none.
func (cs *Challenges) openSecret(hour time.Time) ([]byte, error) {
	sealed, ok := cs.fsm.ChallengeSecret(hour.UnixMilli())
	if !ok {
		return nil, nil
	}
	return cs.sealing.OpenChallengeSecret(hour, sealed)
}

// validate checks that this cluster signed the challenge and that it has not expired by the leader's time.
func (cs *Challenges) validate(ctx context.Context, text string) (auth.Challenge, error) {
	c, ok := auth.ParseChallenge(text)
	if !ok {
		return c, contract.ErrWrongCredentials()
	}
	point, err := cs.core.AwaitReadConsistency(ctx, contract.Call{})
	if err != nil {
		return c, contract.AsError("read", err)
	}
	secret, err := cs.openSecret(c.Hour)
	switch {
	case err != nil:
		return c, err
	case secret == nil || !c.VerifySignature(secret):
		return c, contract.ErrWrongCredentials()
	case max(point.TimeMS, cs.fsm.ClockMS()) >= c.ExpiresAt.UnixMilli():
		return c, contract.ErrChallengeExpired()
	}
	return c, nil
}

// use marks a login challenge as used. If that fails, the attempt counts toward the login throttle only after a replay
// or an early disconnect. CodeOverloaded: also if the cluster remembers contract.MaxUsedChallenges already.
func (cs *Challenges) use(ctx context.Context, c auth.Challenge, attempt *fsmpb.Attempt) error {
	hash := sha256.Sum256([]byte(c.Text))
	began := time.Now()
	_, _, err := cs.core.Submit(ctx, &fsmpb.Command{Kind: &fsmpb.Command_UseChallenge{UseChallenge: &fsmpb.UseChallenge{
		Hash: hash[:16], HourMs: c.Hour.UnixMilli(), ExpiryMs: c.ExpiresAt.UnixMilli(),
	}}})
	isReplay := session.CodeOf(err) == session.CodeUnauthenticated && !errors.Is(err, contract.ErrChallengeExpired())
	isAbandoned := ctx.Err() != nil && !hasTimedOut(ctx, began)
	if err != nil && !isReplay && !isAbandoned {
		cs.throttle.Refund(ctx, attempt)
	}
	if session.CodeOf(err) == session.CodeTooLarge {
		cs.logger.Warn("too many used challenges: logins by challenge are rejected until older ones expire; look for a " +
			"client that logs in continuously")
		return fairqueue.ErrOverloaded("logins by challenge")
	}
	return err
}
