package sealing

import (
	"encoding/base64"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/internal/contract"
)

// totpSecretName and the owners below keep these values apart from all others that a seal key encrypts.
const totpSecretName = "TOTP secret"

func totpSecretOwner(handle []byte) []byte { return append([]byte("second factors of "), handle...) }
func tokenOwner() []byte                   { return []byte("second factor prompt") }

func (kr *Keyring) sealForSecondFactor(owner []byte, name string, value []byte) ([]byte, error) {
	key, err := kr.ActiveKey()
	if err != nil {
		return nil, errNoSecondFactorKey()
	}
	return key.sealValue(owner, name, value)
}

// CheckSecondFactorKey returns CodeForbidden if this node has no key for second factors.
func (kr *Keyring) CheckSecondFactorKey() error {
	if _, err := kr.ActiveKey(); err != nil {
		return errNoSecondFactorKey()
	}
	return nil
}

func errNoSecondFactorKey() error {
	return contract.ErrSecondFactorForbidden("second factors need the same encryption.passphrase on all nodes")
}

// SealTOTPSecret seals the TOTP secret of the second factors with the given handle. CodeForbidden: there is no key.
func (kr *Keyring) SealTOTPSecret(handle, secret []byte) ([]byte, error) {
	return kr.sealForSecondFactor(totpSecretOwner(handle), totpSecretName, secret)
}

// OpenTOTPSecret is the inverse of SealTOTPSecret. CodeUnavailable: this node lacks the key.
func (kr *Keyring) OpenTOTPSecret(handle, sealed []byte) ([]byte, error) {
	return kr.openValue(totpSecretOwner(handle), totpSecretName, sealed)
}

// ResealTOTPSecret re-encrypts a TOTP secret with k. It returns nil if there is none or k has sealed it.
func (k Key) ResealTOTPSecret(handle, sealed []byte) ([]byte, error) {
	if with, _, isSealed := fsm.SplitSealedValue(sealed); !isSealed || with == k.ID {
		return nil, nil
	}
	secret, err := k.keyring.OpenTOTPSecret(handle, sealed)
	if err != nil {
		return nil, err
	}
	return k.sealValue(totpSecretOwner(handle), totpSecretName, secret)
}

// SealToken returns content as a base64url token that any node can open for the same purpose. CodeForbidden: there is
// no key.
func (kr *Keyring) SealToken(purpose string, content []byte) (string, error) {
	sealed, err := kr.sealForSecondFactor(tokenOwner(), purpose, content)
	return base64.RawURLEncoding.EncodeToString(sealed), err
}

// OpenToken is the inverse of SealToken. It returns false for any token that this node cannot open.
func (kr *Keyring) OpenToken(purpose, token string) (content []byte, ok bool) {
	sealed, err := base64.RawURLEncoding.DecodeString(token)
	if err == nil {
		content, err = kr.openValue(tokenOwner(), purpose, sealed)
	}
	return content, err == nil
}
