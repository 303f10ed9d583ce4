package sealing

import (
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/internal/auth"
	"github.com/hydrastore/hydrastore/session"
)

// sealFor seals a value with the key that all nodes have.
func (s *Ring) sealFor(owner []byte, name string, value []byte) ([]byte, error) {
	key, err := s.Active()
	if err != nil {
		return nil, session.ErrNoMD5Login()
	}
	return key.sealFor(owner, name, value)
}

func (k Key) sealFor(owner []byte, name string, value []byte) ([]byte, error) {
	sealed, err := k.key.Seal(fsm.SealHeader(k.ID), k.ring.config.Random, owner, name, value)
	if err != nil {
		return nil, session.ErrInternal("seal "+name, err)
	}
	return sealed, nil
}

// openFor is the inverse of sealFor.
func (s *Ring) openFor(owner []byte, name string, value []byte) ([]byte, error) {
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

// SealSecret seals the secret that signs an hour's challenges.
func (s *Ring) SealSecret(hour time.Time, secret []byte) ([]byte, error) {
	return s.sealFor(auth.SecretOwner(hour), auth.SealedSecret, secret)
}

// OpenSecret is the inverse of SealSecret. CodeUnavailable: this node lacks the key.
func (s *Ring) OpenSecret(hour time.Time, sealed []byte) ([]byte, error) {
	return s.openFor(auth.SecretOwner(hour), auth.SealedSecret, sealed)
}

// SealVerifier seals the MD5 of a password, for MD5 logins.
func (s *Ring) SealVerifier(user, password string) ([]byte, error) {
	return s.sealFor(auth.VerifierOwner(user), auth.SealedMD5, auth.PasswordMD5(password))
}

// OpenVerifier returns the MD5 that SealVerifier sealed. CodeUnavailable: this node lacks the key.
func (s *Ring) OpenVerifier(user string, sealed []byte) ([]byte, error) {
	return s.openFor(auth.VerifierOwner(user), auth.SealedMD5, sealed)
}

// RenameVerifier reseals a verifier for a user's new name.
func (s *Ring) RenameVerifier(from, to string, sealed []byte) ([]byte, error) {
	value, err := s.OpenVerifier(from, sealed)
	if err != nil {
		return nil, err
	}
	return s.sealFor(auth.VerifierOwner(to), auth.SealedMD5, value)
}

// ResealVerifier re-encrypts a verifier with k. It returns nil if there is none or it is already sealed with k.
func (k Key) ResealVerifier(user string, verifier []byte) ([]byte, error) {
	if with, _, isSealed := fsm.CutSealed(verifier); !isSealed || with == k.ID {
		return nil, nil
	}
	value, err := k.ring.OpenVerifier(user, verifier)
	if err != nil {
		return nil, err
	}
	return k.sealFor(auth.VerifierOwner(user), auth.SealedMD5, value)
}

// Reseal re-encrypts a session's attribute with k. It returns nil if the attribute is not sealed or already sealed with
// k.
func (k Key) Reseal(id session.ID, a fsm.Attribute) ([]byte, error) {
	with, _, isSealed := fsm.CutSealed(a.Value)
	if !isSealed || with == k.ID {
		return nil, nil
	}
	value, err := k.ring.openOne(with, id, a)
	if err != nil {
		return nil, err
	}
	return k.sealOne(id, a.Name, value)
}
