package fsm

import (
	"bytes"
	"cmp"
	"slices"
	"time"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/ttlmap"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

const (
	// MaxChallengeSecretBytes limits the size of the encrypted hourly secret behind login challenges.
	MaxChallengeSecretBytes = 128

	challengeHourMS     = int64(time.Hour / time.Millisecond)
	challengeLifetimeMS = int64(contract.ChallengeLifetime / time.Millisecond)
)

// challengeSigningSecret signs the challenges of an hour.
type challengeSigningSecret struct {
	hourMS int64
	sealed []byte
}

// expiryMS returns the time after which all challenges issued during the secret's hour have expired.
func (c challengeSigningSecret) expiryMS() int64 {
	return c.hourMS + challengeHourMS + challengeLifetimeMS
}

func (s *state) parseChallengeSecret(c *fsmpb.PutChallengeSecret) (challengeSigningSecret, *session.Error) {
	secret := challengeSigningSecret{hourMS: c.HourMs, sealed: bytes.Clone(c.Secret)}
	switch {
	case !isValidHourStart(c.HourMs) || len(c.Secret) == 0 || len(c.Secret) > MaxChallengeSecretBytes:
		return secret, errMalformedCommand()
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
	if before, known := s.challengeSecretForHour(c.HourMs); known && !sealedWithDifferentKeys(before, secret.sealed) {
		setResultCount(r, 0)
		return nil
	}
	s.addChallengeSecret(secret)
	setResultCount(r, 1)
	return nil
}

// sealedWithDifferentKeys reports whether two challenge secrets are encrypted with different keys. A node proposes a
// second secret for the same hour only if it cannot decrypt the first. After a passphrase change that may be true of
// all nodes, and without a replacement no challenges could be issued for the rest of the hour.
func sealedWithDifferentKeys(before, after []byte) bool {
	was, _, sealed := SplitSealedValue(before)
	is, _, sealedAfter := SplitSealedValue(after)
	return sealed && sealedAfter && was != is
}

// addChallengeSecret inserts or replaces the secret of an hour. Expired secrets are pruned, so there are at most two.
func (s *state) addChallengeSecret(secret challengeSigningSecret) {
	sameHour := func(c challengeSigningSecret) bool { return c.hourMS == secret.hourMS }
	s.challengeSecrets = append(slices.DeleteFunc(s.challengeSecrets, sameHour), secret)
	slices.SortFunc(s.challengeSecrets, func(a, b challengeSigningSecret) int { return cmp.Compare(a.hourMS, b.hourMS) })
}

func isValidHourStart(ms int64) bool { return validTime(ms) && ms%challengeHourMS == 0 }

func (s *state) challengeSecretForHour(hourMS int64) ([]byte, bool) {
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
		return errMalformedCommand()
	}
	key := padHashToTTLMapKey([16]byte(c.Hash))
	_, known := s.challengeSecretForHour(c.HourMs)
	switch {
	case s.clock >= c.ExpiryMs:
		return contract.ErrChallengeExpired()
	case !known || s.usedChallenges.Has(key):
		return contract.ErrWrongCredentials()
	case s.usedChallenges.Len() >= contract.MaxUsedChallenges:
		return errClusterLimit("challenges")
	default:
		s.usedChallenges.Put(ttlmap.Entry[struct{}]{Key: key, ExpiryMS: c.ExpiryMs}, contract.MaxUsedChallenges)
	}
	return nil
}

// ChallengeSecret returns the sealed secret of the hour that begins at hourMS. The caller must not modify it.
func (m *Machine) ChallengeSecret(hourMS int64) ([]byte, bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.state.challengeSecretForHour(hourMS)
}

// A verifier is the MD5 of a user's password, sealed like an attribute. Nodes with the seal key use it to authenticate
// clients that send an MD5 digest instead of the password.

// MaxVerifierBytes is the length of an MD5 verifier, a password's encrypted MD5 hash: the hash plus the encryption
// overhead.
const MaxVerifierBytes = 16 + contract.SealOverheadBytes

// verifierField is the Error.Field of errors about a user's encrypted MD5 password hash.
const verifierField = "md5_login"

// isWellFormedSealedMD5Hash reports whether sealed is empty or has the form of an encrypted MD5 password hash.
func isWellFormedSealedMD5Hash(sealed []byte) bool {
	_, _, ok := SplitSealedValue(sealed)
	return len(sealed) == 0 || ok && len(sealed) == MaxVerifierBytes
}

// isValidSealedMD5Hash reports whether an encrypted MD5 password hash is well formed and its encryption key is known.
func (s *state) isValidSealedMD5Hash(sealed []byte) bool {
	return isWellFormedSealedMD5Hash(sealed) && s.isUnsealedOrHasKnownKey(sealed)
}

// isMD5HashValidOrUnused reports whether the encrypted MD5 password hash in a user change is acceptable: either it is
// valid, or MD5 login is off and it will not be stored.
func (s *state) isMD5HashValidOrUnused(slot uint32, c *userChange) bool {
	on := slot != 0 && s.users.recs.At(slot).allowsMD5Login()
	if c.md5 != nil {
		on = *c.md5
	}
	return !on || s.isValidSealedMD5Hash(c.verifier)
}

// applyMD5LoginChange updates a user's MD5 login setting and encrypted MD5 password hash. If the password changed, the
// caller has already removed the old hash.
func (s *state) applyMD5LoginChange(u *userRec, c userChange) {
	if c.md5 != nil {
		u.flags &^= userMD5
		if *c.md5 {
			u.flags |= userMD5
		}
	}
	switch {
	case !u.allowsMD5Login():
		s.setMD5PasswordHash(u, nil)
	case len(c.verifier) > 0:
		s.setMD5PasswordHash(u, c.verifier)
	}
}

// setMD5PasswordHash replaces the user's encrypted MD5 password hash; nil removes it.
func (s *state) setMD5PasswordHash(u *userRec, sealed []byte) {
	if u.verifier == 0 && len(sealed) == 0 {
		return
	}
	s.adjustSealKeyUseCount(s.arena.Get(u.verifier), -1)
	s.arena.Free(u.verifier, s.shared)
	u.verifier = s.arena.Put(sealed)
	s.adjustSealKeyUseCount(sealed, 1)
}

// resealMD5PasswordHash stores a user's re-encrypted MD5 password hash, unless the stored hash has changed since the
// node read it.
func (s *state) resealMD5PasswordHash(c *fsmpb.ReplaceSealed, r *fsmpb.Result) *session.Error {
	if !validUserName(c.User) || len(c.Id) != 0 || len(c.Changes) != 1 || c.Changes[0].Name != "" ||
		len(c.Changes[0].New) == 0 ||
		!s.isValidSealedMD5Hash(c.Changes[0].New) {
		return errMalformedCommand()
	}
	slot := s.findUser(c.User)
	if slot == 0 || !s.users.recs.At(slot).hasAccount() {
		return contract.ErrNoSuchUser()
	}
	old := s.arena.Get(s.users.recs.At(slot).verifier)
	if len(old) == 0 || !bytes.Equal(old, c.Changes[0].Old) {
		setResultCount(r, 0)
		return nil
	}
	s.setMD5PasswordHash(s.mutableUser(slot), c.Changes[0].New)
	setResultCount(r, 1)
	return nil
}
