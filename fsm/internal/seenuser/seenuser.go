// Package seenuser is the table of the names under which users of a directory have logged in. The audit log names only
// known users in failed logins, because any other name may be a misplaced password.
package seenuser

import (
	"crypto/sha256"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/block"
	"github.com/hydrastore/hydrastore/fsm/internal/mem"
	"github.com/hydrastore/hydrastore/fsm/internal/table"
	"github.com/hydrastore/hydrastore/fsm/internal/ttlmap"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// Table holds the hash of each name for contract.SeenUserLifetime. At contract.MaxSeenUsers it evicts the oldest.
type Table struct {
	env   *table.Env
	names *ttlmap.Map[struct{}]
}

// New returns an empty table.
func New(env *table.Env) *Table {
	return &Table{env: env, names: table.NewMap[struct{}](env, ttlmap.ByInsertion)}
}

// Add records a login.
func (t *Table) Add(user string) {
	expiryMS := t.env.ClockMS + contract.SeenUserLifetime.Milliseconds()
	t.names.Put(ttlmap.Entry[struct{}]{Key: sha256.Sum256([]byte(user)), ExpiryMS: expiryMS}, contract.MaxSeenUsers)
}

// Has reports whether a login of the user is recorded.
func (t *Table) Has(user string) bool {
	return t.names.Get(sha256.Sum256([]byte(user)), t.env.ClockMS) != nil
}

// Expire implements table.Expirer.
func (t *Table) Expire() { t.names.Expire(t.env.ClockMS) }

// Relocations implements table.Relocator.
func (t *Table) Relocations() []mem.Relocation { return []mem.Relocation{t.names.Relocation()} }

// Freeze implements table.Table.
func (t *Table) Freeze(*fsmpb.SnapshotHeader) []table.Section {
	return []table.Section{table.FreezeSet(block.SeenUsers, t.names)}
}

// Restore implements table.Table.
func (t *Table) Restore(*fsmpb.SnapshotHeader) (table.Decoders, *session.Error) {
	bounds := table.Bounds{MaxLen: contract.MaxSeenUsers, MaxTTL: contract.SeenUserLifetime}
	restore := func(m *fsmpb.ExpiringRecord) *session.Error {
		return table.RestoreRecord(t.env, t.names, bounds, m, struct{}{})
	}
	return table.Decoders{block.SeenUsers: table.NewDecoder(restore)}, nil
}
