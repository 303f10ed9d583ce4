package sessions

import (
	"context"
	"fmt"
	"io"
	"log/slog"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/keyseal"
	"github.com/hydrastore/hydrastore/node/internal/access"
	"github.com/hydrastore/hydrastore/node/internal/authn"
	"github.com/hydrastore/hydrastore/node/internal/core"
	"github.com/hydrastore/hydrastore/node/sealing"
	"github.com/hydrastore/hydrastore/session"
)

// RotationService replaces the keys of sessions, and reauthenticates their users.
type RotationService struct {
	core       *core.Core
	fsm        *fsm.Machine
	sealing    *sealing.Keyring
	authorizer *access.Authorizer
	passwords  *authn.Passwords
	throttle   *authn.Throttle
	responses  *responder
	keyRate    *keyRateLimiter
	random     io.Reader
	logger     *slog.Logger
}

// Rotate issues a new key for the target session. The old key stays valid for the policy's RotateGrace, and rotating it
// again returns the same successor. If the rotation grants a role, the old key is invalid at once. Using the old key
// after that revokes the session. Errors: CodeConflict (too many rotations within the grace period), CodeForbidden (the
// session is bound to a device, or is about to be), CodeThrottled (the user requests new keys too often).
func (s *RotationService) Rotate(ctx context.Context, c contract.Call) (session.IssuedSession, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	c.Consistency, c.MinIndex = contract.Linearizable, ""
	t, err := s.authorizer.ResolveTarget(ctx, c)
	if err != nil {
		return session.IssuedSession{}, err
	}
	return s.rotateKey(ctx, t, nil)
}

// rotateKey generates a new key for a session and submits it to the log. Among concurrent rotations the first in the
// log wins; the other callers receive the winner's key, encrypted under the key that they presented.
func (s *RotationService) rotateKey(
	ctx context.Context, t *access.Target, proof *fsmpb.Reauthentication,
) (session.IssuedSession, error) {
	if err := s.keyRate.takeForRotation(t, proof); err != nil {
		return session.IssuedSession{}, err
	}
	old := t.Presented().Key
	successor, err := keyseal.NewSuccessor(old, s.random)
	if err != nil {
		return session.IssuedSession{}, contract.ErrInternal("rotate key", err)
	}
	sealed, err := keyseal.SealSuccessor(old, successor)
	if err != nil {
		return session.IssuedSession{}, contract.ErrInternal("rotate key", err)
	}
	hash, next := old.Hash(), successor.Hash()
	result, index, err := s.responses.turns.submit(
		ctx, hash[:],
		&fsmpb.Command{Kind: &fsmpb.Command_RotateSession{RotateSession: &fsmpb.RotateSession{
			KeyHash: hash[:], Address: core.EncodeAddress(t.Presented().Address), Caller: t.ServiceCaller(),
			SuccessorHash: next[:], SealedSuccessor: sealed, Reauthentication: proof, Validated: true,
		}}},
	)
	if err != nil {
		return session.IssuedSession{}, err
	}
	if len(result.Successors) > 0 {
		if successor, err = currentKey(old, result.Successors); err != nil {
			return session.IssuedSession{}, contract.ErrInternal("rotate key", err)
		}
	}
	r := fsm.SessionRecordFromResult(result)
	issued, err := s.responses.issuedSession(successor, r, index)
	if err != nil {
		return session.IssuedSession{}, err
	}
	if t.MayReadSealed() {
		if issued.Sealed, err = s.sealing.OpenAttributes(r.ID, r.Attributes); err != nil {
			// This is the only chance to return the new key, so return it without the sealed attributes.
			s.logger.Warn("rotated a session without returning its sealed attributes, because this node cannot open them",
				slog.String("session", r.ID.String()), slog.Any("error", err))
		}
	}
	return issued, nil
}

// currentKey follows the rotations since key k, each new key being encrypted under the previous one, and returns the
// current key.
func currentKey(k session.Key, successors []*fsmpb.Successor) (session.Key, error) {
	for _, s := range successors {
		var hash session.KeyHash
		if copy(hash[:], s.Hash) != len(hash) {
			return session.Key{}, fmt.Errorf("open successor: its hash has %d bytes", len(s.Hash))
		}
		var err error
		if k, err = keyseal.OpenSuccessor(k, s.Sealed, hash); err != nil {
			return session.Key{}, err
		}
	}
	return k, nil
}
