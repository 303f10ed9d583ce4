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

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/jsonlimit"
)

// Device Bound Session Credentials proofs are small JWTs. Browsers sign them with a key that never leaves the device.

const (
	deviceTokenType = "dbsc+jwt"
	minRSABits      = 2048
	maxRSABits      = 4096
	// maxRSAExponent is the exponent that browsers use. A larger one makes verification slower.
	maxRSAExponent = 65537
)

var errInvalidDeviceProof = errors.New("verify a device's proof: invalid key, format or signature")

// VerifyDeviceRegistration verifies the JWT with which a browser binds a session to its device. The JWT contains the
// public key that verifies it. It returns that key as PKIX DER, and the signed challenge.
func VerifyDeviceRegistration(token string) (publicKey []byte, challenge string, err error) {
	signed, err := parseDeviceToken(token)
	if err != nil {
		return nil, "", err
	}
	key := signed.Signatures[0].Protected.JSONWebKey
	if key == nil || !isValidDeviceKey(key.Key) {
		return nil, "", errInvalidDeviceProof
	}
	if publicKey, err = x509.MarshalPKIXPublicKey(key.Key); err != nil || len(publicKey) > contract.MaxDeviceKeyBytes {
		return nil, "", errInvalidDeviceProof
	}
	challenge, err = verifyAndExtractChallenge(signed, key.Key)
	return publicKey, challenge, err
}

// VerifyDeviceProof verifies a proof against a device's known public key and returns the signed challenge.
func VerifyDeviceProof(publicKey []byte, token string) (challenge string, err error) {
	key, err := x509.ParsePKIXPublicKey(publicKey)
	if err != nil {
		return "", fmt.Errorf("read a device's public key: %w", err)
	}
	signed, err := parseDeviceToken(token)
	if err != nil {
		return "", err
	}
	return verifyAndExtractChallenge(signed, key)
}

// parseDeviceToken parses, but does not verify, a token that uses one of the two algorithms that browsers support.
func parseDeviceToken(token string) (*jose.JSONWebSignature, error) {
	if len(token) > contract.MaxDeviceProofBytes || !jsonlimit.IsCheapToken(token) {
		return nil, errInvalidDeviceProof
	}
	signed, err := jose.ParseSignedCompact(token, []jose.SignatureAlgorithm{jose.ES256, jose.RS256})
	if err != nil || len(signed.Signatures) != 1 ||
		signed.Signatures[0].Protected.ExtraHeaders[jose.HeaderType] != deviceTokenType {
		return nil, errInvalidDeviceProof
	}
	return signed, nil
}

// isValidDeviceKey reports whether key is acceptable for binding. A weak key would protect nothing, and a huge one is
// expensive to verify.
func isValidDeviceKey(key any) bool {
	switch k := key.(type) {
	case *ecdsa.PublicKey:
		return k.Curve == elliptic.P256()
	case *rsa.PublicKey:
		bits := k.N.BitLen()
		return bits >= minRSABits && bits <= maxRSABits && k.E <= maxRSAExponent
	}
	return false
}

func verifyAndExtractChallenge(signed *jose.JSONWebSignature, key any) (string, error) {
	payload, err := signed.Verify(key)
	if err != nil {
		return "", errInvalidDeviceProof
	}
	var claims struct {
		Challenge string `json:"jti"`
	}
	if json.Unmarshal(payload, &claims) != nil || claims.Challenge == "" {
		return "", errInvalidDeviceProof
	}
	return claims.Challenge, nil
}
