package appdb

import (
	"cmp"

	"github.com/google/btree"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/block"
	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/fsm/internal/table"
	"github.com/hydrastore/hydrastore/fsm/internal/ttlmap"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// Budget gives the cluster's memory budget in bytes; 0 = there is none yet.
type Budget interface {
	Bytes() int64
	ApplicationBytes() int64 // the part that applications divide among themselves
}

// Table holds all applications.
type Table struct {
	env       *table.Env
	sessions  Sessions
	budget    Budget
	listeners Listeners

	applications map[string]*Application // by name
	totals       totals
	groups       Groups
	expiries     *btree.BTreeG[databaseExpiry]
	// Bans have their own map, so that long-lived bans and short-lived tombstones do not evict each other. Each
	// application has its share of both.
	tombstones, bans *ttlmap.Shared[tombstone]

	// Not replicated.
	retention  keyRetention
	holds      holds
	defrag     defragPass
	unfinished unfinishedSortedSet // during a restore
}

const treeDegree = 32

// New returns a table without applications.
func New(env *table.Env, sessions Sessions, budget Budget, listeners Listeners) *Table {
	t := &Table{env: env, sessions: sessions, budget: budget, listeners: listeners}
	t.bans = t.newTombstoneMap()
	t.reset()
	return t
}

// reset discards everything but the bans.
func (t *Table) reset() {
	t.applications = map[string]*Application{}
	t.totals = totals{}
	t.groups = nil
	t.expiries = btree.NewG(treeDegree, databaseExpiry.less)
	t.tombstones = t.newTombstoneMap()
}

func (t *Table) newTombstoneMap() *ttlmap.Shared[tombstone] {
	return ttlmap.NewShared(func() *ttlmap.Map[tombstone] { return table.NewMap[tombstone](t.env, ttlmap.ByExpiry) })
}

// Clear implements table.Clearer. The bans stay, so that a restore does not undo a revocation.
func (t *Table) Clear() {
	t.listeners.NotifyGap()
	t.InterruptRuns()
	for _, ban := range t.pendingBans() {
		t.putTombstone(ban)
	}
	t.reset()
}

// Expire implements table.Expirer. Plain keys share the entry's budget with sessions: see RemoveExpiredKey.
func (t *Table) Expire() {
	t.tombstones.Expire(t.env.ClockMS)
	t.bans.Expire(t.env.ClockMS)
}

// Freeze implements table.Table. The settings of an application are stored with its account: see Settings.Encode.
func (t *Table) Freeze(*fsmpb.SnapshotHeader) []table.Section {
	return []table.Section{
		{Kind: block.Keys, Records: t.freezeKeys()},
		table.NewSection(block.Tombstones, t.tombstones.Freeze(), encodeTombstone),
		table.NewSection(block.Tombstones, t.bans.Freeze(), encodeTombstone),
	}
}

// Restore implements table.Table.
func (t *Table) Restore(h *fsmpb.SnapshotHeader) (table.Decoders, *session.Error) {
	restoreTombstone := func(m *fsmpb.Tombstone) *session.Error {
		if err := cmp.Or(checkTombstone(m), check.Range("seq", m.Seq, 0, h.LastSeq)); err != nil {
			return err
		}
		e := decodeTombstone(m)
		switch to := t.mapFor(e); {
		case to.Has(e.Owner, e.Key):
			return session.Invalid("name", "occurs twice")
		case to.Len() >= contract.MaxTombstones:
			return session.Invalid("name", "exceeds the table's limit of %d records", contract.MaxTombstones)
		default:
			to.Put(e.Owner, *e.Entry, contract.MaxTombstones)
			return nil
		}
	}
	return table.Decoders{
		block.Keys:       table.NewDecoder(t.restoreKey),
		block.Tombstones: table.NewDecoder(restoreTombstone),
	}, nil
}

// ImportKeys validates all keys and tombstones of a command, and then stores them. It skips those that a retried
// command has stored already.
func (t *Table) ImportKeys(c *fsmpb.ImportKeys) *session.Error {
	keys := make([]importedKey, len(c.Keys))
	var previous importedKey
	for i, m := range c.Keys {
		k, err := t.parseKeyRecord(m, previous)
		if err != nil {
			return check.Within("keys", err)
		}
		keys[i], previous = k, k
	}
	for _, m := range c.Tombstones {
		if err := checkTombstone(m); err != nil {
			return check.Within("tombstones", err)
		}
	}
	for _, m := range c.Tombstones {
		if e := decodeTombstone(m); t.mapFor(e).Get(e.Owner, e.Key, t.env.ClockMS) == nil {
			e.Value.seq = 0 // sessions get new sequence numbers
			t.putTombstone(e)
		}
	}
	for _, k := range keys {
		t.putPlainKey(k.app, k.db, k.item)
	}
	return nil
}
