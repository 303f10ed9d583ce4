package contract

import (
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"fmt"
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

	registrationLabel = "hydrastore device registration v1"
	timestampBytes    = 8
)

// DeviceKeyLifetime returns how long the key of a bound session is valid: 10% longer than its cookie, to cover requests
// and responses in flight.
func DeviceKeyLifetime(cookie time.Duration) time.Duration { return cookie + cookie/10 }

var challengeEncoding = base64.RawURLEncoding.Strict()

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

// SealDeviceRegistrationChallenge returns the challenge that a device signs to bind the session of k. The challenge
// contains k, encrypted under a key derived from k's hash, which all nodes know. Issuing it therefore needs no write.
// It cannot be forged from a stolen disk, which holds only key hashes and not k.
func SealDeviceRegistrationChallenge(k session.Key, id session.ID, at time.Time) (string, error) {
	aead, err := deviceRegistrationCipher(k.Hash())
	if err != nil {
		return "", fmt.Errorf("seal registration: %w", err)
	}
	nonce := make([]byte, aead.NonceSize())
	if _, err := rand.Read(nonce); err != nil {
		return "", fmt.Errorf("seal registration: %w", err)
	}
	plain := append(binary.BigEndian.AppendUint64(nil, uint64(at.UnixMilli())), k.Reveal()...)
	return challengeEncoding.EncodeToString(aead.Seal(append(id[:], nonce...), nonce, plain, id[:])), nil
}

// DeviceRegistrationSessionID returns the session that a SealDeviceRegistrationChallenge challenge is for, or false if
// it is malformed. The result is not authenticated until OpenDeviceRegistrationChallenge succeeds.
func DeviceRegistrationSessionID(challenge string) (id session.ID, ok bool) {
	raw, err := challengeEncoding.DecodeString(challenge)
	return id, err == nil && copy(id[:], raw) == len(id) && len(raw) > len(id)
}

// OpenDeviceRegistrationChallenge returns the key in a challenge. It returns ErrUnauthenticated if the key does not
// match hash or the challenge has expired.
func OpenDeviceRegistrationChallenge(challenge string, hash session.KeyHash, now time.Time) (session.Key, error) {
	raw, err := challengeEncoding.DecodeString(challenge)
	if err != nil {
		return session.Key{}, session.ErrUnauthenticated()
	}
	aead, err := deviceRegistrationCipher(hash)
	if err != nil {
		return session.Key{}, ErrInternal("open registration", err)
	}
	if len(raw) < session.IDBytes+aead.NonceSize() {
		return session.Key{}, session.ErrUnauthenticated()
	}
	id, rest := raw[:session.IDBytes], raw[session.IDBytes:]
	plain, err := aead.Open(nil, rest[:aead.NonceSize()], rest[aead.NonceSize():], id)
	if err != nil || len(plain) < timestampBytes || isExpiredDeviceChallenge(plain, now) {
		return session.Key{}, session.ErrUnauthenticated()
	}
	key, err := session.ParseKey(string(plain[timestampBytes:]))
	if err != nil || !key.Hash().Equal(hash) {
		return session.Key{}, session.ErrUnauthenticated()
	}
	return key, nil
}

func deviceRegistrationCipher(hash session.KeyHash) (cipher.AEAD, error) {
	derived, err := hkdf.Key(sha256.New, hash[:], nil, registrationLabel, sha256.Size)
	if err != nil {
		return nil, err
	}
	block, err := aes.NewCipher(derived)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCM(block)
}

// DeviceChallenge derives the challenge for a bound session's device from the session's secret. It is tied to the
// current key, so a proof for it becomes invalid once the key is rotated.
func DeviceChallenge(secret []byte, id session.ID, current session.KeyHash, at time.Time) string {
	timestamp := binary.BigEndian.AppendUint64(nil, uint64(at.UnixMilli()))
	return challengeEncoding.EncodeToString(append(timestamp, deviceMAC(secret, id, current, timestamp)...))
}

// IsDeviceChallenge reports whether challenge is an unexpired result of DeviceChallenge for this secret, session and
// key.
func IsDeviceChallenge(challenge string, secret []byte, id session.ID, current session.KeyHash, now time.Time) bool {
	raw, err := challengeEncoding.DecodeString(challenge)
	if err != nil || len(raw) != timestampBytes+sha256.Size || isExpiredDeviceChallenge(raw, now) {
		return false
	}
	return hmac.Equal(raw[timestampBytes:], deviceMAC(secret, id, current, raw[:timestampBytes]))
}

func deviceMAC(secret []byte, id session.ID, current session.KeyHash, timestamp []byte) []byte {
	mac := hmac.New(sha256.New, secret)
	for _, part := range [...][]byte{timestamp, id[:], current[:]} {
		mac.Write(part) // fixed-size parts; a hash never fails
	}
	return mac.Sum(nil)
}

// isExpiredDeviceChallenge checks the timestamp at the start of b. Node clocks differ by a fraction of a second, so a
// timestamp slightly in the future is accepted.
func isExpiredDeviceChallenge(b []byte, now time.Time) bool {
	at := time.UnixMilli(int64(binary.BigEndian.Uint64(b)))
	return now.Sub(at).Abs() >= DeviceChallengeLifetime
}

// DeviceBinder binds sessions to their users' devices: Device Bound Session Credentials (docs/device-bound.md). The
// caller needs no key, because the device's signature authenticates it.
type DeviceBinder interface {
	// BindDevice binds a session to a device and issues its next key. The proof must sign the challenge from
	// IssuedSession.Registration, which identifies the session. Errors: CodeUnauthenticated, CodeConflict
	// (ErrDeviceNotBindable).
	BindDevice(ctx context.Context, c Call, p DeviceProof) (session.IssuedSession, error)
	// RefreshDevice issues the next key of a bound session, or a challenge if the proof signs no valid one. The current
	// key stays valid until it expires. CodeUnauthenticated: the session has ended or is not bound, or the proof is from
	// another device.
	RefreshDevice(ctx context.Context, c Call, p DeviceProof) (DeviceResponse, error)
}
