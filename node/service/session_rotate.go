package service

import (
	"context"
	"fmt"
	"log/slog"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

// Rotate implements session.Sessions.
func (s *Service) Rotate(ctx context.Context, c session.Call) (session.Issued, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	c.Consistency, c.MinIndex = session.Linearizable, ""
	t, err := s.target(ctx, c)
	if err != nil {
		return session.Issued{}, err
	}
	return s.rotate(ctx, t, nil)
}

// Reauthenticate implements session.Sessions.
func (s *Service) Reauthenticate(ctx context.Context, c session.Call, p session.Proof) (session.Issued, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	if len(p.Password) > session.MaxPasswordBytes {
		return session.Issued{}, session.TooLarge("password", "a password has at most %d bytes", session.MaxPasswordBytes)
	}
	c.Consistency, c.MinIndex = session.Linearizable, ""
	t, err := s.target(ctx, c)
	if err != nil {
		return session.Issued{}, err
	}
	if p.Vouched {
		if !t.byService {
			return session.Issued{}, session.ErrVouchNotByBearer()
		}
		return s.rotate(ctx, t, &fsmpb.Reauthentication{Trusted: true})
	}
	checked, err := s.checkPassword(
		ctx,
		passwordCheck{user: t.record.User, password: p.Password, address: triedFrom(c, t.presented.Address)},
	)
	if err != nil {
		return session.Issued{}, err
	}
	defer s.passwordWasRight(ctx, checked.attempt)
	return s.rotate(ctx, t, &fsmpb.Reauthentication{
		UserVersion: checked.account.Version, External: checked.Outside, Roles: grantedRoles(checked.Verdict),
	})
}

// rotate draws a successor and proposes it. Of several that are proposed at once the first in the log counts: the
// others get that one, sealed under the key that they present.
func (s *Service) rotate(ctx context.Context, t *target, proof *fsmpb.Reauthentication) (session.Issued, error) {
	old := t.presented.Key
	successor, err := old.NewSuccessor(s.config.Random)
	if err != nil {
		return session.Issued{}, session.ErrInternal("rotate key", err)
	}
	sealed, err := old.SealSuccessor(successor)
	if err != nil {
		return session.Issued{}, session.ErrInternal("rotate key", err)
	}
	hash, next := old.Hash(), successor.Hash()
	result, index, err := s.core.Submit(
		ctx,
		&fsmpb.Command{Kind: &fsmpb.Command_RotateSession{RotateSession: &fsmpb.RotateSession{
			KeyHash: hash[:], Address: addressBytes(t.presented.Address), Caller: t.authority(),
			SuccessorHash: next[:], SealedSuccessor: sealed, Reauthentication: proof, Validated: true,
		}}},
	)
	if err != nil {
		return session.Issued{}, err
	}
	if len(result.Successors) > 0 {
		if successor, err = follow(old, result.Successors); err != nil {
			return session.Issued{}, session.ErrInternal("rotate key", err)
		}
	}
	r := fsm.RecordOf(result)
	issued, err := s.issued(successor, r, index)
	if err != nil {
		return session.Issued{}, err
	}
	if t.maySeeSealed() {
		if issued.Sealed, err = s.sealing.Open(r.ID, r.Attributes); err != nil {
			// The key was issued and is shown nowhere else: better without the sealed attributes than without it.
			s.logger.Warn("a service got a session without its sealed attributes, because this node cannot open them",
				slog.String("session", r.ID.String()), slog.Any("error", err))
		}
	}
	return issued, nil
}

// issued is the answer that reveals a key.
func (s *Service) issued(key session.Key, r fsm.Record, index uint64) (session.Issued, error) {
	now := s.core.NowMS()
	key = key.WithNumber(r.Number)
	issued := session.Issued{Key: key, Session: view(r, now), Attributes: s.attributesOf(r), Meta: s.core.WriteMeta(index)}
	if r.DeviceBound {
		issued.CookieLife = s.config.DeviceCookie
		return issued, nil
	}
	if p, known := s.fsm.Policy(r.Policy); !known || p.DeviceBound == session.DeviceOff || r.Permanent {
		return issued, nil
	}
	var err error
	issued.Registration, err = key.SealRegistration(r.ID, instant(now))
	if err != nil {
		return session.Issued{}, session.ErrInternal("issue key", err)
	}
	return issued, nil
}

// follow opens one key after the other, up to the present one.
func follow(k session.Key, successors []*fsmpb.Successor) (session.Key, error) {
	for _, s := range successors {
		var hash session.KeyHash
		if copy(hash[:], s.Hash) != len(hash) {
			return session.Key{}, fmt.Errorf("open successor: its hash has %d bytes", len(s.Hash))
		}
		var err error
		if k, err = k.OpenSuccessor(s.Sealed, hash); err != nil {
			return session.Key{}, err
		}
	}
	return k, nil
}

// recentlyProved judges MaxAuthAge at the time that the read knows.
func (s *Service) recentlyProved(c session.Call, t *target) error {
	now := max(t.principal.point.TimeMS, s.fsm.ClockMS())
	proved := !session.IsVisitor(t.record.User) && milliseconds(now-t.record.AuthMS) <= c.MaxAuthAge
	if c.MaxAuthAge <= 0 || proved {
		return nil
	}
	return session.ErrReauthenticate()
}
