package sessions

import (
	"context"
	"crypto/rand"
	"io"
	"log/slog"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/auth"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/keyseal"
	"github.com/hydrastore/hydrastore/node/internal/core"
	"github.com/hydrastore/hydrastore/node/sealing"
	"github.com/hydrastore/hydrastore/session"
)

// BindDevice binds a session to a device (Device Bound Session Credentials, docs/device-bound.md) and issues a new
// session key. The challenge in the device's proof, taken from IssuedSession.Registration, identifies the session; no
// key is needed. Errors: CodeUnauthenticated, CodeConflict (the session cannot be bound).
func (s *DeviceService) BindDevice(
	ctx context.Context, c contract.Call, p contract.DeviceProof,
) (session.IssuedSession, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	publicKey, challenge, err := auth.VerifyDeviceRegistration(p.Token)
	if err != nil {
		return session.IssuedSession{}, session.ErrUnauthenticated()
	}
	id, ok := registrationSessionID(challenge)
	if !ok {
		return session.IssuedSession{}, session.ErrUnauthenticated()
	}
	device, err := s.findSession(ctx, id)
	if err != nil {
		return session.IssuedSession{}, err
	}
	if len(device.PublicKey) > 0 { // apply would reject it, but only after any number of replays has entered the log
		return session.IssuedSession{}, session.ErrUnauthenticated()
	}
	key, err := openRegistrationChallenge(challenge, device.Key, core.Time(s.core.NowMS()))
	if err != nil {
		return session.IssuedSession{}, err
	}
	successor, err := keyseal.NewSuccessor(key, s.random)
	if err != nil {
		return session.IssuedSession{}, contract.ErrInternal("bind device", err)
	}
	secret := make([]byte, contract.DeviceSecretBytes)
	if _, err := rand.Read(secret); err != nil {
		return session.IssuedSession{}, contract.ErrInternal("bind device", err)
	}
	next := successor.Hash()
	bind := &fsmpb.BindDevice{
		KeyHash: device.Key[:], Address: core.EncodeAddress(c.Address), SuccessorHash: next[:], PublicKey: publicKey,
		Secret: secret,
		KeyMs:  contract.DeviceKeyLifetime(s.deviceCookie).Milliseconds(),
	}
	return s.issueKey(ctx, device.Key, successor, &fsmpb.Command{Kind: &fsmpb.Command_BindDevice{BindDevice: bind}})
}

// RefreshDevice issues the next key of a device-bound session, or returns a challenge if the proof signs no valid one.
// The device's signature authenticates the call. The current key stays valid until its own expiry. CodeUnauthenticated:
// the session is gone or not bound, or the proof is from another device. CodeThrottled: the user requests new keys too
// often.
func (s *DeviceService) RefreshDevice(
	ctx context.Context, c contract.Call, p contract.DeviceProof,
) (contract.DeviceResponse, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	device, err := s.findSession(ctx, p.Session)
	if err != nil {
		return contract.DeviceResponse{}, err
	}
	if len(device.PublicKey) == 0 {
		return contract.DeviceResponse{}, session.ErrUnauthenticated()
	}
	if p.Token == "" {
		return s.challengeResponse(device), nil
	}
	challenge, err := auth.VerifyDeviceProof(device.PublicKey, p.Token)
	if err != nil {
		return contract.DeviceResponse{}, session.ErrUnauthenticated()
	}
	if !isRefreshChallenge(challenge, device.Secret, device.ID, device.Key, core.Time(s.core.NowMS())) {
		return s.challengeResponse(device), nil // the previous response may have been lost
	}
	if err := s.keyRate.takeForDevice(&device.SessionRecord); err != nil {
		return contract.DeviceResponse{}, err
	}
	format := s.fsm.LoginPolicySettings(device.User, device.Policy).KeyFormat
	successor, err := session.NewKeyFor(device.User, format, s.random)
	if err != nil {
		return contract.DeviceResponse{}, contract.ErrInternal("refresh device", err)
	}
	next := successor.Hash()
	issued, err := s.issueKey(ctx, device.Key, successor, &fsmpb.Command{Kind: &fsmpb.Command_RotateByDevice{
		RotateByDevice: &fsmpb.RotateByDevice{
			Id: device.ID[:], KeyHash: device.Key[:], Address: core.EncodeAddress(c.Address), SuccessorHash: next[:],
			KeyMs: contract.DeviceKeyLifetime(s.deviceCookie).Milliseconds(),
		},
	}})
	if session.CodeOf(err) != session.CodeConflict {
		return contract.DeviceResponse{IssuedSession: issued}, err
	}
	if device, err = s.findSession(ctx, p.Session); err != nil { // two concurrent refreshes
		return contract.DeviceResponse{}, err
	}
	return s.challengeResponse(device), nil
}

// findSession finds the active session that a device names. It reads linearizably, because the session may just have
// been created or revoked on another node and a browser treats the response as final.
func (s *DeviceService) findSession(ctx context.Context, id session.ID) (fsm.DeviceBoundSession, error) {
	if err := s.core.CatchUp(ctx); err != nil {
		return fsm.DeviceBoundSession{}, err
	}
	device, found := s.fsm.DeviceBoundSessionByID(id)
	if !found {
		return fsm.DeviceBoundSession{}, session.ErrUnauthenticated()
	}
	return device, nil
}

func (s *DeviceService) challengeResponse(d fsm.DeviceBoundSession) contract.DeviceResponse {
	now := s.core.NowMS()
	return contract.DeviceResponse{
		IssuedSession: session.IssuedSession{
			Session: toSession(s.core, d.SessionRecord, now), ResponseMeta: s.core.ResponseMetaForWrite(s.fsm.Index()),
		},
		Challenge: refreshChallenge(d.Secret, d.ID, d.Key, core.Time(now)),
	}
}

// issueKey submits a command that gives the session with the current key its next one.
func (s *DeviceService) issueKey(
	ctx context.Context, current session.KeyHash, key session.Key, c *fsmpb.Command,
) (session.IssuedSession, error) {
	result, index, err := s.responses.turns.submit(ctx, current[:], c)
	if err != nil {
		return session.IssuedSession{}, err
	}
	r := fsm.SessionRecordFromResult(result)
	issued, err := s.responses.issuedSession(key, r, index)
	if err != nil {
		return session.IssuedSession{}, err
	}
	if issued.Sealed, err = s.sealing.OpenAttributes(r.ID, r.Attributes); err != nil {
		s.logger.Warn("issued a device key without the session's sealed attributes, because this node cannot open them",
			slog.String("session", r.ID.String()), slog.Any("error", err))
	}
	return issued, nil
}

// DeviceService binds sessions to devices, and renews their keys.
type DeviceService struct {
	core         *core.Core
	fsm          *fsm.Machine
	sealing      *sealing.Keyring
	responses    *responder
	keyRate      *keyRateLimiter
	deviceCookie time.Duration
	random       io.Reader
	logger       *slog.Logger
}
