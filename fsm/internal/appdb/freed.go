package appdb

import "github.com/hydrastore/hydrastore/fsm/internal/kvstore"

// Each application counts the memory that its plain keys have freed, as an estimate of the gaps that it has left in
// Go's heap. The counts differ between replicas, and only the applying goroutine uses them.

// MostFreedBytes returns the application with the highest count of freed bytes; "" if all counts are 0.
func (t *Table) MostFreedBytes() (application string, bytes int64) {
	return t.highest(func(a *Application) int64 { return a.freedBytes })
}

// HalveFreedBytes ages the counts of MostFreedBytes.
func (t *Table) HalveFreedBytes() {
	for _, a := range t.applications {
		a.freedBytes /= 2
	}
}

// MostAllocatedBytes returns the application whose writes have taken most new memory since ResetAllocatedBytes; "" if
// none has. Like the counts of freed bytes, these differ between replicas.
func (t *Table) MostAllocatedBytes() (application string, bytes int64) {
	return t.highest(func(a *Application) int64 { return a.allocatedBytes })
}

// highest returns the application with the highest count; "" if no count is above 0.
func (t *Table) highest(countOf func(*Application) int64) (application string, count int64) {
	for name, a := range t.applications {
		if countOf(a) > count {
			application, count = name, countOf(a)
		}
	}
	return application, count
}

// ResetAllocatedBytes restarts the counts of MostAllocatedBytes.
func (t *Table) ResetAllocatedBytes() {
	for _, a := range t.applications {
		a.allocatedBytes = 0
	}
}

// bytesFreedByPut returns the memory that replacing old, which may be nil, with it frees. countFreedElements adds the
// overwritten elements of a collection.
func bytesFreedByPut(old, it *kvstore.Item) int64 {
	isOverwrite := old != nil && it.Value != nil && it.Value.Type() == old.Value.Type()
	if isOverwrite && it.Size() == old.Size() { // the new value fills a gap
		return 0
	}
	return changeByPut(old, it).replacedBytes
}

// countFreedElements counts the elements of a collection that the transaction may have replaced. Together, they are no
// larger than its arguments and the memory that it has reserved. A copied tree node fills the gap of the old one.
func (o *overlay) countFreedElements(k *txKey) {
	freed := k.item.Size()
	if !k.wasCleared {
		freed = min(freed, o.maxStoredBytes()-o.replacedBytes)
		o.replacedBytes += freed
	}
	o.app.freedBytes += freed
}
