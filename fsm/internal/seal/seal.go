// Package seal is the table of seal keys: their public parameters, the number of values that each has sealed, and the
// nodes that can derive them. It also defines the form of a sealed value. It holds no secret and decrypts nothing.
package seal

import (
	"cmp"
	"slices"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/fsm/internal/reject"
	"github.com/hydrastore/hydrastore/fsm/internal/table"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// Holder is a node and the IDs of the keys that it can derive.
type Holder struct {
	Node string
	IDs  []uint32 // ascending
}

// Table holds at most contract.MaxSealKeys keys and contract.MaxSealHolders holders.
type Table struct {
	env         *table.Env
	isImporting func(keyID uint32) bool

	keys    []Key    // sorted by ID
	last    uint32   // the highest ID ever assigned
	holders []Holder // the least recent report first; replaced by each change, so readers can share it

	// The messages of the current entry. They are not replicated.
	queries []Query
	replies []Reply
}

// New returns an empty table. isImporting reports whether a key came with the import that is in progress. Such a key is
// never evicted, because the values that it has sealed may still arrive.
func New(env *table.Env, isImporting func(keyID uint32) bool) *Table {
	return &Table{env: env, isImporting: isImporting}
}

// Keys returns a copy of the keys, sorted by ID.
func (t *Table) Keys() []Key { return slices.Clone(t.keys) }

// LastID returns the highest ID that was ever assigned.
func (t *Table) LastID() uint32 { return t.last }

// Holders returns what each node has reported. The caller must not modify it.
func (t *Table) Holders() []Holder { return t.holders }

func (t *Table) find(id uint32) int {
	return slices.IndexFunc(t.keys, func(k Key) bool { return k.ID == id })
}

// Accepts reports whether a value may be stored: it is in plaintext, or sealed with a known key.
func (t *Table) Accepts(value []byte) bool {
	if IsPlaintext(value) {
		return true
	}
	id, _, ok := Split(value)
	return ok && t.find(id) >= 0
}

// Retain counts a use of the key that has sealed a value. The table must accept the value. Plaintext is ignored.
func (t *Table) Retain(value []byte) {
	if id, _, ok := Split(value); ok {
		t.keys[t.find(id)].Uses++
	}
}

// Release undoes Retain.
func (t *Table) Release(value []byte) {
	if id, _, ok := Split(value); ok {
		t.keys[t.find(id)].Uses--
	}
}

// Apply implements table.Applier.
func (t *Table) Apply(c *fsmpb.Command, r *fsmpb.Result) (bool, *session.Error) {
	switch k := c.Kind.(type) {
	case *fsmpb.Command_PutSealKey:
		return true, t.putSealKey(k.PutSealKey, r)
	case *fsmpb.Command_HoldSealKeys:
		return true, t.holdSealKeys(k.HoldSealKeys)
	case *fsmpb.Command_QuerySealKeys:
		return true, t.querySealKeys(k.QuerySealKeys)
	case *fsmpb.Command_ReplySealKeys:
		t.replySealKeys(k.ReplySealKeys)
		return true, nil
	}
	return false, nil
}

// putSealKey adds a key. If the table is full, it evicts the oldest unused key.
func (t *Table) putSealKey(c *fsmpb.PutSealKey, r *fsmpb.Result) *session.Error {
	k, err := parseKey(c)
	if err != nil {
		return err
	}
	if c.After != t.last {
		return reject.ConcurrentChange("after")
	}
	if len(t.keys) >= contract.MaxSealKeys {
		unused := slices.IndexFunc(t.keys, func(k Key) bool { return k.Uses == 0 && !t.isImporting(k.ID) })
		if unused < 0 {
			return reject.ClusterLimit("seal_keys")
		}
		t.keys = slices.Delete(t.keys, unused, unused+1)
	}
	t.last++
	k.ID = t.last
	t.keys = append(t.keys, k)
	table.SetVersion(r, uint64(k.ID))
	return nil
}

// holdSealKeys records which keys a node holds. If there are too many nodes, it evicts the one with the oldest report,
// which has left the cluster.
func (t *Table) holdSealKeys(c *fsmpb.HoldSealKeys) *session.Error {
	err := cmp.Or(
		check.NodeID("node", c.Node),
		check.Count("ids", len(c.Ids), contract.MaxSealKeys),
		check.That("ids", isAscendingFromOne(c.Ids), "are not positive and ascending"),
	)
	if err != nil {
		return err
	}
	holders := slices.DeleteFunc(slices.Clone(t.holders), func(h Holder) bool { return h.Node == c.Node })
	if len(holders) >= contract.MaxSealHolders {
		holders = holders[1:]
	}
	holders = append(holders, Holder{Node: c.Node, IDs: slices.Clone(c.Ids)})
	t.holders = holders
	return nil
}

func isAscendingFromOne(ids []uint32) bool {
	var previous uint32
	for _, id := range ids {
		if id <= previous {
			return false
		}
		previous = id
	}
	return true
}

// Freeze implements table.Table. The keys are part of the cluster's configuration: see Export.
func (t *Table) Freeze(h *fsmpb.SnapshotHeader) []table.Section {
	for _, holder := range t.holders {
		h.SealHolders = append(h.SealHolders, &fsmpb.HoldSealKeys{Node: holder.Node, Ids: holder.IDs})
	}
	return nil
}

// Restore implements table.Table.
func (t *Table) Restore(h *fsmpb.SnapshotHeader) (table.Decoders, *session.Error) {
	const field = "seal_holders"
	if err := check.Count(field, len(h.SealHolders), contract.MaxSealHolders); err != nil {
		return nil, err
	}
	for _, m := range h.SealHolders {
		if err := t.holdSealKeys(m); err != nil {
			return nil, check.Within(field, err)
		}
	}
	return nil, check.That(field, len(t.holders) == len(h.SealHolders), "has a node twice")
}
