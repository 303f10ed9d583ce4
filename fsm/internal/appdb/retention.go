package appdb

import (
	"github.com/hydrastore/hydrastore/fsm/internal/kvstore"
	"github.com/hydrastore/hydrastore/session"
)

const (
	// keyEntryBytes is about a key's entry in sharedDatabase.keys, and its share of the copied trees.
	keyEntryBytes = 128
	// keyPathBytes is about what the first write of a key during a snapshot copies at most: its bucket, and the paths in
	// its database's trees.
	keyPathBytes = 4 << 10
	// elementPathBytes is about what a write copies of a large collection's trees.
	elementPathBytes = 4 << 10
)

// keyRetention estimates the memory that snapshots retain, because plain keys have changed since they began.
type keyRetention struct {
	bytes      int64                          // grows only
	generation uint64                         // of the snapshot that databases refers to
	databases  map[databaseID]*sharedDatabase // those that were written since
}

type databaseID struct {
	app *Application
	db  int
}

// sharedDatabase is what a database may still have in common with the snapshot. However often its keys are replaced,
// the snapshot retains no more than the database had when it began.
type sharedDatabase struct {
	bytes       int64
	bucketBytes int64                     // the part of bytes that writes of neighbouring keys can copy
	keys        map[session.KeyHash]int64 // the bytes of each existing key that was written since
}

// RetainedBytes returns an estimate of all memory that snapshots have ever retained of plain keys. Only differences are
// meaningful, and they differ between replicas.
func (t *Table) RetainedBytes() int64 { return t.retention.bytes }

// sharedWithSnapshot must precede each change of a database. It returns nil if that cannot make a snapshot retain more.
func (t *Table) sharedWithSnapshot(a *Application, db int) *sharedDatabase {
	r, id := &t.retention, databaseID{a, db}
	if r.generation != t.env.SnapshotGen {
		r.generation, r.databases = t.env.SnapshotGen, map[databaseID]*sharedDatabase{}
	}
	if r.generation == 0 {
		return nil
	}
	if r.databases[id] == nil {
		table := &a.databases[db]
		r.databases[id] = &sharedDatabase{
			bytes: table.Bytes + int64(table.Len)*keyEntryBytes, bucketBytes: table.MaxBucketBytes(),
			keys: map[session.KeyHash]int64{},
		}
	}
	if shared := r.databases[id]; shared.bytes > 0 {
		return shared
	}
	return nil
}

// retain counts bytes of a database as retained.
func (r *keyRetention) retain(d *sharedDatabase, bytes int64) {
	bytes = min(bytes, d.bytes)
	d.bytes -= bytes
	r.bytes += bytes
}

// countWrite counts a write that has replaced old, which may be nil, with it.
func (r *keyRetention) countWrite(d *sharedDatabase, old, it *kvstore.Item) {
	shared, wasWritten := d.keys[it.Hash]
	if !wasWritten {
		shared = old.Size()
		copied := min(keyPathBytes, d.bucketBytes)
		d.bucketBytes -= copied
		r.retain(d, keyEntryBytes+copied)
	}
	retained := shared
	if isSameCollectionType(old, it.Value) {
		retained = min(shared, changeByPut(old, it).replacedBytes+elementPathBytes)
	}
	r.retain(d, retained)
	d.keys[it.Hash] = shared - retained
	if it.Value == nil {
		delete(d.keys, it.Hash)
	}
}

// countEdit follows the countWrite of a collection.
func (r *keyRetention) countEdit(d *sharedDatabase, hash session.KeyHash, c keyChange) {
	if retained := min(d.keys[hash], c.maxBytes()); retained > 0 {
		d.keys[hash] -= retained
		r.retain(d, retained)
	}
}

// countFlush counts the removal of all keys of a database, which has the given bytes.
func (r *keyRetention) countFlush(d *sharedDatabase, bytes int64) {
	r.retain(d, bytes)
	*d = sharedDatabase{}
}
