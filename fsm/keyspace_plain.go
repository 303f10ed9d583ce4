package fsm

import (
	"cmp"
	"strings"

	"github.com/hydrastore/hydrastore/fsm/internal/kvstore"
	"github.com/hydrastore/hydrastore/keyspace"
)

// tableExpiry is the first instant at which a table has an expired key.
type tableExpiry struct {
	at  int64 // 0 = never
	app *application
	db  int
}

func (e tableExpiry) less(other tableExpiry) bool {
	return cmp.Or(cmp.Compare(e.at, other.at), strings.Compare(e.app.Name, other.app.Name), e.db-other.db) < 0
}

// putItem is kvstore.Table.Put with the bookkeeping of the state.
func (s *state) putItem(a *application, db int, it *kvstore.Item) {
	a.tables[db].Put(it)
	s.tableChanged(a, db)
}

func (s *state) clearTable(a *application, db int) {
	a.tables[db] = kvstore.Table{}
	s.tableChanged(a, db)
}

func (s *state) tableChanged(a *application, db int) {
	var next int64
	if it := a.tables[db].NextToExpire(nil); it != nil {
		next = min(it.ExpireAt, MaxClockMS) + 1
	}
	if next != a.expiries[db] {
		s.users.expiries.Delete(tableExpiry{a.expiries[db], a, db})
		if a.expiries[db] = next; next != 0 {
			s.users.expiries.ReplaceOrInsert(tableExpiry{next, a, db})
		}
	}
	if db == keyspace.SystemDatabase {
		a.notifyFlags = stringOf(a.tables[db].Get(a.decodeKey(db, keyspace.NotifySetting).hash))
	}
}

// stringOf returns the value of an item; "" if it is nil or has another type.
func stringOf(it *kvstore.Item) string {
	if it == nil {
		return ""
	}
	value, _ := it.Value.(keyspace.String)
	return string(value)
}

// removeItem removes a key that has expired or is evicted.
func (s *state) removeItem(a *application, db int, it *kvstore.Item, reason keyspace.Class) {
	s.putItem(a, db, &kvstore.Item{Hash: it.Hash})
	s.notifyRemoval(a, keyRef{address: address{db: db}, name: it.Name}, reason)
}

// expireItem removes the plain key that expired first, and reports whether there was one.
func (s *state) expireItem() bool {
	e, ok := s.users.expiries.Min()
	if !ok || e.at > s.clock {
		return false
	}
	s.removeItem(e.app, e.db, e.app.tables[e.db].NextToExpire(nil), keyspace.ClassExpired)
	return true
}
