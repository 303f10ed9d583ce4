package sealing

import (
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/internal/auth"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// sealValue seals a value with the key that all nodes have.
func (kr *Keyring) sealValue(owner []byte, name string, value []byte) ([]byte, error) {
	key, err := kr.ActiveKey()
	if err != nil {
		return nil, contract.ErrNoMD5Login()
	}
	return key.sealValue(owner, name, value)
}

func (k Key) sealValue(owner []byte, name string, value []byte) ([]byte, error) {
	sealed, err := k.key.Seal(fsm.SealedValueHeader(k.ID), k.keyring.config.Random, owner, name, value)
	if err != nil {
		return nil, contract.ErrInternal("seal "+name, err)
	}
	return sealed, nil
}

// openValue is the inverse of sealValue.
func (kr *Keyring) openValue(owner []byte, name string, value []byte) ([]byte, error) {
	key, sealed, _ := fsm.SplitSealedValue(value)
	k := kr.key(key)
	if k == nil {
		return nil, &session.Error{
			Code:       session.CodeUnavailable,
			Message:    "encryption key unavailable on this node; retry on another node",
			RetryAfter: contract.ElectionRetryAfter,
		}
	}
	opened, err := k.Open(sealed, owner, name)
	if err != nil {
		return nil, contract.ErrInternal("open "+name, err)
	}
	return opened, nil
}

// SealChallengeSecret seals the secret that signs an hour's challenges.
func (kr *Keyring) SealChallengeSecret(hour time.Time, secret []byte) ([]byte, error) {
	return kr.sealValue(auth.ChallengeSecretAssociatedData(hour), auth.SealedSecret, secret)
}

// OpenChallengeSecret is the inverse of SealChallengeSecret. CodeUnavailable: this node lacks the key.
func (kr *Keyring) OpenChallengeSecret(hour time.Time, sealed []byte) ([]byte, error) {
	return kr.openValue(auth.ChallengeSecretAssociatedData(hour), auth.SealedSecret, sealed)
}

// SealPasswordMD5 seals the MD5 of a password, for MD5 logins.
func (kr *Keyring) SealPasswordMD5(user, password string) ([]byte, error) {
	return kr.sealValue(auth.PasswordMD5AssociatedData(user), auth.SealedMD5, auth.PasswordMD5(password))
}

// OpenPasswordMD5 returns the MD5 that SealPasswordMD5 sealed. CodeUnavailable: this node lacks the key.
func (kr *Keyring) OpenPasswordMD5(user string, sealed []byte) ([]byte, error) {
	return kr.openValue(auth.PasswordMD5AssociatedData(user), auth.SealedMD5, sealed)
}

// ResealPasswordMD5ForRename re-encrypts a user's stored password MD5 when the user is renamed, because the ciphertext
// is bound to the user name.
func (kr *Keyring) ResealPasswordMD5ForRename(oldUser, newUser string, sealed []byte) ([]byte, error) {
	value, err := kr.OpenPasswordMD5(oldUser, sealed)
	if err != nil {
		return nil, err
	}
	return kr.sealValue(auth.PasswordMD5AssociatedData(newUser), auth.SealedMD5, value)
}

// ResealPasswordMD5 re-encrypts a user's stored password MD5 (the verifier) with k. It returns nil if there is none or
// it is already encrypted with k.
func (k Key) ResealPasswordMD5(user string, sealedMD5 []byte) ([]byte, error) {
	if with, _, isSealed := fsm.SplitSealedValue(sealedMD5); !isSealed || with == k.ID {
		return nil, nil
	}
	value, err := k.keyring.OpenPasswordMD5(user, sealedMD5)
	if err != nil {
		return nil, err
	}
	return k.sealValue(auth.PasswordMD5AssociatedData(user), auth.SealedMD5, value)
}

// ResealAttribute re-encrypts a session's attribute with k. It returns nil if the attribute is not sealed or already
// sealed with k.
func (k Key) ResealAttribute(id session.ID, a fsm.Attribute) ([]byte, error) {
	with, _, isSealed := fsm.SplitSealedValue(a.Value)
	if !isSealed || with == k.ID {
		return nil, nil
	}
	value, err := k.keyring.openAttribute(with, id, a)
	if err != nil {
		return nil, err
	}
	return k.sealAttribute(id, a.Name, value)
}
