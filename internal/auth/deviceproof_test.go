package auth_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"encoding/json"
	"math/big"
	"strings"
	"testing"

	"github.com/go-jose/go-jose/v4"

	"github.com/hydrastore/hydrastore/internal/auth"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/testutil"
)

// proofWith signs as a browser does, with any key, algorithm and type.
func proofWith(t *testing.T, algorithm jose.SignatureAlgorithm, key any, kind string, claims any) string {
	t.Helper()
	options := (&jose.SignerOptions{EmbedJWK: true}).WithType(jose.ContentType(kind))
	return sign(t, jose.SigningKey{Algorithm: algorithm, Key: key}, options, claims)
}

// proofWithHeaderValues returns a correctly signed proof whose header has a list of n more values.
func proofWithHeaderValues(t *testing.T, key *ecdsa.PrivateKey, n int) string {
	t.Helper()
	options := (&jose.SignerOptions{EmbedJWK: true}).WithType("dbsc+jwt").WithHeader("list", make([]int, n))
	return sign(t, jose.SigningKey{Algorithm: jose.ES256, Key: key}, options, map[string]string{"jti": "x"})
}

// withLargerExponent returns a key with the same modulus and the next valid public exponent.
func withLargerExponent(key *rsa.PrivateKey) *rsa.PrivateKey {
	one := big.NewInt(1)
	totient := new(big.Int).Mul(new(big.Int).Sub(key.Primes[0], one), new(big.Int).Sub(key.Primes[1], one))
	larger := &rsa.PrivateKey{PublicKey: key.PublicKey, Primes: key.Primes}
	for larger.D == nil {
		larger.E += 2
		larger.D = new(big.Int).ModInverse(big.NewInt(int64(larger.E)), totient)
	}
	return larger
}

func sign(t *testing.T, key jose.SigningKey, options *jose.SignerOptions, claims any) string {
	t.Helper()
	signer, err := jose.NewSigner(key, options)
	if err != nil {
		t.Fatal(err)
	}
	payload, err := json.Marshal(claims)
	if err != nil {
		t.Fatal(err)
	}
	signed, err := signer.Sign(payload)
	if err != nil {
		t.Fatal(err)
	}
	text, err := signed.CompactSerialize()
	if err != nil {
		t.Fatal(err)
	}
	return text
}

func TestDeviceProof_RegisterAndVerify(t *testing.T) {
	t.Parallel()
	ada, eve := testutil.NewDevice(), testutil.NewDevice()
	key, challenge, err := auth.VerifyDeviceRegistration(ada.Register("first"))
	if err != nil || challenge != "first" {
		t.Fatalf("register: got %q, %v", challenge, err)
	}
	if challenge, err := auth.VerifyDeviceProof(key, ada.Refresh("second")); err != nil || challenge != "second" {
		t.Errorf("a good proof: got %q, %v", challenge, err)
	}
	// A key included in a later proof is ignored.
	for name, token := range map[string]string{
		"another key": eve.Refresh("second"), "which it brings": eve.Register("second"),
	} {
		if _, err := auth.VerifyDeviceProof(key, token); err == nil {
			t.Errorf("%s: no error", name)
		}
	}
}

func TestDeviceProof_RejectsWeakProofs(t *testing.T) {
	t.Parallel()
	curve := func(c elliptic.Curve) *ecdsa.PrivateKey {
		key, err := ecdsa.GenerateKey(c, rand.Reader)
		if err != nil {
			t.Fatal(err)
		}
		return key
	}
	strong, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	const kind = "dbsc+jwt"
	claims := map[string]string{"jti": "x"}
	if _, _, err := auth.VerifyDeviceRegistration(proofWith(t, jose.RS256, strong, kind, claims)); err != nil {
		t.Errorf("RS256: %v", err)
	}
	p256 := curve(elliptic.P256())
	if _, _, err := auth.VerifyDeviceRegistration(proofWithHeaderValues(t, p256, 10)); err != nil {
		t.Errorf("an unknown header parameter: %v", err)
	}
	good := proofWith(t, jose.ES256, p256, kind, claims)
	header, rest, _ := strings.Cut(good, ".")
	for name, token := range map[string]string{
		"nothing":           "",
		"another algorithm": proofWith(t, jose.ES384, curve(elliptic.P384()), kind, claims),
		"another RSA":       proofWith(t, jose.PS256, strong, kind, claims),
		"another type":      proofWith(t, jose.ES256, p256, "jwt", claims),
		"no challenge":      proofWith(t, jose.ES256, p256, kind, map[string]string{}),
		"a number for it":   proofWith(t, jose.ES256, p256, kind, map[string]int{"jti": 1}),
		"too long": proofWith(
			t, jose.ES256, p256, kind, map[string]string{"jti": strings.Repeat("x", contract.MaxDeviceProofBytes)},
		),
		"no signature":     good[:strings.LastIndexByte(good, '.')+1],
		"another payload":  header + ".eyJqdGkiOiJ5In0" + rest[strings.IndexByte(rest, '.'):],
		"no key":           testutil.NewDevice().Refresh("x"),
		"a large header":   proofWithHeaderValues(t, p256, 100),
		"a large exponent": proofWith(t, jose.RS256, withLargerExponent(strong), kind, claims),
	} {
		if _, _, err := auth.VerifyDeviceRegistration(token); err == nil {
			t.Errorf("%s: no error", name)
		}
	}
}
