package appdb

import "github.com/hydrastore/hydrastore/internal/keyspace"

// The quota applies at the commit. Before it, a transaction could copy a large collection many times at no cost, and
// rebuild each copy. So a running transaction estimates the new memory of its values.

const (
	// builtCheckWork is the work between two checks. It can allocate about 20 MB.
	builtCheckWork keyspace.Work = 5_000_000
	// maxExcessBuiltBytes leaves room for all that a transaction without COPY can store, which evictions may admit.
	maxExcessBuiltBytes = maxMemoryBytes + maxMemoryBytes/2
)

// The bytes that a command can allocate for each unit of work. The removal of a range from a sorted set can copy its
// whole index of names, at little cost for each member.
const (
	builtBytesPerWork = 2
	cutBytesPerWork   = 4
)

// countBuiltBytes precedes a command's write of v to a key. v may derive from the value of the command's source.
func (o *overlay) countBuiltBytes(k *txKey, v keyspace.Value) {
	if o.source != nil {
		k.builtBytes = max(k.builtBytes, o.source.builtBytes)
	}
	perWork := int64(builtBytesPerWork)
	if v.Type() == keyspace.TypeSortedSet && k.Value != nil && v.Size() < k.Value.Size() {
		perWork = cutBytesPerWork
	}
	k.builtBytes += perWork * int64(o.work-o.startWork)
}

// builtGrowth returns the part of a key's growth that may be new memory. The rest is shared with another key.
func (k *txKey) builtGrowth() int64 {
	if k.Value == nil {
		return 0
	}
	storedBytes := k.item.Size()
	if k.session != nil && k.session.value != nil {
		storedBytes = int64(k.session.value.Size())
	}
	return max(0, min(k.builtBytes, int64(k.Value.Size())-storedBytes))
}

// checkBuiltBytes fails a transaction that has built values far beyond the free part of its quota.
func (o *overlay) checkBuiltBytes() {
	if o.err != nil || o.work-o.checkedWork < builtCheckWork {
		return
	}
	o.checkedWork = o.work
	var builtBytes int64
	for _, k := range o.keys {
		builtBytes += k.builtGrowth()
	}
	quota := o.t.quota(o.t.memoryUse(), o.app)
	if quota != 0 && builtBytes > max(0, quota-o.app.MemoryBytes())+maxExcessBuiltBytes {
		o.fail(ErrOutOfMemory)
	}
}
