package seal

import (
	"math"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/reject"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// Export stores the keys in the cluster's configuration, with which snapshots, backups and migrations begin.
func (t *Table) Export(c *fsmpb.BeginImport) {
	c.SealKeys = encodeKeys(t.keys)
	c.LastSealKey = t.last
}

// Import is the content that a table will have once the keys of a configuration are added.
type Import struct {
	keys []Key
	last uint32
}

// PrepareImport validates the keys of a configuration, and changes nothing. They get the IDs after LastID. The table's
// own keys stay as far as they fit, and have no uses, because the import replaces all sealed values.
func (t *Table) PrepareImport(c *fsmpb.BeginImport) (Import, *session.Error) {
	const field = "seal_keys"
	if len(c.SealKeys) > contract.MaxSealKeys || uint64(t.last)+uint64(c.LastSealKey) > math.MaxUint32 {
		return Import{}, reject.ClusterLimit(field)
	}
	keys := t.ownKeysWithoutUses()
	keys = keys[max(0, len(keys)+len(c.SealKeys)-contract.MaxSealKeys):]
	var previous uint32
	for _, m := range c.SealKeys {
		if m.Id <= previous || m.Id > c.LastSealKey {
			return Import{}, session.Invalid(field, "ID %d is not after %d and at most %d", m.Id, previous, c.LastSealKey)
		}
		k, err := parseKey(m)
		if err != nil {
			return Import{}, session.Invalid(field, "%s of key %d %s", err.Field, m.Id, err.Message)
		}
		previous = m.Id
		k.ID = t.last + m.Id
		keys = append(keys, k)
	}
	return Import{keys: keys, last: t.last + c.LastSealKey}, nil
}

// Import installs the result of PrepareImport.
func (t *Table) Import(in Import) {
	t.keys = in.keys
	t.last = in.last
}

// AbortImport removes the keys of the import that is in progress, whose values the caller discards.
func (t *Table) AbortImport() { t.keys = t.ownKeysWithoutUses() }

// ownKeysWithoutUses returns the keys that did not come with the import that is in progress.
func (t *Table) ownKeysWithoutUses() (keys []Key) {
	for _, k := range t.keys {
		if !t.isImporting(k.ID) {
			k.Uses = 0
			keys = append(keys, k)
		}
	}
	return keys
}
