package fsm

import (
	"github.com/hydrastore/hydrastore/fsm/internal/kvstore"
	"github.com/hydrastore/hydrastore/keyspace"
	"github.com/hydrastore/hydrastore/session"
)

// ErrOutOfMemory rejects a transaction that would exceed its application's quota, in the words of Redis.
const ErrOutOfMemory keyspace.Error = "OOM command not allowed when used memory > 'maxmemory'."

// maxExtraEviction bounds the bytes that a write evicts beyond its own need after the quota was lowered.
const maxExtraEviction = 256 << 10

// memoryBytes returns the accounted bytes of an application. They depend on its content alone.
func (a *application) memoryBytes() int64 { return a.sessionBytes + a.plainBytes() }

// plainBytes is the part of memoryBytes that is outside the arena.
func (a *application) plainBytes() (bytes int64) {
	for db := range reservationDatabase { // the others have small, fixed bounds
		bytes += a.tables[db].Bytes
	}
	return bytes
}

// growth returns by how many bytes the transaction grows the databases of clients, and all databases.
func (o *overlay) growth() (data, total int64) {
	var bytes [databaseCount]int64
	for _, c := range o.cells {
		switch {
		case !c.dirty:
			continue
		case c.Value != nil && c.isSession:
			bytes[c.db] += sessionSize(c.blob)
		case c.Value != nil:
			bytes[c.db] += (&kvstore.Item{Name: c.name, Entry: c.Entry}).Size()
		}
		if c.session != nil {
			bytes[c.db] -= c.session.size
		} else if !o.flushed[c.db] {
			bytes[c.db] -= c.item.Size()
		}
	}
	for db, n := range bytes {
		if o.flushed[db] {
			n -= o.app.tables[db].Bytes
		}
		if total += n; db < keyspace.Databases {
			data += n
		}
	}
	return data, total
}

// reserveMemory evicts until the transaction fits into the quota, or at least does not add to the excess.
func (o *overlay) reserveMemory() error {
	data, growth := o.growth()
	if growth <= 0 {
		return nil
	}
	quota, before := o.s.quotaOf(o.app), o.app.memoryBytes()
	if data <= 0 { // releasing a lock can take a WATCH or a new script
		quota += quota / 16
	}
	if quota == 0 || before+growth <= quota {
		return nil
	}
	if growth > quota || o.app.Eviction == session.EvictNothing {
		return ErrOutOfMemory
	}
	target := max(quota, before-maxExtraEviction) - growth
	o.evictUntil(target, "anonymous sessions", o.evictAnonymous)
	if o.app.Eviction == session.EvictVolatileTTL {
		o.evictUntil(target, "plain keys", o.evictVolatile)
	}
	if o.app.memoryBytes()+growth > max(quota, before) {
		return ErrOutOfMemory
	}
	return nil
}

func (o *overlay) evictUntil(target int64, class string, evictOne func() bool) {
	var n int64
	for o.app.memoryBytes() > target && evictOne() {
		n++
	}
	o.s.countIncident(o.app, session.IncidentEvicted, class, n)
}

// inUse reports whether the transaction has accessed a key, which therefore must not be evicted.
func (o *overlay) inUse(at address) bool {
	if o.cached(at) == nil {
		return false
	}
	o.work += keyspace.ElementCost
	return true
}

func (o *overlay) evictAnonymous() bool {
	s, victim := o.s, uint32(0)
	o.app.anonymous.Ascend(func(seq uint64) bool {
		if slot := s.sessions.order.Find(seq); !o.inUse(s.keyOf(s.sessions.recs.At(slot)).address) {
			victim = slot
		}
		return victim == 0
	})
	if victim == 0 || o.work > 2*maxWorkBytes {
		return false
	}
	s.endByCommand(victim, CauseEvicted)
	return true
}

func (o *overlay) evictVolatile() bool {
	var victim *kvstore.Item
	var from int
	for db := range keyspace.Databases {
		it := o.app.tables[db].NextToExpire(func(it *kvstore.Item) bool { return o.inUse(address{db, it.Hash}) })
		if it != nil && !o.flushed[db] && (victim == nil || it.ExpireAt < victim.ExpireAt) {
			victim, from = it, db
		}
	}
	if victim == nil || o.work > 2*maxWorkBytes {
		return false
	}
	o.s.removeItem(o.app, from, victim, keyspace.ClassEvicted)
	return true
}

func (s *state) databaseUsage(a *application, db int) session.DatabaseUsage {
	u := session.DatabaseUsage{Keys: a.tables[db].Len, Expiring: a.tables[db].Expiring}
	for _, i := range a.spaces {
		if sp := s.sessions.spaces[i]; int(sp.database) == db {
			u.Keys += sp.sessions.Len()
			u.Expiring += sp.expiring
		}
	}
	return u
}

// describe returns an application with its usage.
func (s *state) describe(u memoryUse, a *application) session.Application {
	out := a.shown()
	out.Usage = session.ApplicationUsage{
		MemoryBytes: a.memoryBytes(), QuotaBytes: s.quotaAt(u, a), Incidents: a.incidents(),
	}
	out.Usage.UserSessions, out.Usage.UnreadableSessions = a.userSessions, a.unreadable
	for db := range keyspace.Databases {
		out.Usage.PlainKeys += a.tables[db].Len
		out.Usage.Databases[db] = s.databaseUsage(a, db)
	}
	return out
}
