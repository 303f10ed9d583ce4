// Package setuplink is the table of the one-time links with which users set a password or enroll their first second
// factor. Backups omit it, so a restore never revives a used link.
package setuplink

import (
	"cmp"
	"crypto/sha256"
	"crypto/subtle"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/block"
	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/fsm/internal/reject"
	"github.com/hydrastore/hydrastore/fsm/internal/table"
	"github.com/hydrastore/hydrastore/fsm/internal/ttlmap"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// Steps is a set of the changes that a link allows, each once.
type Steps uint8

const (
	Password     Steps = 1 << iota // set the password
	SecondFactor                   // enroll the first second factor
)

type link struct {
	tokenHash [sha256.Size]byte
	steps     Steps // that are left; never empty
}

// Table holds at most one link for each user, for contract.SetupLinkLifetime.
type Table struct {
	env   *table.Env
	links *ttlmap.Map[link]
}

// New returns an empty table.
func New(env *table.Env) *Table {
	t := &Table{env: env}
	t.Clear()
	return t
}

func keyOf(user string) ttlmap.Key { return sha256.Sum256([]byte(user)) }

// Put stores a link in place of the user's earlier one. It fails only if the table is full.
func (t *Table) Put(user string, tokenHash [sha256.Size]byte, steps Steps) *session.Error {
	if t.links.Len() >= contract.MaxSetupLinks && !t.links.Has(keyOf(user)) {
		return reject.ClusterLimit("setup_links")
	}
	t.links.Put(ttlmap.Entry[link]{
		Key: keyOf(user), Value: link{tokenHash: tokenHash, steps: steps},
		ExpiryMS: t.env.ClockMS + contract.SetupLinkLifetime.Milliseconds(),
	}, contract.MaxSetupLinks)
	return nil
}

// Steps returns what the user's link still allows at nowMS. That is nothing unless it has the given token.
func (t *Table) Steps(user string, tokenHash []byte, nowMS int64) Steps {
	e := t.links.Get(keyOf(user), nowMS)
	if e == nil || subtle.ConstantTimeCompare(e.Value.tokenHash[:], tokenHash) != 1 {
		return 0
	}
	return e.Value.steps
}

// Withdraw removes steps from the user's link, if there is one, and the link with its last step.
func (t *Table) Withdraw(user string, steps Steps) {
	e := t.links.GetForUpdate(keyOf(user))
	if e == nil {
		return
	}
	e.Value.steps &^= steps
	if e.Value.steps == 0 {
		t.Delete(user)
	}
}

// Has reports whether the user has a link that is valid at the given time.
func (t *Table) Has(user string, nowMS int64) bool { return t.links.Get(keyOf(user), nowMS) != nil }

// Delete invalidates the user's link, if there is one.
func (t *Table) Delete(user string) { t.links.Delete(keyOf(user)) }

// Expire implements table.Expirer.
func (t *Table) Expire() { t.links.Expire(t.env.ClockMS) }

// Clear implements table.Clearer.
func (t *Table) Clear() { t.links = table.NewMap[link](t.env, ttlmap.ByInsertion) }

// Freeze implements table.Table.
func (t *Table) Freeze(*fsmpb.SnapshotHeader) []table.Section {
	encode := func(e *ttlmap.Entry[link]) *fsmpb.ExpiringRecord {
		return &fsmpb.ExpiringRecord{
			Key: e.Key[:], ExpiryMs: e.ExpiryMS, Number: uint64(e.Value.steps), Digest: e.Value.tokenHash[:],
		}
	}
	return []table.Section{table.NewSection(block.SetupLinks, t.links.Freeze(), encode)}
}

// Restore implements table.Table.
func (t *Table) Restore(*fsmpb.SnapshotHeader) (table.Decoders, *session.Error) {
	bounds := table.Bounds{MaxLen: contract.MaxSetupLinks, MaxTTL: contract.SetupLinkLifetime}
	restore := func(m *fsmpb.ExpiringRecord) *session.Error {
		err := cmp.Or(
			check.Len("digest", m.Digest, sha256.Size),
			check.Range("number", m.Number, 1, uint64(Password|SecondFactor)),
		)
		if err != nil {
			return err
		}
		restored := link{tokenHash: [sha256.Size]byte(m.Digest), steps: Steps(m.Number)}
		return table.RestoreRecord(t.env, t.links, bounds, m, restored)
	}
	return table.Decoders{block.SetupLinks: table.NewDecoder(restore)}, nil
}
