package appdb

import "github.com/hydrastore/hydrastore/internal/keyspace"

// heavyEntryWork is about a millisecond. Lighter entries are applied faster than a disk commits them.
const heavyEntryWork keyspace.Work = 1_000_000

// HeavyEntries finds the log entries in which one application has done much work. It is not part of the replicated
// state. The zero value has seen no entry.
type HeavyEntries struct {
	index     uint64        // of the latest entry with a command of the application
	work      keyspace.Work // of the application in that entry
	lastIndex uint64
}

// Record adds the work of a command in the entry at index.
func (h *HeavyEntries) Record(index uint64, work keyspace.Work) {
	if index != h.index {
		h.index, h.work = index, 0
	}
	h.work += work
	if h.work >= heavyEntryWork {
		h.lastIndex = index
	}
}

// LastIndex returns the index of the latest heavy entry, or 0.
func (h *HeavyEntries) LastIndex() uint64 { return h.lastIndex }
