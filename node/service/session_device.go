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
func (n *Service) BindDevice(ctx context.Context, c session.Call, p session.DeviceProof) (session.Issued, error) {
	ctx, cancel := n.core.WithTimeout(ctx)
	defer cancel()
	publicKey, challenge, err := auth.NewDevice(p.Token)
	if err != nil {
		return session.Issued{}, session.ErrUnauthenticated()
	}
	id, ok := session.RegistrationSession(challenge)
	if !ok {
		return session.Issued{}, session.ErrUnauthenticated()
	}
	device, err := n.device(ctx, id)
	if err != nil {
		return session.Issued{}, err
	}
	key, err := session.OpenRegistration(challenge, device.Key, instant(n.core.NowMS()))
	if err != nil {
		return session.Issued{}, err
	}
	successor, err := key.NewSuccessor(n.config.Random)
	if err != nil {
		return session.Issued{}, session.ErrInternal("bind device", err)
	}
	secret := make([]byte, session.DeviceSecretBytes)
	if _, err := rand.Read(secret); err != nil {
		return session.Issued{}, session.ErrInternal("bind device", err)
	}
	next := successor.Hash()
	return n.issueToDevice(ctx, successor, &fsmpb.Command{Kind: &fsmpb.Command_BindDevice{BindDevice: &fsmpb.BindDevice{
		KeyHash: device.Key[:], Address: addressBytes(c.Address), SuccessorHash: next[:], PublicKey: publicKey,
		Secret: secret,
		KeyMs:  session.DeviceKeyLife(n.config.DeviceCookie).Milliseconds(),
	}}})
}

// RefreshDevice implements session.Devices.
func (n *Service) RefreshDevice(
	ctx context.Context,
	c session.Call,
	p session.DeviceProof,
) (session.DeviceAnswer, error) {
	ctx, cancel := n.core.WithTimeout(ctx)
	defer cancel()
	device, err := n.device(ctx, p.Session)
	if err != nil {
		return session.DeviceAnswer{}, err
	}
	if len(device.PublicKey) == 0 {
		return session.DeviceAnswer{}, session.ErrUnauthenticated()
	}
	if p.Token == "" {
		return n.challengeDevice(device), nil
	}
	challenge, err := auth.VerifyDevice(device.PublicKey, p.Token)
	if err != nil {
		return session.DeviceAnswer{}, session.ErrUnauthenticated()
	}
	if !session.IsDeviceChallenge(challenge, device.Secret, device.ID, device.Key, instant(n.core.NowMS())) {
		return n.challengeDevice(device), nil // the answer to its last proof may have been lost
	}
	format := n.fsm.LoginTerms(device.User, device.Policy).KeyFormat
	successor, err := session.NewKeyFor(device.User, format, n.config.Random)
	if err != nil {
		return session.DeviceAnswer{}, session.ErrInternal("refresh device", err)
	}
	next := successor.Hash()
	issued, err := n.issueToDevice(ctx, successor, &fsmpb.Command{Kind: &fsmpb.Command_RotateByDevice{
		RotateByDevice: &fsmpb.RotateByDevice{
			Id: device.ID[:], KeyHash: device.Key[:], Address: addressBytes(c.Address), SuccessorHash: next[:],
			KeyMs: session.DeviceKeyLife(n.config.DeviceCookie).Milliseconds(),
		},
	}})
	if session.CodeOf(err) != session.CodeConflict {
		return session.DeviceAnswer{Issued: issued}, err
	}
	if device, err = n.device(ctx, p.Session); err != nil { // it asked twice at once
		return session.DeviceAnswer{}, err
	}
	return n.challengeDevice(device), nil
}

// device finds a living session for which a device speaks. A read that sees all writes comes first: the session may
// have been made or ended a moment ago at another node, and a browser believes an answer for good.
func (n *Service) device(ctx context.Context, id session.ID) (fsm.Device, error) {
	if _, err := n.core.Read(ctx, session.Call{}); err != nil {
		return fsm.Device{}, session.AsError("read", err)
	}
	device, found := n.fsm.Device(id)
	if !found {
		return fsm.Device{}, session.ErrUnauthenticated()
	}
	return device, nil
}

func (n *Service) challengeDevice(d fsm.Device) session.DeviceAnswer {
	now := n.core.NowMS()
	return session.DeviceAnswer{
		Issued:    session.Issued{Session: view(d.Record, now), Meta: n.core.WriteMeta(n.fsm.Index())},
		Challenge: session.DeviceChallenge(d.Secret, d.ID, d.Key, instant(now)),
	}
}

// issueToDevice writes a command that gives a session its next key.
func (n *Service) issueToDevice(ctx context.Context, key session.Key, c *fsmpb.Command) (session.Issued, error) {
	result, index, err := n.core.Submit(ctx, c)
	if err != nil {
		return session.Issued{}, err
	}
	r := recordFrom(result.GetSession(), fsm.Record{})
	issued, err := n.issued(key, r, index)
	if err != nil {
		return session.Issued{}, err
	}
	if issued.Sealed, err = n.sealing.Open(r.ID, r.Attributes); err != nil {
		n.logger.Warn("a device got its session's next key without sealed attributes, because this node cannot open them",
			slog.String("session", r.ID.String()), slog.Any("error", err))
	}
	return issued, nil
}
