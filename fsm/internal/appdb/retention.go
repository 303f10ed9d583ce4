package appdb

import (
	"github.com/hydrastore/hydrastore/fsm/internal/kvstore"
	"github.com/hydrastore/hydrastore/internal/keyspace"
)

const (
	// keyPathBytes is about what the first write of a key during a snapshot copies of its database's tree, plus the key's
	// entry in keyRetention.shared.
	keyPathBytes = 512
	// elementPathBytes is about what a write copies of a large collection's trees.
	elementPathBytes = 4 << 10
)

// keyRetention estimates the memory that snapshots retain, because plain keys have changed since they began.
type keyRetention struct {
	bytes      int64  // grows only
	generation uint64 // of the snapshot that shared refers to
	// shared has, for each key that was written since, the bytes that it may still have in common with the snapshot.
	shared map[plainKeyID]int64
}

type plainKeyID struct {
	app *Application
	keyID
}

// RetainedBytes returns an estimate of all memory that snapshots have ever retained of plain keys. Only differences are
// meaningful, and they differ between replicas.
func (t *Table) RetainedBytes() int64 { return t.retention.bytes }

// countRetention counts a write that has replaced old, which may be nil, with it.
func (t *Table) countRetention(id plainKeyID, old, it *kvstore.Item) {
	r := &t.retention
	if r.generation != t.env.SnapshotGen {
		r.generation, r.shared = t.env.SnapshotGen, nil
	}
	if r.generation == 0 {
		return
	}
	if r.shared == nil {
		r.shared = map[plainKeyID]int64{}
	}
	shared, wasWritten := r.shared[id]
	if !wasWritten {
		shared = old.Size()
		r.bytes += keyPathBytes
	}
	retained := shared
	if old != nil && it.Value != nil && it.Value.Type() != keyspace.TypeString { // they may share their other elements
		retained = min(shared, max(0, old.Size()-it.Size())+elementPathBytes)
	}
	r.shared[id] = shared - retained
	r.bytes += retained
}

// countOverwrittenElements counts the elements of a collection that the transaction may have replaced with others of
// the same size, which countRetention cannot see.
func (o *overlay) countOverwrittenElements(k *txKey) {
	r, id := &o.t.retention, plainKeyID{o.app, k.keyID}
	if shared := r.shared[id]; shared > 0 {
		retained := min(shared, int64(o.tx.SizeVT()+o.memoryBytes))
		r.shared[id] -= retained
		r.bytes += retained
	}
}
