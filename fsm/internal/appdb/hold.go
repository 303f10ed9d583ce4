package appdb

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hydrastore/hydrastore/session"
)

// A read or script that computes without the lock keeps the plain keys that it has loaded in memory, also after apply
// has replaced them. No quota counts those old versions, so apply interrupts the run if they do not fit into the free
// memory. None of this is replicated.

const (
	// minHeldBytes of plain keys make a run worth tracking. A node has only a few slots for such runs.
	minHeldBytes = 4 << 20
	// All runs together may retain minRetainedBytes plus freeBudgetPart of the unused budget. Snapshots use the rest.
	minRetainedBytes = maxMemoryBytes
	freeBudgetPart   = 2
)

func errRetainsTooMuch() error {
	return session.Errorf(session.CodeOverloaded,
		"the keys of the command were replaced while it ran, and the node lacks the memory for both versions; "+
			"it had no effect")
}

// hold is what one run keeps in memory.
type hold struct {
	app           *Application
	isInterrupted atomic.Bool

	// Guarded by holds.mu.
	shared        [databaseCount]map[session.KeyHash]int64 // the bytes of each key that the state may still share
	retainedBytes int64                                    // that the state no longer shares
	onInterrupt   func(error)                              // may be nil
}

// retain moves up to that many bytes of a key from shared to retainedBytes.
func (h *hold) retain(id keyID, bytes int64) {
	shared := h.shared[id.db][id.hash]
	if shared == 0 {
		return
	}
	bytes = min(bytes, shared)
	h.shared[id.db][id.hash] = shared - bytes
	h.retainedBytes += bytes
}

func (h *hold) interrupt() {
	h.isInterrupted.Store(true)
	if h.onInterrupt != nil {
		h.onInterrupt(errRetainsTooMuch())
	}
}

// holds are those of the runs in progress. They have their own mutex, because runs share the state's read lock.
type holds struct {
	mu     sync.Mutex
	active []*hold
}

func (hs *holds) add(h *hold) {
	hs.mu.Lock()
	defer hs.mu.Unlock()
	hs.active = append(hs.active, h)
}

func (hs *holds) remove(h *hold) {
	hs.mu.Lock()
	defer hs.mu.Unlock()
	hs.active = slices.DeleteFunc(hs.active, func(other *hold) bool { return other == h })
}

func (hs *holds) addKeys(h *hold, keys ...*txKey) {
	hs.mu.Lock()
	defer hs.mu.Unlock()
	for _, k := range keys {
		if k.item == nil {
			continue
		}
		if h.shared[k.db] == nil {
			h.shared[k.db] = map[session.KeyHash]int64{}
		}
		h.shared[k.db][k.hash] = k.item.Size()
	}
}

// countWrite records that the state has replaced up to that many bytes of a key.
func (hs *holds) countWrite(a *Application, id keyID, bytes int64) {
	hs.mu.Lock()
	defer hs.mu.Unlock()
	for _, h := range hs.active {
		if h.app == a {
			h.retain(id, bytes)
		}
	}
}

// countFlush records that the state has removed all keys of a database.
func (hs *holds) countFlush(a *Application, db int) {
	hs.mu.Lock()
	defer hs.mu.Unlock()
	for _, h := range hs.active {
		if h.app != a {
			continue
		}
		for _, bytes := range h.shared[db] {
			h.retainedBytes += bytes
		}
		h.shared[db] = nil
	}
}

// retainedBytes counts a version once for each run that has it.
func (hs *holds) retainedBytes() (bytes int64) {
	hs.mu.Lock()
	defer hs.mu.Unlock()
	for _, h := range hs.active {
		bytes += h.retainedBytes
	}
	return bytes
}

// interruptLargest ends the run that retains most, if there is one.
func (hs *holds) interruptLargest() {
	hs.mu.Lock()
	defer hs.mu.Unlock()
	if len(hs.active) == 0 {
		return
	}
	slices.SortFunc(hs.active, func(a, b *hold) int { return cmp.Compare(b.retainedBytes, a.retainedBytes) })
	hs.active[0].interrupt()
	hs.active = slices.Delete(hs.active, 0, 1)
}

// InterruptRuns ends the reads and scripts that hold much of a table whose content is being discarded.
func (t *Table) InterruptRuns() {
	t.holds.mu.Lock()
	defer t.holds.mu.Unlock()
	for _, h := range t.holds.active {
		h.interrupt()
	}
	t.holds.active = nil
}

// boundHolds must follow the changes that can make the state or the old versions grow.
func (t *Table) boundHolds() {
	if t.budget.Bytes() == 0 || t.holds.retainedBytes() <= minRetainedBytes {
		return
	}
	freeBytes := max(0, t.budget.Bytes()-t.MemoryBytes().Total)
	for t.holds.retainedBytes() > minRetainedBytes+freeBytes/freeBudgetPart {
		t.holds.interruptLargest()
	}
}

// holdKey tracks a key that a run without the lock has just loaded. The run must call releaseHold when it ends.
func (o *overlay) holdKey(k *txKey) {
	if o.hold != nil {
		o.t.holds.addKeys(o.hold, k)
		return
	}
	o.loadedBytes += k.item.Size()
	if o.loadedBytes > minHeldBytes {
		o.hold = &hold{app: o.app, onInterrupt: o.onInterrupt}
		o.t.holds.addKeys(o.hold, o.keys...)
		o.t.holds.add(o.hold)
	}
}

// setOnInterrupt does not need the state's lock.
func (o *overlay) setOnInterrupt(f func(error)) {
	o.onInterrupt = f
	if o.hold == nil {
		return
	}
	o.t.holds.mu.Lock()
	defer o.t.holds.mu.Unlock()
	o.hold.onInterrupt = f
}

// releaseHold does not need the state's lock.
func (o *overlay) releaseHold() {
	if o.hold != nil {
		o.t.holds.remove(o.hold)
	}
}

// checkHold returns an error if apply has interrupted the run.
func (o *overlay) checkHold() error {
	if o.hold != nil && o.hold.isInterrupted.Load() {
		return errRetainsTooMuch()
	}
	return nil
}

// countOverwriteForHolds counts the elements and tree nodes of a collection that the transaction may have replaced,
// like countOverwrittenElements.
func (o *overlay) countOverwriteForHolds(k *txKey) {
	bytes := k.item.Size()
	if !k.wasCleared {
		bytes = min(bytes, int64(o.work)) // copying a leaf or storing an element costs about a unit for each byte, or more
	}
	o.t.holds.countWrite(o.app, k.keyID, bytes)
}
