package fsm

import (
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/kvstore"
	"github.com/hydrastore/hydrastore/keyspace"
	"github.com/hydrastore/hydrastore/session"
)

// keyRecordBytes is the size from which a collection continues in another record.
const keyRecordBytes = 64 << 10

// frozenTable is a database of plain keys in a snapshot.
type frozenTable struct {
	application string
	db          int
	items       iter.Seq[*kvstore.Item]
}

func (s *state) freezeTables() (tables []frozenTable) {
	byName := func(a, b *application) int { return strings.Compare(a.Name, b.Name) }
	for _, a := range slices.SortedFunc(maps.Values(s.users.applications), byName) {
		for db := range a.tables {
			if a.tables[db].Len > 0 {
				tables = append(tables, frozenTable{a.Name, db, a.tables[db].Freeze()})
			}
		}
	}
	return tables
}

// Keys iterates over the plain keys of all applications, in the records that ImportKeys takes. The caller owns them.
func (s *Snapshot) Keys() iter.Seq[*fsmpb.StoredKey] {
	return func(yield func(*fsmpb.StoredKey) bool) {
		for _, t := range s.tables {
			for it := range t.items {
				if !t.records(it, yield) {
					return
				}
			}
		}
	}
}

func (t frozenTable) records(it *kvstore.Item, yield func(*fsmpb.StoredKey) bool) bool {
	var r *fsmpb.StoredKey
	var offset, bytes int
	for element := range it.Value.Elements() {
		if r == nil {
			r, bytes = &fsmpb.StoredKey{
				Application: t.application, Db: uint32(t.db), Name: []byte(it.Name), ExpireAt: it.ExpireAt,
				Type: uint32(it.Value.Type()), Offset: uint64(offset),
			}, 0
			if isNameless(t.db) {
				r.Name = slices.Clone(it.Hash[:])
			}
		}
		r.Elements = append(r.Elements, []byte(element))
		if offset, bytes = offset+1, bytes+len(element)+keyspace.ElementCost; bytes >= keyRecordBytes && offset%2 == 0 {
			if !yield(r) {
				return false
			}
			r = nil
		}
	}
	return r == nil || yield(r)
}

// isNameless reports whether the keys of a database have only a hash.
func isNameless(db int) bool { return db == watchDatabase || db == reservationDatabase }

// importedKey is a key with the elements of all its records so far.
type importedKey struct {
	app       *application
	db        int
	item      *kvstore.Item
	duplicate bool // the last record was imported before
}

// parseKey validates a record, which may continue the stored key or the previous one of its command.
func (s *state) parseKey(r *fsmpb.StoredKey, previous importedKey) (k importedKey, ok bool) {
	k = importedKey{app: s.findApplication(r.Application), db: int(r.Db), item: &kvstore.Item{}}
	if k.app == nil || r.Db >= databaseCount || len(r.Name) > MaxKeyBytes || r.ExpireAt < 0 ||
		r.Type > uint32(keyspace.TypeSortedSet) {
		return k, false
	}
	if k.item.Hash, ok = keyHash(r.Name); !isNameless(k.db) {
		k.item.Name = string(r.Name)
		k.item.Hash = inDatabase(HashName(&k.app.salt, k.item.Name), k.db)
		ok = s.findKey(k.item.Hash) == 0
	}
	old := k.app.tables[k.db].Get(k.item.Hash)
	if previous.app == k.app && previous.db == k.db && previous.item.Hash == k.item.Hash {
		old = previous.item
	}
	if old != nil {
		k.item.Entry = old.Entry
	}
	if have := elementCount(k.item.Value); r.Offset != have {
		k.duplicate = r.Offset < have
		return k, k.duplicate
	}
	elements := make([]string, len(r.Elements))
	for i, element := range r.Elements {
		elements[i], ok = string(element), ok && len(element) <= session.MaxApplicationValueBytes
	}
	value, err := keyspace.Extend(k.item.Value, keyspace.Type(r.Type), elements)
	k.item.Entry = keyspace.Entry{Value: value, ExpireAt: r.ExpireAt}
	return k, ok && err == nil
}

// elementCount returns the length of Value.Elements.
func elementCount(v keyspace.Value) uint64 {
	c, ok := v.(interface{ Len() int })
	switch {
	case !ok:
		return uint64(bit(v != nil))
	case v.Type() == keyspace.TypeHash || v.Type() == keyspace.TypeSortedSet:
		return 2 * uint64(c.Len())
	}
	return uint64(c.Len())
}
