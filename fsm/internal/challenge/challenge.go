// Package challenge is the table behind challenge-response logins: the secret that signs each hour's challenges, and
// the challenges that have been used.
package challenge

import (
	"bytes"
	"cmp"
	"slices"
	"time"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/block"
	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/fsm/internal/mem"
	"github.com/hydrastore/hydrastore/fsm/internal/reject"
	"github.com/hydrastore/hydrastore/fsm/internal/seal"
	"github.com/hydrastore/hydrastore/fsm/internal/table"
	"github.com/hydrastore/hydrastore/fsm/internal/ttlmap"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

const (
	// MaxSecretBytes bounds the sealed secret of an hour.
	MaxSecretBytes = 128

	hashBytes = 16
	hourMS    = int64(time.Hour / time.Millisecond)
	// secretLifetime is how long after the start of its hour a secret has signed unexpired challenges or prompts.
	secretLifetime   = time.Hour + max(contract.ChallengeLifetime, contract.PendingLoginLifetime)
	secretLifetimeMS = int64(secretLifetime / time.Millisecond)
)

// Table holds the secrets and the used challenges.
type Table struct {
	env     *table.Env
	secrets []secret // of at most two hours, ascending
	used    *ttlmap.Map[struct{}]
}

type secret struct {
	hourMS int64  // the start of its hour
	sealed []byte // immutable
}

func (s secret) expiryMS() int64 { return s.hourMS + secretLifetimeMS }

// New returns an empty table.
func New(env *table.Env) *Table {
	return &Table{env: env, used: table.NewMap[struct{}](env, ttlmap.ByInsertion)}
}

// Secret returns the sealed secret of the hour that starts at startMS. The caller must not modify it.
func (t *Table) Secret(startMS int64) (sealed []byte, found bool) {
	for _, s := range t.secrets {
		if s.hourMS == startMS {
			return s.sealed, true
		}
	}
	return nil, false
}

// UsedCount returns the number of remembered challenges.
func (t *Table) UsedCount() int { return t.used.Len() }

// NextExpiryMS returns when the oldest secret must be erased, or false if there is none.
func (t *Table) NextExpiryMS() (int64, bool) {
	if len(t.secrets) == 0 {
		return 0, false
	}
	return t.secrets[0].expiryMS(), true
}

// Apply implements table.Applier.
func (t *Table) Apply(c *fsmpb.Command, r *fsmpb.Result) (bool, *session.Error) {
	switch k := c.Kind.(type) {
	case *fsmpb.Command_PutChallengeSecret:
		return true, t.putChallengeSecret(k.PutChallengeSecret, r)
	case *fsmpb.Command_UseChallenge:
		return true, t.useChallenge(k.UseChallenge)
	}
	return false, nil
}

// putChallengeSecret keeps the first secret of an hour, unless the new one is sealed with another key. A node proposes
// a second secret only if it cannot decrypt the first. After a passphrase change that may be true of all nodes, and
// without a replacement no challenges could be issued for the rest of the hour.
func (t *Table) putChallengeSecret(c *fsmpb.PutChallengeSecret, r *fsmpb.Result) *session.Error {
	s, err := t.parseSecret(c)
	if err != nil {
		return err
	}
	if before, found := t.Secret(s.hourMS); found && !sealedWithDifferentKeys(before, s.sealed) {
		table.SetCount(r, 0)
		return nil
	}
	t.putSecret(s)
	table.SetCount(r, 1)
	return nil
}

func (t *Table) parseSecret(c *fsmpb.PutChallengeSecret) (secret, *session.Error) {
	if err := cmp.Or(checkHour(c.HourMs), check.LenRange("secret", c.Secret, 1, MaxSecretBytes)); err != nil {
		return secret{}, err
	}
	s := secret{hourMS: c.HourMs, sealed: bytes.Clone(c.Secret)}
	if s.hourMS > t.env.ClockMS || s.expiryMS() <= t.env.ClockMS {
		return secret{}, reject.ConcurrentChange("hour")
	}
	return s, nil
}

func checkHour(startMS int64) *session.Error {
	return cmp.Or(check.Time("hour_ms", startMS),
		check.That("hour_ms", startMS%hourMS == 0, "is not the start of an hour"))
}

func sealedWithDifferentKeys(a, b []byte) bool {
	keyOfA, _, aIsSealed := seal.Split(a)
	keyOfB, _, bIsSealed := seal.Split(b)
	return aIsSealed && bIsSealed && keyOfA != keyOfB
}

func (t *Table) putSecret(s secret) {
	t.secrets = slices.DeleteFunc(t.secrets, func(other secret) bool { return other.hourMS == s.hourMS })
	t.secrets = append(t.secrets, s)
	slices.SortFunc(t.secrets, func(a, b secret) int { return cmp.Compare(a.hourMS, b.hourMS) })
}

func (t *Table) useChallenge(c *fsmpb.UseChallenge) *session.Error {
	err := cmp.Or(
		check.Len("hash", c.Hash, hashBytes),
		checkHour(c.HourMs),
		check.Range("expiry_ms", c.ExpiryMs, c.HourMs+1, c.HourMs+secretLifetimeMS),
	)
	if err != nil {
		return err
	}
	key := table.PadKey([hashBytes]byte(c.Hash))
	_, hasSecret := t.Secret(c.HourMs)
	switch {
	case t.env.ClockMS >= c.ExpiryMs:
		return contract.ErrChallengeExpired()
	case !hasSecret || t.used.Has(key):
		return contract.ErrWrongCredentials()
	case t.used.Len() >= contract.MaxUsedChallenges:
		return reject.ClusterLimit("challenges")
	}
	t.used.Put(ttlmap.Entry[struct{}]{Key: key, ExpiryMS: c.ExpiryMs}, contract.MaxUsedChallenges)
	return nil
}

// Expire implements table.Expirer.
func (t *Table) Expire() {
	t.used.Expire(t.env.ClockMS)
	for len(t.secrets) > 0 && t.secrets[0].expiryMS() <= t.env.ClockMS {
		t.secrets = t.secrets[1:]
	}
}

// Relocations implements table.Relocator.
func (t *Table) Relocations() []mem.Relocation { return []mem.Relocation{t.used.Relocation()} }

// Freeze implements table.Table.
func (t *Table) Freeze(h *fsmpb.SnapshotHeader) []table.Section {
	for _, s := range t.secrets {
		h.ChallengeSecrets = append(h.ChallengeSecrets, &fsmpb.PutChallengeSecret{HourMs: s.hourMS, Secret: s.sealed})
	}
	return []table.Section{table.FreezeSet(block.UsedChallenges, t.used)}
}

// Restore implements table.Table.
func (t *Table) Restore(h *fsmpb.SnapshotHeader) (table.Decoders, *session.Error) {
	for _, m := range h.ChallengeSecrets {
		s, err := t.parseSecret(m)
		if err != nil {
			return nil, check.Within("challenge_secrets", err)
		}
		if _, found := t.Secret(s.hourMS); found {
			return nil, session.Invalid("challenge_secrets.hour_ms", "occurs twice")
		}
		t.putSecret(s)
	}
	return table.Decoders{block.UsedChallenges: table.NewDecoder(t.restoreUsed)}, nil
}

func (t *Table) restoreUsed(m *fsmpb.ExpiringRecord) *session.Error {
	bounds := table.Bounds{MaxLen: contract.MaxUsedChallenges, MaxTTL: secretLifetime}
	return table.RestoreRecord(t.env, t.used, bounds, m, struct{}{})
}
