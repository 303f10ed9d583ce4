package cluster

import (
	"errors"
	"io"
)

// StateMachine is the application state that the cluster replicates.
//
// Apply, Established, Snapshot and Restore are called sequentially, on one goroutine, in log order. Every node sees the
// same calls with the same data, except that a node restored from a snapshot sees the snapshot instead of the preceding
// entries.
type StateMachine interface {
	// Apply applies committed entries in order. The entries and their data are valid only during the call. An error means
	// that this node cannot continue without diverging (for example, an unknown command): Config.Fatal is called and
	// nothing more is applied.
	Apply(entries []Entry) error

	// Established is called when the entry that announces a new leader is applied. Every later entry has the Raft term
	// l.Epoch or higher. l.Self is true if this node is that leader. It is also called right after Restore, with the
	// leader recorded in the snapshot, so l.Epoch may repeat but never decreases.
	Established(l Leadership)

	// Snapshot captures the current state. It blocks applies, so its duration must not depend on the state's size. The
	// Snapshot is written concurrently with later applies.
	Snapshot() (Snapshot, error)

	// Restore replaces the state with the snapshot in r, which is on this node's disk and matches its checksum. index and
	// term are those of the snapshot's last entry. On error the current state must be unchanged, unless the error wraps
	// ErrStateLost.
	Restore(r io.Reader, index, term uint64) error
}

// ErrStateLost is for a StateMachine.Restore that has failed and left no usable state. Config.Fatal is called and
// nothing more is applied.
var ErrStateLost = errors.New("the node must restart")

// Entry is one committed application entry.
type Entry struct {
	// Index is the log index. Indexes increase, with gaps for non-application entries.
	Index uint64
	// Term is the Raft term in which the entry was proposed, that is, the proposing leader's epoch.
	Term uint64
	// Data is the argument of Propose. The log owns it: copy anything retained after the call.
	Data []byte
}

// Snapshot is the state of a StateMachine at one index.
type Snapshot interface {
	// WriteTo writes the state. It is called at most once, on its own goroutine, concurrently with Apply. Its writer never
	// waits for Apply.
	io.WriterTo
	// Release is called exactly once when the snapshot is no longer needed, even if it was never written.
	Release()
}

// Leadership identifies the leader according to this node's applied log. The zero value means that no leader is known.
type Leadership struct {
	// NodeID is the leader's node id.
	NodeID string
	// Epoch is the Raft term in which the leader was elected. It only increases.
	Epoch uint64
	// Self is true if this node is the leader.
	Self bool
}
