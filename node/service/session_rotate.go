package service

import (
	"context"
	"fmt"
	"log/slog"
	"slices"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/keyseal"
	"github.com/hydrastore/hydrastore/internal/username"
	"github.com/hydrastore/hydrastore/session"
)

// Rotate issues a new key for the target session. The old key stays valid for the policy's RotateGrace, and rotating it
// again returns the same successor. If the rotation grants a role, the old key is invalid at once. Using the old key
// after that revokes the session. Errors: CodeConflict (too many rotations within the grace period), CodeForbidden (the
// session is bound to a device, or is about to be).
func (s *Service) Rotate(ctx context.Context, c contract.Call) (session.IssuedSession, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	c.Consistency, c.MinIndex = contract.Linearizable, ""
	t, err := s.resolveTargetSession(ctx, c)
	if err != nil {
		return session.IssuedSession{}, err
	}
	return s.rotateKey(ctx, t, nil)
}

// Reauthenticate verifies the user's password, or accepts the assertion of the service that presents the key, and then
// rotates the key and sets AuthTime. The old key is invalid at once. Errors: those of a password check (see Login),
// CodeConflict (the key already has a successor, or the user changed concurrently).
func (s *Service) Reauthenticate(
	ctx context.Context, c contract.Call, p session.ReauthCredentials,
) (session.IssuedSession, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	if len(p.Password) > session.MaxPasswordBytes {
		return session.IssuedSession{}, session.TooLarge("password", "a password has at most %d bytes",
			session.MaxPasswordBytes)
	}
	c.Consistency, c.MinIndex = contract.Linearizable, ""
	t, err := s.resolveTargetSession(ctx, c)
	if err != nil {
		return session.IssuedSession{}, err
	}
	if p.Trusted {
		if !t.byService || t.record.Audience.IsBrowser() { // a recent site session can change second factors
			return session.IssuedSession{}, errPasswordRequired()
		}
		return s.rotateKey(ctx, t, &fsmpb.Reauthentication{Trusted: true})
	}
	checked, err := s.checkPassword(ctx, passwordCheck{
		user: t.record.User, password: p.Password, address: addressForLoginThrottle(c, t.presented.Address),
		proof: p.SecondFactor, policy: t.record.Policy, audience: c.Audience, sessionID: t.record.ID[:],
	})
	if err != nil {
		return session.IssuedSession{}, err
	}
	defer s.refundSuccessfulLoginAttempt(ctx, checked.attempt)
	if checked.External && s.hasLostDirectoryPolicy(t.record, checked.Policies) {
		return session.IssuedSession{}, contract.ErrLoginPolicyForbidden()
	}
	issued, err := s.rotateKey(ctx, t, &fsmpb.Reauthentication{
		UserVersion: checked.account.Version, External: checked.External, Roles: grantedRoles(checked.Result),
		Claims: s.grantedClaims(checked.Result),
	})
	if err == nil {
		issued.RecoveryCodes = checked.recoveryCodes
	}
	return issued, err
}

// hasLostDirectoryPolicy reports whether a session has a policy that only the directory could have granted, and that is
// not among those it grants now.
func (s *Service) hasLostDirectoryPolicy(r *fsm.SessionRecord, granted []string) bool {
	choosesFreely := slices.Contains(r.Methods, session.MethodService) ||
		contract.ScopesOfRoles(r.Roles).Has(contract.ScopeAdmin)
	return !choosesFreely && !slices.Contains(granted, r.Policy) && !s.fsm.MayUsePolicy(r.User, r.Policy)
}

// rotateKey generates a new key for a session and submits it to the log. Among concurrent rotations the first in the
// log wins; the other callers receive the winner's key, encrypted under the key that they presented.
func (s *Service) rotateKey(
	ctx context.Context, t *targetSession, proof *fsmpb.Reauthentication,
) (session.IssuedSession, error) {
	old := t.presented.Key
	successor, err := keyseal.NewSuccessor(old, s.config.Random)
	if err != nil {
		return session.IssuedSession{}, contract.ErrInternal("rotate key", err)
	}
	sealed, err := keyseal.SealSuccessor(old, successor)
	if err != nil {
		return session.IssuedSession{}, contract.ErrInternal("rotate key", err)
	}
	hash, next := old.Hash(), successor.Hash()
	result, index, err := s.core.Submit(
		ctx,
		&fsmpb.Command{Kind: &fsmpb.Command_RotateSession{RotateSession: &fsmpb.RotateSession{
			KeyHash: hash[:], Address: addressBytes(t.presented.Address), Caller: t.serviceCallerProto(),
			SuccessorHash: next[:], SealedSuccessor: sealed, Reauthentication: proof, Validated: true,
		}}},
	)
	if err != nil {
		return session.IssuedSession{}, err
	}
	if len(result.Successors) > 0 {
		if successor, err = currentKeyFromRotationChain(old, result.Successors); err != nil {
			return session.IssuedSession{}, contract.ErrInternal("rotate key", err)
		}
	}
	r := fsm.SessionRecordFromResult(result)
	issued, err := s.issuedKeyResponse(successor, r, index)
	if err != nil {
		return session.IssuedSession{}, err
	}
	if t.mayReadSealedAttributes() {
		if issued.Sealed, err = s.sealing.OpenAttributes(r.ID, r.Attributes); err != nil {
			// This is the only chance to return the new key, so return it without the sealed attributes.
			s.logger.Warn("rotated a session without returning its sealed attributes, because this node cannot open them",
				slog.String("session", r.ID.String()), slog.Any("error", err))
		}
	}
	return issued, nil
}

// issuedKeyResponse builds the response that reveals a key.
func (s *Service) issuedKeyResponse(key session.Key, r fsm.SessionRecord, index uint64) (session.IssuedSession, error) {
	now := s.core.NowMS()
	key = key.WithSessionNumber(r.Number)
	issued := session.IssuedSession{
		Key: key, Session: toSession(r, now), Attributes: s.attributesOf(r), ResponseMeta: s.core.ResponseMetaForWrite(index),
		CookieLifetime: rememberedCookieLifetime(r, now),
	}
	if r.DeviceBound {
		issued.CookieLifetime = s.config.DeviceCookie
		return issued, nil
	}
	if p, known := s.fsm.Policy(r.Policy); !known || p.DeviceBound == session.DeviceOff || r.Permanent {
		return issued, nil
	}
	var err error
	issued.Registration, err = contract.SealDeviceRegistrationChallenge(key, r.ID, timeFromMS(now))
	if err != nil {
		return session.IssuedSession{}, contract.ErrInternal("issue key", err)
	}
	return issued, nil
}

// currentKeyFromRotationChain follows the rotations since key k, each new key being encrypted under the previous one,
// and returns the current key.
func currentKeyFromRotationChain(k session.Key, successors []*fsmpb.Successor) (session.Key, error) {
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

// checkAuthAge enforces Call.MaxAuthAge at the time of the read.
func (s *Service) checkAuthAge(c contract.Call, t *targetSession) error {
	now := max(t.principal.point.TimeMS, s.fsm.ClockMS())
	recent := !username.IsAnonymousOwner(t.record.User) && milliseconds(now-t.record.AuthMS) <= c.MaxAuthAge
	if c.MaxAuthAge <= 0 || recent {
		return nil
	}
	return contract.ErrReauthenticationRequired()
}
