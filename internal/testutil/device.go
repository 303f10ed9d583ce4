package testutil

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
)

// Device signs challenges as a browser does for a device-bound session.
type Device struct{ key *ecdsa.PrivateKey }

// NewDevice generates the key of a device.
func NewDevice() *Device { return &Device{must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))} }

// Register returns the JWT that binds a session to the device. It includes the public key.
func (d *Device) Register(challenge string) string {
	point, err := d.key.PublicKey.Bytes() // 0x04, then both coordinates
	if err != nil {
		panic(err)
	}
	half := 1 + (len(point)-1)/2
	return d.sign(map[string]any{"alg": "ES256", "typ": "dbsc+jwt", "jwk": map[string]string{
		"kty": "EC", "crv": "P-256", "x": encode(point[1:half]), "y": encode(point[half:]),
	}}, challenge)
}

// Refresh returns the JWT for a later challenge.
func (d *Device) Refresh(challenge string) string {
	return d.sign(map[string]any{"alg": "ES256", "typ": "dbsc+jwt"}, challenge)
}

func (d *Device) sign(header map[string]any, challenge string) string {
	signed := encodeJSON(header) + "." + encodeJSON(map[string]string{"jti": challenge})
	digest := sha256.Sum256([]byte(signed))
	r, s, err := ecdsa.Sign(rand.Reader, d.key, digest[:])
	if err != nil {
		panic(err)
	}
	const size = 32
	signature := make([]byte, 2*size)
	r.FillBytes(signature[:size])
	s.FillBytes(signature[size:])
	return signed + "." + encode(signature)
}

func encodeJSON(v any) string {
	text, err := json.Marshal(v)
	if err != nil {
		panic(err)
	}
	return encode(text)
}

func encode(b []byte) string { return base64.RawURLEncoding.EncodeToString(b) }
