package fsm

import (
	"bytes"
	"cmp"
	"slices"
	"time"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/ttlmap"
	"github.com/hydrastore/hydrastore/session"
)

const (
	// MaxChallengeSecretBytes bounds the sealed challenge secret of one hour.
	MaxChallengeSecretBytes = 128

	challengeHourMS     = int64(time.Hour / time.Millisecond)
	challengeLifetimeMS = int64(session.ChallengeLifetime / time.Millisecond)
)

// challengeSecret signs the challenges of an hour.
type challengeSecret struct {
	hourMS int64
	sealed []byte
}

// expiryMS returns the time after which no challenge of the hour can be valid.
func (c challengeSecret) expiryMS() int64 { return c.hourMS + challengeHourMS + challengeLifetimeMS }

func (s *state) parseChallengeSecret(c *fsmpb.PutChallengeSecret) (challengeSecret, *session.Error) {
	secret := challengeSecret{hourMS: c.HourMs, sealed: bytes.Clone(c.Secret)}
	switch {
	case !isValidHourStart(c.HourMs) || len(c.Secret) == 0 || len(c.Secret) > MaxChallengeSecretBytes:
		return secret, errMalformed()
	case c.HourMs > s.clock || secret.expiryMS() <= s.clock:
		return secret, errConcurrentChange("hour")
	}
	return secret, nil
}

func (s *state) putChallengeSecret(c *fsmpb.PutChallengeSecret, r *fsmpb.Result) *session.Error {
	secret, err := s.parseChallengeSecret(c)
	if err != nil {
		return err
	}
	if before, known := s.challengeSecret(c.HourMs); known && !sealKeysDiffer(before, secret.sealed) {
		setResultCount(r, 0)
		return nil
	}
	s.addChallengeSecret(secret)
	setResultCount(r, 1)
	return nil
}

// sealKeysDiffer reports whether two secrets are sealed under different keys. A node generates a second secret only if
// it lacks the first one's key. After a passphrase change no node may have that key, and without a replacement there
// would be no challenges for the rest of the hour.
func sealKeysDiffer(before, after []byte) bool {
	was, _, sealed := CutSealed(before)
	is, _, sealedAfter := CutSealed(after)
	return sealed && sealedAfter && was != is
}

// addChallengeSecret inserts or replaces the secret of an hour. Expired secrets are pruned, so there are at most two.
func (s *state) addChallengeSecret(secret challengeSecret) {
	sameHour := func(c challengeSecret) bool { return c.hourMS == secret.hourMS }
	s.challengeSecrets = append(slices.DeleteFunc(s.challengeSecrets, sameHour), secret)
	slices.SortFunc(s.challengeSecrets, func(a, b challengeSecret) int { return cmp.Compare(a.hourMS, b.hourMS) })
}

func isValidHourStart(ms int64) bool { return validTime(ms) && ms%challengeHourMS == 0 }

func (s *state) challengeSecret(hourMS int64) ([]byte, bool) {
	for _, c := range s.challengeSecrets {
		if c.hourMS == hourMS {
			return c.sealed, true
		}
	}
	return nil, false
}

func (s *state) consumeChallenge(c *fsmpb.UseChallenge) *session.Error {
	if len(c.Hash) != 16 || !isValidHourStart(c.HourMs) || c.ExpiryMs <= c.HourMs ||
		c.ExpiryMs > c.HourMs+challengeHourMS+challengeLifetimeMS {
		return errMalformed()
	}
	key := paddedKey([16]byte(c.Hash))
	_, known := s.challengeSecret(c.HourMs)
	switch {
	case s.clock >= c.ExpiryMs:
		return session.ErrChallengeExpired()
	case !known || s.usedChallenges.Has(key):
		return session.ErrWrongCredentials()
	case s.usedChallenges.Len() >= session.MaxUsedChallenges:
		return errClusterLimit("challenges")
	default:
		s.usedChallenges.Put(ttlmap.Entry[struct{}]{Key: key, ExpiryMS: c.ExpiryMs}, session.MaxUsedChallenges)
	}
	return nil
}

// ChallengeSecret returns the sealed secret of the hour that begins at hourMS. The caller must not modify it.
func (m *Machine) ChallengeSecret(hourMS int64) ([]byte, bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.state.challengeSecret(hourMS)
}

// A verifier is the MD5 of a user's password, sealed like an attribute. Nodes with the seal key use it to authenticate
// clients that send an MD5 digest instead of the password.

// MaxVerifierBytes is the length of a sealed verifier: an MD5 plus the sealing overhead.
const MaxVerifierBytes = 16 + session.SealOverheadBytes

// verifierField is the Error.Field of rejections that concern a verifier.
const verifierField = "md5_login"

// isWellFormedVerifier reports whether sealed is empty or has the form of a verifier.
func isWellFormedVerifier(sealed []byte) bool {
	_, _, ok := CutSealed(sealed)
	return len(sealed) == 0 || ok && len(sealed) == MaxVerifierBytes
}

// isValidMD5Verifier reports whether a verifier is well formed and its seal key is known.
func (s *state) isValidMD5Verifier(sealed []byte) bool {
	return isWellFormedVerifier(sealed) && s.isStorableValue(sealed)
}

// mayKeepVerifier reports whether a change's verifier is valid, or will not be stored anyway.
func (s *state) mayKeepVerifier(slot uint32, c *userChange) bool {
	on := slot != 0 && s.users.recs.At(slot).allowsMD5Login()
	if c.md5 != nil {
		on = *c.md5
	}
	return !on || s.isValidMD5Verifier(c.verifier)
}

// applyMD5LoginChange applies a change's MD5 login setting and verifier. The caller has already removed the verifier of
// a replaced password.
func (s *state) applyMD5LoginChange(u *userRec, c userChange) {
	if c.md5 != nil {
		u.flags &^= userMD5
		if *c.md5 {
			u.flags |= userMD5
		}
	}
	switch {
	case !u.allowsMD5Login():
		s.setMD5Verifier(u, nil)
	case len(c.verifier) > 0:
		s.setMD5Verifier(u, c.verifier)
	}
}

// setMD5Verifier replaces the user's verifier; nil removes it.
func (s *state) setMD5Verifier(u *userRec, sealed []byte) {
	if u.verifier == 0 && len(sealed) == 0 {
		return
	}
	s.countSealedValue(s.arena.Get(u.verifier), -1)
	s.arena.Free(u.verifier, s.shared)
	u.verifier = s.arena.Put(sealed)
	s.countSealedValue(sealed, 1)
}

// replaceMD5Verifier stores a resealed verifier if the old one is unchanged.
func (s *state) replaceMD5Verifier(c *fsmpb.ReplaceSealed, r *fsmpb.Result) *session.Error {
	if !validUserName(c.User) || len(c.Id) != 0 || len(c.Changes) != 1 || c.Changes[0].Name != "" ||
		len(c.Changes[0].New) == 0 ||
		!s.isValidMD5Verifier(c.Changes[0].New) {
		return errMalformed()
	}
	slot := s.findUser(c.User)
	if slot == 0 || !s.users.recs.At(slot).hasAccount() {
		return session.ErrNoSuchUser()
	}
	old := s.arena.Get(s.users.recs.At(slot).verifier)
	if len(old) == 0 || !bytes.Equal(old, c.Changes[0].Old) {
		setResultCount(r, 0)
		return nil
	}
	s.setMD5Verifier(s.mutableUser(slot), c.Changes[0].New)
	setResultCount(r, 1)
	return nil
}
