package appdb

import (
	"bytes"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/session"
)

// restoreKey stores a record of a snapshot. The records that continue a sorted set take effect together, before the
// next key or in FinishRestore.
func (t *Table) restoreKey(m *fsmpb.StoredKey) *session.Error {
	if t.unfinished.isContinuedBy(m) {
		return t.unfinished.append(m)
	}
	if err := t.FinishRestore(); err != nil {
		return err
	}
	k, err := t.parseKeyRecord(m, importedKey{})
	if err != nil {
		return err
	}
	if k.duplicate {
		return session.Invalid("offset", "repeats elements of an earlier record")
	}
	t.putPlainKey(k.app, k.db, k.item)
	t.unfinished = unfinishedSortedSet{key: k, builder: keyspace.NewSortedSetBuilder(k.item.Value)}
	return nil
}

// FinishRestore completes the plain key that was restored last. A restore must call it after its last record.
func (t *Table) FinishRestore() *session.Error {
	k, builder := t.unfinished.key, t.unfinished.builder
	t.unfinished = unfinishedSortedSet{}
	if builder == nil || builder.ElementCount() == keyspace.ElementCount(k.item.Value) {
		return nil
	}
	value, err := builder.Value()
	if err != nil {
		return session.Invalid("elements", "%v", err)
	}
	k.item.Value = value
	t.putPlainKey(k.app, k.db, k.item)
	return nil
}

// unfinishedSortedSet is a sorted set that further records of a snapshot may continue.
type unfinishedSortedSet struct {
	key     importedKey                // as it is stored
	builder *keyspace.SortedSetBuilder // nil if the last key has another type
}

// isContinuedBy reports whether m is the next record of the sorted set, and valid but for its elements.
func (u unfinishedSortedSet) isContinuedBy(m *fsmpb.StoredKey) bool {
	if u.builder == nil || m.Offset != uint64(u.builder.ElementCount()) {
		return false
	}
	k := u.key
	isSameKey := m.Application == k.app.settings.Name && int(m.Db) == k.db && bytes.Equal(m.Name, k.item.Hash[:])
	return isSameKey && m.Type == uint32(keyspace.TypeSortedSet) && m.ExpireAt == k.item.ExpireAt
}

func (u unfinishedSortedSet) append(m *fsmpb.StoredKey) *session.Error {
	elements, err := elementsOf(m)
	if err != nil {
		return err
	}
	if err := u.builder.Append(elements); err != nil {
		return session.Invalid("elements", "%v", err)
	}
	return nil
}
