package appdb

import (
	"github.com/hydrastore/hydrastore/fsm/internal/kvstore"
	"github.com/hydrastore/hydrastore/internal/keyspace"
)

// keyChange estimates the memory of a plain key that its new version does not share. Snapshots and slow reads retain
// that memory (retention.go, hold.go), and it can leave gaps in the heap (freed.go).
type keyChange struct {
	replacedBytes int64 // unless another key shares them
	editedBytes   int64 // an upper bound of the further elements and tree nodes of a collection
}

func (c keyChange) maxBytes() int64 { return c.replacedBytes + c.editedBytes }

// changeByPut returns what the sizes reveal of replacing old, which may be nil, with it.
func changeByPut(old, it *kvstore.Item) keyChange {
	if !isSameCollectionType(old, it.Value) {
		return keyChange{replacedBytes: old.Size()}
	}
	return keyChange{replacedBytes: max(0, old.Size()-it.Size())}
}

// isSameCollectionType reports whether v, which may be nil, can share elements with old.
func isSameCollectionType(old *kvstore.Item, v keyspace.Value) bool {
	return old != nil && v != nil && v.Type() == old.Value.Type() && v.Type() != keyspace.TypeString
}

// countEdit follows the commit of a plain key. It counts what changeByPut cannot see: the elements and tree nodes of a
// collection that the transaction may have replaced with others of the same size.
func (o *overlay) countEdit(k *txKey) {
	if !isSameCollectionType(k.item, k.Value) {
		return
	}
	change := keyChange{editedBytes: o.maxStoredBytes() + k.builtBytes}
	if k.wasCleared {
		change = keyChange{replacedBytes: k.item.Size()}
	}
	if shared := o.t.sharedWithSnapshot(o.app, k.db); shared != nil {
		o.t.retention.countEdit(shared, k.hash, change)
	}
	o.t.holds.countWrite(o.app, k.keyID, change)
	o.countFreedElements(k)
}

// maxStoredBytes bounds the elements that the transaction has stored.
func (o *overlay) maxStoredBytes() int64 {
	if o.encodedBytes == 0 { // SizeVT visits all operations
		o.encodedBytes = o.tx.SizeVT()
	}
	return int64(o.encodedBytes + o.memoryBytes)
}
