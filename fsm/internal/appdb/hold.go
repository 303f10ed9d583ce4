package appdb

import (
	"cmp"
	"errors"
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
	// All runs together may retain baseRetentionBytes plus freeBudgetPart of the unused budget. Snapshots use the rest.
	baseRetentionBytes = maxMemoryBytes
	freeBudgetPart     = 2
)

// ErrOldValuesTooLarge is the cause of the error with which apply interrupts a run.
var ErrOldValuesTooLarge = errors.New("the old versions of the run's keys do not fit into the free memory")

func errRetainsTooMuch() error {
	return &session.Error{
		Code: session.CodeOverloaded, Err: ErrOldValuesTooLarge,
		Message: "the keys of the command were replaced while it ran, and the node lacks the memory for both versions; " +
			"it had no effect",
	}
}

// heldKey is the part of a key that a run may still share with the state.
type heldKey struct {
	bytes int64
	// editedBytes is the part of bytes that edits of a collection may have replaced. It is far too high if they keep
	// changing the same elements.
	editedBytes int64
}

// hold is what one run keeps in memory.
type hold struct {
	app           *Application
	isInterrupted atomic.Bool

	// Guarded by holds.mu.
	keys          [databaseCount]map[session.KeyHash]heldKey
	replacedBytes int64       // that the state no longer has
	editedBytes   int64       // the sum over keys
	onInterrupt   func(error) // may be nil
}

func (h *hold) count(id keyID, c keyChange) {
	before, isHeld := h.keys[id.db][id.hash]
	if !isHeld {
		return
	}
	after := heldKey{bytes: max(0, before.bytes-c.replacedBytes)}
	after.editedBytes = min(before.editedBytes+c.editedBytes, after.bytes)
	h.keys[id.db][id.hash] = after
	h.replacedBytes += before.bytes - after.bytes
	h.editedBytes += after.editedBytes - before.editedBytes
}

func (h *hold) minRetainedBytes() int64 { return h.replacedBytes }
func (h *hold) maxRetainedBytes() int64 { return h.replacedBytes + h.editedBytes }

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
		if h.keys[k.db] == nil {
			h.keys[k.db] = map[session.KeyHash]heldKey{}
		}
		h.keys[k.db][k.hash] = heldKey{bytes: k.item.Size()}
	}
}

func (hs *holds) countWrite(a *Application, id keyID, c keyChange) {
	hs.mu.Lock()
	defer hs.mu.Unlock()
	for _, h := range hs.active {
		if h.app == a {
			h.count(id, c)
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
		for _, k := range h.keys[db] {
			h.replacedBytes += k.bytes
			h.editedBytes -= k.editedBytes
		}
		h.keys[db] = nil
	}
}

// exceed reports whether the runs retain more than limitBytes by a measure. A version counts once for each run.
func (hs *holds) exceed(limitBytes int64, bytesOf func(*hold) int64) bool {
	hs.mu.Lock()
	defer hs.mu.Unlock()
	var bytes int64
	for _, h := range hs.active {
		bytes += bytesOf(h)
	}
	return bytes > limitBytes
}

// interruptLargest ends the run that retains most by a measure, if there is one.
func (hs *holds) interruptLargest(bytesOf func(*hold) int64) {
	hs.mu.Lock()
	defer hs.mu.Unlock()
	if len(hs.active) == 0 {
		return
	}
	slices.SortFunc(hs.active, func(a, b *hold) int { return cmp.Compare(bytesOf(b), bytesOf(a)) })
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

// BoundHolds interrupts runs until their old versions fit. It must follow the changes that can make those or the state
// grow. isMemoryShort measures the process, and decides whether the estimate for edited collections counts.
func (t *Table) BoundHolds(isMemoryShort func() bool) {
	if t.budget.Bytes() == 0 || !t.holds.exceed(baseRetentionBytes, (*hold).maxRetainedBytes) {
		return
	}
	freeBytes := max(0, t.budget.Bytes()-t.MemoryBytes().Total)
	limitBytes := baseRetentionBytes + freeBytes/freeBudgetPart
	bytesOf := (*hold).minRetainedBytes
	if isMemoryShort() {
		bytesOf = (*hold).maxRetainedBytes
	}
	for t.holds.exceed(limitBytes, bytesOf) {
		t.holds.interruptLargest(bytesOf)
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
