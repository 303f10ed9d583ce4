// Package secondfactor verifies TOTP codes, recovery codes and passkeys against a user's stored second factors. It has
// no state: a successful verification updates the given record, and the caller must commit that to prevent a replay
// (docs/adr/0111).
package secondfactor

import (
	"bytes"
	"encoding/base32"
	"fmt"
	"image/png"
	"strings"
	"time"

	"github.com/pquerna/otp"
	"github.com/pquerna/otp/hotp"
	"github.com/pquerna/otp/totp"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
)

const (
	// TOTPSecretBytes is the length that RFC 4226, section 4, recommends.
	TOTPSecretBytes = 20

	// The defaults of RFC 6238, which are the only parameters that all authenticator apps support.
	totpPeriod = 30 * time.Second
	totpDigits = otp.DigitsSix

	qrCodePixels = 400
)

// normalizeCode removes the separators with which codes are displayed, and ignores case.
func normalizeCode(code string) string {
	return strings.ToUpper(strings.Join(strings.Fields(strings.ReplaceAll(code, "-", " ")), ""))
}

// IsTOTPCode reports whether code has the length of a TOTP code, as opposed to a recovery code.
func IsTOTPCode(code string) bool { return len(normalizeCode(code)) == totpDigits.Length() }

// UseTOTPCode reports whether code is that of the current or the previous time step (RFC 6238, section 5.2), and later
// than the last accepted one. If so, it records the step in f.
func UseTOTPCode(f *fsmpb.SecondFactors, secret []byte, code string, now time.Time) bool {
	current := now.Unix() / int64(totpPeriod/time.Second)
	options := hotp.ValidateOpts{Digits: totpDigits, Algorithm: otp.AlgorithmSHA1}
	for step := current; step >= current-1 && step > f.TotpStep; step-- {
		ok, err := hotp.ValidateCustom(normalizeCode(code), uint64(step), base32.StdEncoding.EncodeToString(secret), options)
		if ok && err == nil {
			f.TotpStep = step
			return true
		}
	}
	return false
}

// DescribeTOTPSecret returns a secret in the two forms that authenticator apps read: base32 text, and a QR code as a
// PNG image without margin. The app lists the entry under host and user.
func DescribeTOTPSecret(host, user string, secret []byte) (text string, image []byte, err error) {
	key, err := totp.Generate(totp.GenerateOpts{Issuer: host, AccountName: user, Secret: secret})
	if err != nil {
		return "", nil, fmt.Errorf("describe TOTP secret: %w", err)
	}
	var encoded bytes.Buffer
	code, err := key.Image(qrCodePixels, qrCodePixels)
	if err == nil {
		err = png.Encode(&encoded, code)
	}
	if err != nil {
		return "", nil, fmt.Errorf("draw QR code: %w", err)
	}
	return key.Secret(), encoded.Bytes(), nil
}
