package service

import (
	"context"
	"crypto/rand"
	"log/slog"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/auth"
	"github.com/hydrastore/hydrastore/session"
)

// BindDevice implements session.Devices.
func (s *Service) BindDevice(ctx context.Context, c session.Call, p session.DeviceProof) (session.Issued, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	publicKey, challenge, err := auth.NewDevice(p.Token)
	if err != nil {
		return session.Issued{}, session.ErrUnauthenticated()
	}
	id, ok := session.RegistrationSession(challenge)
	if !ok {
		return session.Issued{}, session.ErrUnauthenticated()
	}
	device, err := s.device(ctx, id)
	if err != nil {
		return session.Issued{}, err
	}
	key, err := session.OpenRegistration(challenge, device.Key, instant(s.core.NowMS()))
	if err != nil {
		return session.Issued{}, err
	}
	successor, err := key.NewSuccessor(s.config.Random)
	if err != nil {
		return session.Issued{}, session.ErrInternal("bind device", err)
	}
	secret := make([]byte, session.DeviceSecretBytes)
	if _, err := rand.Read(secret); err != nil {
		return session.Issued{}, session.ErrInternal("bind device", err)
	}
	next := successor.Hash()
	return s.issueToDevice(ctx, successor, &fsmpb.Command{Kind: &fsmpb.Command_BindDevice{BindDevice: &fsmpb.BindDevice{
		KeyHash: device.Key[:], Address: addressBytes(c.Address), SuccessorHash: next[:], PublicKey: publicKey,
		Secret: secret,
		KeyMs:  session.DeviceKeyLife(s.config.DeviceCookie).Milliseconds(),
	}}})
}

// RefreshDevice implements session.Devices.
func (s *Service) RefreshDevice(
	ctx context.Context,
	c session.Call,
	p session.DeviceProof,
) (session.DeviceAnswer, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	device, err := s.device(ctx, p.Session)
	if err != nil {
		return session.DeviceAnswer{}, err
	}
	if len(device.PublicKey) == 0 {
		return session.DeviceAnswer{}, session.ErrUnauthenticated()
	}
	if p.Token == "" {
		return s.challengeDevice(device), nil
	}
	challenge, err := auth.VerifyDevice(device.PublicKey, p.Token)
	if err != nil {
		return session.DeviceAnswer{}, session.ErrUnauthenticated()
	}
	if !session.IsDeviceChallenge(challenge, device.Secret, device.ID, device.Key, instant(s.core.NowMS())) {
		return s.challengeDevice(device), nil // the answer to its last proof may have been lost
	}
	format := s.fsm.LoginTerms(device.User, device.Policy).KeyFormat
	successor, err := session.NewKeyFor(device.User, format, s.config.Random)
	if err != nil {
		return session.DeviceAnswer{}, session.ErrInternal("refresh device", err)
	}
	next := successor.Hash()
	issued, err := s.issueToDevice(ctx, successor, &fsmpb.Command{Kind: &fsmpb.Command_RotateByDevice{
		RotateByDevice: &fsmpb.RotateByDevice{
			Id: device.ID[:], KeyHash: device.Key[:], Address: addressBytes(c.Address), SuccessorHash: next[:],
			KeyMs: session.DeviceKeyLife(s.config.DeviceCookie).Milliseconds(),
		},
	}})
	if session.CodeOf(err) != session.CodeConflict {
		return session.DeviceAnswer{Issued: issued}, err
	}
	if device, err = s.device(ctx, p.Session); err != nil { // it asked twice at once
		return session.DeviceAnswer{}, err
	}
	return s.challengeDevice(device), nil
}

// device finds a living session for which a device speaks. A read that sees all writes comes first: the session may
// have been made or ended a moment ago at another node, and a browser believes an answer for good.
func (s *Service) device(ctx context.Context, id session.ID) (fsm.Device, error) {
	if _, err := s.core.Read(ctx, session.Call{}); err != nil {
		return fsm.Device{}, session.AsError("read", err)
	}
	device, found := s.fsm.Device(id)
	if !found {
		return fsm.Device{}, session.ErrUnauthenticated()
	}
	return device, nil
}

func (s *Service) challengeDevice(d fsm.Device) session.DeviceAnswer {
	now := s.core.NowMS()
	return session.DeviceAnswer{
		Issued:    session.Issued{Session: view(d.Record, now), Meta: s.core.WriteMeta(s.fsm.Index())},
		Challenge: session.DeviceChallenge(d.Secret, d.ID, d.Key, instant(now)),
	}
}

// issueToDevice writes a command that gives a session its next key.
func (s *Service) issueToDevice(ctx context.Context, key session.Key, c *fsmpb.Command) (session.Issued, error) {
	result, index, err := s.core.Submit(ctx, c)
	if err != nil {
		return session.Issued{}, err
	}
	r := fsm.RecordOf(result)
	issued, err := s.issued(key, r, index)
	if err != nil {
		return session.Issued{}, err
	}
	if issued.Sealed, err = s.sealing.Open(r.ID, r.Attributes); err != nil {
		s.logger.Warn("a device got its session's next key without sealed attributes, because this node cannot open them",
			slog.String("session", r.ID.String()), slog.Any("error", err))
	}
	return issued, nil
}
