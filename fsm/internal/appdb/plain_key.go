package appdb

import (
	"cmp"
	"strings"

	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/fsm/internal/kvstore"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/internal/packed"
	"github.com/hydrastore/hydrastore/session"
)

// databaseExpiry is the earliest time at which a database has an expired plain key.
type databaseExpiry struct {
	atMS int64 // 0 = never
	app  *Application
	db   int
}

func (e databaseExpiry) less(other databaseExpiry) bool {
	byName := strings.Compare(e.app.settings.Name, other.app.settings.Name)
	return cmp.Or(cmp.Compare(e.atMS, other.atMS), byName, e.db-other.db) < 0
}

// putPlainKey is kvstore.Table.Put with the bookkeeping of the application.
func (t *Table) putPlainKey(a *Application, db int, it *kvstore.Item) {
	shared := t.sharedWithSnapshot(a, db)
	old := a.databases[db].Put(it)
	a.freedBytes += bytesFreedByPut(old, it)
	t.holds.countWrite(a, keyID{db, it.Hash}, changeByPut(old, it))
	if shared != nil {
		t.retention.countWrite(shared, old, it)
	}
	t.databaseChanged(a, db)
}

func (t *Table) deletePlainKey(a *Application, db int, hash session.KeyHash) {
	t.putPlainKey(a, db, &kvstore.Item{Hash: hash})
}

func (t *Table) clearPlainKeys(a *Application, db int) {
	if shared := t.sharedWithSnapshot(a, db); shared != nil {
		t.retention.countFlush(shared, a.databases[db].Bytes)
	}
	a.freedBytes += a.databases[db].Bytes
	t.holds.countFlush(a, db)
	a.databases[db] = kvstore.Table{}
	t.databaseChanged(a, db)
}

// databaseChanged updates what is derived from the plain keys of a database.
func (t *Table) databaseChanged(a *Application, db int) {
	t.recountPlainKeys(a)
	var next int64
	if at, ok := a.databases[db].EarliestExpiry(); ok {
		next = min(at, check.MaxClockMS) + 1
	}
	if next != a.expiries[db] {
		t.expiries.Delete(databaseExpiry{a.expiries[db], a, db})
		a.expiries[db] = next
		if next != 0 {
			t.expiries.ReplaceOrInsert(databaseExpiry{next, a, db})
		}
	}
	if db == keyspace.SystemDatabase {
		a.notifyFlags = stringValue(a.internalKey(db, keyspace.NotifySetting))
	}
}

// internalKey returns a key of a database that clients cannot select, or nil.
func (a *Application) internalKey(db int, name string) *kvstore.Item {
	return a.databases[db].Get(a.settings.key(db, name).hash)
}

// putInternalKey writes a key without a TTL to a database that clients cannot select. A nil value deletes it.
func (t *Table) putInternalKey(a *Application, db int, name string, value keyspace.Value) {
	hash := a.settings.key(db, name).hash
	t.putPlainKey(a, db, &kvstore.Item{Hash: hash, Name: name, Entry: keyspace.Entry{Value: value}})
}

func (a *Application) metadata(name string) *kvstore.Item {
	return a.internalKey(MetadataDatabase, name)
}

func (t *Table) putMetadata(a *Application, name string, value keyspace.Value) {
	t.putInternalKey(a, MetadataDatabase, name, value)
}

// stringValue returns the value of an item; "" if it is nil or has another type.
func stringValue(it *kvstore.Item) string {
	if it == nil {
		return ""
	}
	value, _ := it.Value.(keyspace.String)
	return string(value)
}

// removePlainKey removes a key that has expired or is evicted.
func (t *Table) removePlainKey(a *Application, db int, it *kvstore.Item, reason keyspace.NotifyClass) {
	t.deletePlainKey(a, db, it.Hash)
	t.notifyRemoval(a, namedKey{keyID: keyID{db: db}, name: packed.Detach(it.Name)}, reason)
}

// NextExpiryMS returns the earliest time at which a plain key has expired, or false if none has a TTL.
func (t *Table) NextExpiryMS() (int64, bool) {
	e, ok := t.expiries.Min()
	return e.atMS, ok
}

// RemoveExpiredKey removes the plain key that expired first, and reports whether there was one.
func (t *Table) RemoveExpiredKey() bool {
	e, ok := t.expiries.Min()
	if !ok || e.atMS > t.env.ClockMS {
		return false
	}
	t.removePlainKey(e.app, e.db, e.app.databases[e.db].NextToExpire(nil), keyspace.ClassExpired)
	return true
}
