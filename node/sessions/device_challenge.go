package sessions

import (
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

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

const (
	registrationLabel = "hydrastore device registration v1"
	timestampBytes    = 8
)

var challengeEncoding = base64.RawURLEncoding.Strict()

// registrationChallenge returns the challenge that a device signs to bind the session of k. The challenge
// contains k, encrypted under a key derived from k's hash, which all nodes know. Issuing it therefore needs no write.
// It cannot be forged from a stolen disk, which holds only key hashes and not k.
func registrationChallenge(k session.Key, id session.ID, at time.Time) (string, error) {
	aead, err := registrationCipher(k.Hash())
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

// registrationSessionID returns the session that a registrationChallenge challenge is for, or false if
// it is malformed. The result is not authenticated until openRegistrationChallenge succeeds.
func registrationSessionID(challenge string) (id session.ID, ok bool) {
	raw, err := challengeEncoding.DecodeString(challenge)
	return id, err == nil && copy(id[:], raw) == len(id) && len(raw) > len(id)
}

// openRegistrationChallenge returns the key in a challenge. It returns ErrUnauthenticated if the key does not
// match hash or the challenge has expired.
func openRegistrationChallenge(challenge string, hash session.KeyHash, now time.Time) (session.Key, error) {
	raw, err := challengeEncoding.DecodeString(challenge)
	if err != nil {
		return session.Key{}, session.ErrUnauthenticated()
	}
	aead, err := registrationCipher(hash)
	if err != nil {
		return session.Key{}, contract.ErrInternal("open registration", err)
	}
	if len(raw) < session.IDBytes+aead.NonceSize() {
		return session.Key{}, session.ErrUnauthenticated()
	}
	id, rest := raw[:session.IDBytes], raw[session.IDBytes:]
	plain, err := aead.Open(nil, rest[:aead.NonceSize()], rest[aead.NonceSize():], id)
	if err != nil || len(plain) < timestampBytes || isExpiredChallenge(plain, now) {
		return session.Key{}, session.ErrUnauthenticated()
	}
	key, err := session.ParseKey(string(plain[timestampBytes:]))
	if err != nil || !key.Hash().Equal(hash) {
		return session.Key{}, session.ErrUnauthenticated()
	}
	return key, nil
}

func registrationCipher(hash session.KeyHash) (cipher.AEAD, error) {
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

// refreshChallenge derives the challenge for a bound session's device from the session's secret. It is tied to the
// current key, so a proof for it becomes invalid once the key is rotated.
func refreshChallenge(secret []byte, id session.ID, current session.KeyHash, at time.Time) string {
	timestamp := binary.BigEndian.AppendUint64(nil, uint64(at.UnixMilli()))
	return challengeEncoding.EncodeToString(append(timestamp, deviceMAC(secret, id, current, timestamp)...))
}

// isRefreshChallenge reports whether challenge is an unexpired result of refreshChallenge for this secret, session and
// key.
func isRefreshChallenge(challenge string, secret []byte, id session.ID, current session.KeyHash, now time.Time) bool {
	raw, err := challengeEncoding.DecodeString(challenge)
	if err != nil || len(raw) != timestampBytes+sha256.Size || isExpiredChallenge(raw, now) {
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

// isExpiredChallenge checks the timestamp at the start of b. Node clocks differ by a fraction of a second, so a
// timestamp slightly in the future is accepted.
func isExpiredChallenge(b []byte, now time.Time) bool {
	at := time.UnixMilli(int64(binary.BigEndian.Uint64(b)))
	return now.Sub(at).Abs() >= contract.DeviceChallengeLifetime
}
