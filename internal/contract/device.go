package contract

import (
	"context"
	"time"

	"github.com/hydrastore/hydrastore/session"
)

const (
	// DefaultDeviceCookie is the default cookie lifetime of a device-bound session. Chromium limits each site to about six
	// device signatures in nine minutes, and starts refreshing two minutes before the cookie expires. A shorter lifetime
	// can exhaust that quota.
	DefaultDeviceCookie = 5 * time.Minute
	MinDeviceCookie     = time.Second
	MaxDeviceCookie     = 30 * time.Minute
	// DeviceRegistrationTime is how long a browser has to bind a session after login.
	DeviceRegistrationTime = time.Minute
	// DeviceChallengeLifetime is how long a device has to respond to a challenge.
	DeviceChallengeLifetime = 5 * time.Minute
	// MaxDeviceKeyBytes bounds a device's public key. A 4,096-bit RSA key takes 550 bytes.
	MaxDeviceKeyBytes = 1024
	// MaxDeviceProofBytes bounds the proof that a device sends.
	MaxDeviceProofBytes = 8 << 10
	// DeviceSecretBytes is the size of the per-session secret from which challenges are derived.
	DeviceSecretBytes = 32
)

// DeviceKeyLifetime returns how long the key of a bound session is valid: 10% longer than its cookie, to cover requests
// and responses in flight.
func DeviceKeyLifetime(cookie time.Duration) time.Duration { return cookie + cookie/10 }

// DeviceProof is what a browser sends to obtain its session's next key.
type DeviceProof struct {
	Session session.ID // zero for a registration, whose challenge identifies the session
	// Token is the signed JWT of the Secure-Session-Response header; "" = the device has no challenge yet.
	Token string
}

// DeviceResponse holds either the next key or a challenge.
type DeviceResponse struct {
	session.IssuedSession
	Challenge string // the device signs it and retries; "" = the key was issued
}

// DeviceBinder binds sessions to their users' devices: Device Bound Session Credentials (docs/device-bound.md). The
// caller needs no key, because the device's signature authenticates it.
type DeviceBinder interface {
	// BindDevice binds a session to a device and issues its next key. The proof must sign the challenge from
	// IssuedSession.Registration, which identifies the session. Errors: CodeUnauthenticated, CodeConflict
	// (the session is permanent, or its policy binds none).
	BindDevice(ctx context.Context, c Call, p DeviceProof) (session.IssuedSession, error)
	// RefreshDevice issues the next key of a bound session, or a challenge if the proof signs no valid one. The current
	// key stays valid until it expires. CodeUnauthenticated: the session has ended or is not bound, or the proof is from
	// another device.
	RefreshDevice(ctx context.Context, c Call, p DeviceProof) (DeviceResponse, error)
}
