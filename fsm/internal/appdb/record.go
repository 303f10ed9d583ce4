package appdb

import (
	"cmp"
	"iter"
	"math"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/block"
	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/fsm/internal/kvstore"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/session"
)

// frozenDatabase is a database of plain keys in a snapshot.
type frozenDatabase struct {
	application string
	db          int
	items       iter.Seq[*kvstore.Item]
}

// freezeKeys returns the plain keys of all applications. One iteration uses one fsmpb.StoredKey for all records.
func (t *Table) freezeKeys() iter.Seq[block.Record] {
	var databases []frozenDatabase
	for _, a := range t.sortedByName() {
		for db := range a.databases {
			if a.databases[db].Len > 0 {
				databases = append(databases, frozenDatabase{a.settings.Name, db, a.databases[db].Freeze()})
			}
		}
	}
	return func(yield func(block.Record) bool) {
		var record keyRecord
		for _, d := range databases {
			for it := range d.items {
				if !d.yieldRecords(it, &record, yield) {
					return
				}
			}
		}
	}
}

// keyRecord is a message with the buffer for its name and elements. Without reuse, a collection of short elements would
// leave several times its size in garbage.
type keyRecord struct {
	message fsmpb.StoredKey
	buffer  []byte
}

// store returns a copy of s that is valid until the next record begins.
func (r *keyRecord) store(s string) []byte {
	start := len(r.buffer)
	r.buffer = append(r.buffer, s...)
	return r.buffer[start:]
}

// yieldRecords splits a key into records of about block.KeyRecordBytes. It never splits a pair of elements.
func (d frozenDatabase) yieldRecords(it *kvstore.Item, r *keyRecord, yield func(block.Record) bool) bool {
	var offset, bytes int
	for element := range it.Value.Elements() {
		if bytes == 0 {
			d.beginRecord(r, it, offset)
		}
		r.message.Elements = append(r.message.Elements, r.store(element))
		offset++
		bytes += len(element) + keyspace.ElementBytes
		if bytes >= block.KeyRecordBytes && offset%2 == 0 {
			if !yield(&r.message) {
				return false
			}
			bytes = 0
		}
	}
	return bytes == 0 || yield(&r.message)
}

func (d frozenDatabase) beginRecord(r *keyRecord, it *kvstore.Item, offset int) {
	name := it.Name
	if omitsKeyNames(d.db) || offset > 0 { // a name can be longer than the elements of a record
		name = string(it.Hash[:])
	}
	r.buffer = r.buffer[:0]
	r.message = fsmpb.StoredKey{
		Application: d.application, Db: uint32(d.db), Name: r.store(name), ExpireAt: it.ExpireAt,
		Type: uint32(it.Value.Type()), Offset: uint64(offset), Elements: r.message.Elements[:0],
	}
}

// omitsKeyNames reports whether the keys of a database have only a hash.
func omitsKeyNames(db int) bool { return db == watchDatabase || db == reservationDatabase }

// CheckKeyRecord validates the record of a plain key that is not stored. It cannot validate the elements of a record
// that continues a collection.
func (t *Table) CheckKeyRecord(m *fsmpb.StoredKey) *session.Error {
	if m.Offset > 0 {
		return t.checkKeyFields(m)
	}
	_, err := t.parseKeyRecord(m, importedKey{})
	return err
}

func (t *Table) checkKeyFields(m *fsmpb.StoredKey) *session.Error {
	return cmp.Or(
		check.That("application", t.Find(m.Application) != nil, "does not exist"),
		check.Range("db", m.Db, 0, databaseCount-1),
		check.LenRange("name", m.Name, 0, maxKeyBytes),
		check.That("expire_at", m.ExpireAt >= 0, "is negative"),
		check.That("type", m.Type <= math.MaxUint8 && keyspace.Type(m.Type).Valid(), "is unknown"),
	)
}

// importedKey is a key with the elements of all its records so far.
type importedKey struct {
	app       *Application
	db        int
	item      *kvstore.Item
	duplicate bool // the last record was imported before
}

// parseKeyRecord validates a record. A large collection spans several records, so m may extend a key that is already
// stored, or the previous record of the same command.
func (t *Table) parseKeyRecord(m *fsmpb.StoredKey, previous importedKey) (importedKey, *session.Error) {
	k := importedKey{app: t.Find(m.Application), db: int(m.Db), item: &kvstore.Item{}}
	if err := t.checkKeyFields(m); err != nil {
		return k, err
	}
	nameErr := t.setImportedName(k, m)
	old := k.app.databases[k.db].Get(k.item.Hash)
	if previous.app == k.app && previous.db == k.db && previous.item.Hash == k.item.Hash {
		old = previous.item
	}
	if old != nil {
		k.item.Name, k.item.Entry = old.Name, old.Entry
	}
	switch have := uint64(keyspace.ElementCount(k.item.Value)); {
	case m.Offset < have:
		k.duplicate = true
		return k, nil
	case m.Offset > have:
		return k, session.Invalid("offset", "is %d, but the key has %d elements so far", m.Offset, have)
	case nameErr != nil:
		return k, nameErr
	}
	value, err := appendElements(k.item.Value, m)
	k.item.Entry = keyspace.Entry{Value: value, ExpireAt: m.ExpireAt}
	return k, err
}

// setImportedName sets the hash of k's item, and its name if the record has that.
func (t *Table) setImportedName(k importedKey, m *fsmpb.StoredKey) *session.Error {
	if omitsKeyNames(k.db) || m.Offset > 0 {
		copy(k.item.Hash[:], m.Name)
		return check.KeyHash("name", m.Name)
	}
	k.item.Name = string(m.Name)
	k.item.Hash = k.app.settings.key(k.db, k.item.Name).hash
	s, taken := t.sessions.ByKey(k.item.Hash)
	return check.That("name", s.Ref == 0 && !taken, "is also that of a session key")
}

func elementsOf(m *fsmpb.StoredKey) ([]string, *session.Error) {
	elements := make([]string, len(m.Elements))
	for i, element := range m.Elements {
		if err := check.LenRange("elements", element, 0, contract.MaxApplicationValueBytes); err != nil {
			return nil, err
		}
		elements[i] = string(element)
	}
	return elements, nil
}

func appendElements(to keyspace.Value, m *fsmpb.StoredKey) (keyspace.Value, *session.Error) {
	elements, invalid := elementsOf(m)
	if invalid != nil {
		return nil, invalid
	}
	value, err := keyspace.AppendElements(to, keyspace.Type(m.Type), elements)
	if err != nil {
		return nil, session.Invalid("elements", "%v", err)
	}
	return value, nil
}

// CheckValueRecord validates the name and the value of a stored session key, and returns the hash of its name.
func (t *Table) CheckValueRecord(m *fsmpb.StoredValue) (key session.KeyHash, _ *session.Error) {
	a := t.Find(m.Application)
	switch {
	case a == nil:
		return key, session.Invalid("application", "does not exist")
	case m.Database >= keyspace.Databases:
		return key, session.Invalid("database", "is %d, which clients cannot select", m.Database)
	}
	key = a.settings.key(int(m.Database), string(m.Name)).hash
	return key, cmp.Or(
		check.LenRange("name", m.Name, 0, maxKeyBytes),
		check.That("name", a.databases[m.Database].Get(key) == nil, "is also that of a plain key"),
		check.That("value", isValidValue(m.Value), "is malformed or too large"),
	)
}
