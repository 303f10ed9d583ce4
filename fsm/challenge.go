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
	// MaxChallengeSecretBytes bounds the sealed secret of an hour.
	MaxChallengeSecretBytes = 128

	challengeHourMS = int64(time.Hour / time.Millisecond)
	challengeLifeMS = int64(session.ChallengeLifetime / time.Millisecond)
)

// challengeSecret signs the challenges of an hour.
type challengeSecret struct {
	hourMS int64
	sealed []byte
}

// endMS is when none of the hour's challenges can be valid any more.
func (c challengeSecret) endMS() int64 { return c.hourMS + challengeHourMS + challengeLifeMS }

func (s *state) parseChallengeSecret(c *fsmpb.PutChallengeSecret) (challengeSecret, *session.Error) {
	secret := challengeSecret{hourMS: c.HourMs, sealed: bytes.Clone(c.Secret)}
	switch {
	case !validHour(c.HourMs) || len(c.Secret) == 0 || len(c.Secret) > MaxChallengeSecretBytes:
		return secret, errMalformed()
	case c.HourMs > s.clock || secret.endMS() <= s.clock:
		return secret, errChanged("hour")
	}
	return secret, nil
}

func (s *state) putChallengeSecret(c *fsmpb.PutChallengeSecret, r *fsmpb.Result) *session.Error {
	secret, err := s.parseChallengeSecret(c)
	if err != nil {
		return err
	}
	if before, known := s.challengeSecret(c.HourMs); known && !underAnotherKey(before, secret.sealed) {
		setCount(r, 0)
		return nil
	}
	s.addChallengeSecret(secret)
	setCount(r, 1)
	return nil
}

// underAnotherKey tells whether two sealed secrets have different seal keys. A node draws another secret only when it
// has not the key of the first: after the safe password was changed nobody may have it any more, and there would be no
// challenges for the rest of the hour.
func underAnotherKey(before, after []byte) bool {
	was, _, sealed := CutSealed(before)
	is, _, sealedAnew := CutSealed(after)
	return sealed && sealedAnew && was != is
}

// addChallengeSecret puts a secret in its hour's place, in the order of hours. Those of the past have been forgotten:
// there are at most two.
func (s *state) addChallengeSecret(secret challengeSecret) {
	others := slices.DeleteFunc(s.challengeSecrets, func(c challengeSecret) bool { return c.hourMS == secret.hourMS })
	s.challengeSecrets = append(others, secret)
	slices.SortFunc(s.challengeSecrets, func(a, b challengeSecret) int { return cmp.Compare(a.hourMS, b.hourMS) })
}

func validHour(ms int64) bool { return validTime(ms) && ms%challengeHourMS == 0 }

func (s *state) challengeSecret(hourMS int64) ([]byte, bool) {
	for _, c := range s.challengeSecrets {
		if c.hourMS == hourMS {
			return c.sealed, true
		}
	}
	return nil, false
}

func (s *state) useChallenge(c *fsmpb.UseChallenge) *session.Error {
	if len(c.Hash) != 16 || !validHour(c.HourMs) || c.ExpiryMs <= c.HourMs ||
		c.ExpiryMs > c.HourMs+challengeHourMS+challengeLifeMS {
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
		return errLimit("challenges")
	default:
		s.usedChallenges.Put(ttlmap.Entry[struct{}]{Key: key, ExpiryMS: c.ExpiryMs}, session.MaxUsedChallenges)
	}
	return nil
}

// ChallengeSecret returns the sealed secret of the hour that begins at hourMS. It must not be changed.
func (m *Machine) ChallengeSecret(hourMS int64) ([]byte, bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.state.challengeSecret(hourMS)
}

// A verifier is the MD5 of a user's password, sealed like an attribute. Nodes that have the seal key can check by it
// who knows the MD5 and does not send the password.

// MaxVerifierBytes is the length of a sealed verifier: an MD5 and what sealing adds.
const MaxVerifierBytes = 16 + session.SealOverheadBytes

// verifierField is the field of refusals that are about a verifier.
const verifierField = "md5_login"

// possibleVerifier judges the form of a verifier; none is possible.
func possibleVerifier(sealed []byte) bool {
	_, _, ok := CutSealed(sealed)
	return len(sealed) == 0 || ok && len(sealed) == MaxVerifierBytes
}

// validVerifier tells whether a verifier may be kept: its key is known.
func (s *state) validVerifier(sealed []byte) bool {
	return possibleVerifier(sealed) && s.mayStore(sealed)
}

// mayKeepVerifier tells whether the verifier that a change brings, if it will be kept at all, is one that may be.
func (s *state) mayKeepVerifier(slot uint32, c *userChange) bool {
	on := slot != 0 && s.users.recs.At(slot).md5()
	if c.md5 != nil {
		on = *c.md5
	}
	return !on || s.validVerifier(c.verifier)
}

// changeMD5 brings log-ins by MD5 to what a change says. The verifier of a password that the change has ended is gone
// already.
func (s *state) changeMD5(u *userRec, c userChange) {
	if c.md5 != nil {
		u.flags &^= userMD5
		if *c.md5 {
			u.flags |= userMD5
		}
	}
	switch {
	case !u.md5():
		s.setVerifier(u, nil)
	case len(c.verifier) > 0:
		s.setVerifier(u, c.verifier)
	}
}

// setVerifier puts a verifier in the place of the user's; nil removes it.
func (s *state) setVerifier(u *userRec, sealed []byte) {
	if u.verifier == 0 && len(sealed) == 0 {
		return
	}
	s.countSealedValue(s.arena.Get(u.verifier), -1)
	s.arena.Drop(u.verifier, s.shared)
	u.verifier = s.arena.Put(sealed)
	s.countSealedValue(sealed, 1)
}

// replaceVerifier puts a newly sealed verifier in the place of the one that still stands.
func (s *state) replaceVerifier(c *fsmpb.ReplaceSealed, r *fsmpb.Result) *session.Error {
	if !validUserName(c.User) || len(c.Id) != 0 || len(c.Changes) != 1 || c.Changes[0].Name != "" ||
		len(c.Changes[0].New) == 0 ||
		!s.validVerifier(c.Changes[0].New) {
		return errMalformed()
	}
	slot := s.findUser(c.User)
	if slot == 0 || !s.users.recs.At(slot).stored() {
		return session.ErrNoSuchUser()
	}
	old := s.arena.Get(s.users.recs.At(slot).verifier)
	if len(old) == 0 || !bytes.Equal(old, c.Changes[0].Old) {
		setCount(r, 0)
		return nil
	}
	s.setVerifier(s.mutUser(slot), c.Changes[0].New)
	setCount(r, 1)
	return nil
}
