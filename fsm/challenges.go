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
