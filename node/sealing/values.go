package sealing

import (
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/internal/auth"
	"github.com/hydrastore/hydrastore/session"
)

// sealValue seals a value with the key that all nodes have.
func (s *Keyring) sealValue(owner []byte, name string, value []byte) ([]byte, error) {
	key, err := s.ActiveKey()
	if err != nil {
		return nil, session.ErrNoMD5Login()
	}
	return key.sealValue(owner, name, value)
}

func (k Key) sealValue(owner []byte, name string, value []byte) ([]byte, error) {
	sealed, err := k.key.Seal(fsm.SealHeader(k.ID), k.ring.config.Random, owner, name, value)
	if err != nil {
		return nil, session.ErrInternal("seal "+name, err)
	}
	return sealed, nil
}

// openValue is the inverse of sealValue.
func (s *Keyring) openValue(owner []byte, name string, value []byte) ([]byte, error) {
	key, sealed, _ := fsm.CutSealed(value)
	k := s.key(key)
	if k == nil {
		return nil, &session.Error{
			Code:       session.CodeUnavailable,
			Message:    "encryption key unavailable on this node; retry on another node",
			RetryAfter: session.ElectionRetryAfter,
		}
	}
	opened, err := k.Open(sealed, owner, name)
	if err != nil {
		return nil, session.ErrInternal("open "+name, err)
	}
	return opened, nil
}

// SealChallengeSecret seals the secret that signs an hour's challenges.
func (s *Keyring) SealChallengeSecret(hour time.Time, secret []byte) ([]byte, error) {
	return s.sealValue(auth.ChallengeSealOwner(hour), auth.SealedSecret, secret)
}

// OpenChallengeSecret is the inverse of SealChallengeSecret. CodeUnavailable: this node lacks the key.
func (s *Keyring) OpenChallengeSecret(hour time.Time, sealed []byte) ([]byte, error) {
	return s.openValue(auth.ChallengeSealOwner(hour), auth.SealedSecret, sealed)
}

// SealMD5Verifier seals the MD5 of a password, for MD5 logins.
func (s *Keyring) SealMD5Verifier(user, password string) ([]byte, error) {
	return s.sealValue(auth.VerifierSealOwner(user), auth.SealedMD5, auth.PasswordMD5(password))
}

// OpenMD5Verifier returns the MD5 that SealMD5Verifier sealed. CodeUnavailable: this node lacks the key.
func (s *Keyring) OpenMD5Verifier(user string, sealed []byte) ([]byte, error) {
	return s.openValue(auth.VerifierSealOwner(user), auth.SealedMD5, sealed)
}

// ResealRenamedVerifier reseals a verifier for a user's new name.
func (s *Keyring) ResealRenamedVerifier(from, to string, sealed []byte) ([]byte, error) {
	value, err := s.OpenMD5Verifier(from, sealed)
	if err != nil {
		return nil, err
	}
	return s.sealValue(auth.VerifierSealOwner(to), auth.SealedMD5, value)
}

// ResealVerifier re-encrypts a verifier with k. It returns nil if there is none or it is already sealed with k.
func (k Key) ResealVerifier(user string, verifier []byte) ([]byte, error) {
	if with, _, isSealed := fsm.CutSealed(verifier); !isSealed || with == k.ID {
		return nil, nil
	}
	value, err := k.ring.OpenMD5Verifier(user, verifier)
	if err != nil {
		return nil, err
	}
	return k.sealValue(auth.VerifierSealOwner(user), auth.SealedMD5, value)
}

// ResealAttribute re-encrypts a session's attribute with k. It returns nil if the attribute is not sealed or already
// sealed with k.
func (k Key) ResealAttribute(id session.ID, a fsm.Attribute) ([]byte, error) {
	with, _, isSealed := fsm.CutSealed(a.Value)
	if !isSealed || with == k.ID {
		return nil, nil
	}
	value, err := k.ring.openAttribute(with, id, a)
	if err != nil {
		return nil, err
	}
	return k.sealAttribute(id, a.Name, value)
}
