// Package table defines what the state machine requires of a table: a part of the replicated state that has its own
// package and owns its records. Package fsm registers each table once, and then expires, snapshots and restores all of
// them alike.
//
// The methods of the interfaces run on the applying goroutine. Those that write do so with the state locked. A table's
// read methods need the state's read lock.
package table

import (
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/mem"
	"github.com/hydrastore/hydrastore/session"
)

// Env is the context in which the current entry is applied. Package fsm advances it, and tables only read it.
type Env struct {
	ClockMS    int64 // the replicated clock, in Unix milliseconds
	WallOffset WallOffset
	Origin     string // the node whose batch is being applied
	// SnapshotGen is the generation of the newest snapshot that was running when the entry began; 0 = none.
	SnapshotGen uint64
	Hasher      mem.Hasher
}

// Table is a part of the replicated state that is stored in snapshots.
type Table interface {
	// Freeze stores the table's small collections in header, and returns the sections with its other records. Later
	// entries must change neither, because the snapshot is written concurrently with them.
	Freeze(header *fsmpb.SnapshotHeader) []Section
	// Restore reads what Freeze stored in header into an empty table, and returns the decoders for its sections. Env has
	// the snapshot's clock. Restore and the decoders reject what no log can produce, and the table is then discarded.
	Restore(header *fsmpb.SnapshotHeader) (Decoders, *session.Error)
}

// Expirer is a Table with records that expire.
type Expirer interface {
	// Expire removes a bounded number of expired records. It runs at the start of each entry.
	Expire()
}

// Applier is a Table with commands that concern no other table and have no caller to authorize.
type Applier interface {
	// Apply applies c and sets the payload of r, or returns false if c is not one of the table's commands. A rejected
	// command changes nothing.
	Apply(c *fsmpb.Command, r *fsmpb.Result) (handled bool, err *session.Error)
}

// Clearer is a Table that describes the stored users and sessions.
type Clearer interface {
	// Clear discards what was true only of those, when an import replaces them.
	Clear()
}

// Relocator is a Table that can have thousands of small objects on Go's heap.
type Relocator interface {
	// Relocations returns those of all its structures, for one pass of defragmentation.
	Relocations() []mem.Relocation
}

// SetCount sets a count as the payload of a result.
func SetCount(r *fsmpb.Result, n uint64) { r.Payload = &fsmpb.Result_Count{Count: n} }

// SetVersion sets a version as the payload of a result.
func SetVersion(r *fsmpb.Result, version uint64) { r.Payload = &fsmpb.Result_Version{Version: version} }
