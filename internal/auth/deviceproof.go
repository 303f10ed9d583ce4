package auth

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rsa"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/go-jose/go-jose/v4"

	"github.com/hydrastore/hydrastore/session"
)

// The proofs of Device Bound Session Credentials are small JWTs. Browsers sign them with a key that stays in the
// device.

const (
	deviceTokenType = "dbsc+jwt"
	minRSABits      = 2048
	maxRSABits      = 4096
)

var errNoDeviceProof = errors.New("verify a device's proof: its key, form or signature is not right")

// NewDevice judges the proof with which a device binds a session. It brings the public key that it is signed with,
// which is returned as PKIX DER, with the challenge that was signed.
func NewDevice(token string) (publicKey []byte, challenge string, err error) {
	signed, err := parseDeviceToken(token)
	if err != nil {
		return nil, "", err
	}
	key := signed.Signatures[0].Protected.JSONWebKey
	if key == nil || !isDeviceKey(key.Key) {
		return nil, "", errNoDeviceProof
	}
	if publicKey, err = x509.MarshalPKIXPublicKey(key.Key); err != nil || len(publicKey) > session.MaxDeviceKeyBytes {
		return nil, "", errNoDeviceProof
	}
	challenge, err = signedChallenge(signed, key.Key)
	return publicKey, challenge, err
}

// VerifyDevice returns the challenge that a device has signed, whose public key is known.
func VerifyDevice(publicKey []byte, token string) (challenge string, err error) {
	key, err := x509.ParsePKIXPublicKey(publicKey)
	if err != nil {
		return "", fmt.Errorf("read a device's public key: %w", err)
	}
	signed, err := parseDeviceToken(token)
	if err != nil {
		return "", err
	}
	return signedChallenge(signed, key)
}

// parseDeviceToken reads a token of the two algorithms that browsers know. It has not been verified then.
func parseDeviceToken(token string) (*jose.JSONWebSignature, error) {
	if len(token) > session.MaxDeviceProofBytes {
		return nil, errNoDeviceProof
	}
	signed, err := jose.ParseSignedCompact(token, []jose.SignatureAlgorithm{jose.ES256, jose.RS256})
	if err != nil || len(signed.Signatures) != 1 ||
		signed.Signatures[0].Protected.ExtraHeaders[jose.HeaderType] != deviceTokenType {
		return nil, errNoDeviceProof
	}
	return signed, nil
}

// isDeviceKey bounds the keys that sessions are bound to: a weak one would protect nothing, a huge one would cost much.
func isDeviceKey(key any) bool {
	switch k := key.(type) {
	case *ecdsa.PublicKey:
		return k.Curve == elliptic.P256()
	case *rsa.PublicKey:
		bits := k.N.BitLen()
		return bits >= minRSABits && bits <= maxRSABits
	}
	return false
}

func signedChallenge(signed *jose.JSONWebSignature, key any) (string, error) {
	payload, err := signed.Verify(key)
	if err != nil {
		return "", errNoDeviceProof
	}
	var claims struct {
		Challenge string `json:"jti"`
	}
	if json.Unmarshal(payload, &claims) != nil || claims.Challenge == "" {
		return "", errNoDeviceProof
	}
	return claims.Challenge, nil
}
