package cluster

import (
	"github.com/hydrastore/hydrastore/cluster/internal/link"
	"github.com/hydrastore/hydrastore/cluster/internal/readindex"
	"github.com/hydrastore/hydrastore/cluster/internal/storage"
	"github.com/hydrastore/hydrastore/cluster/internal/transport"
)

// Types of the internal packages that are part of this package's API.
type (
	// TLSFiles names the PEM files with which nodes authenticate each other.
	TLSFiles = link.TLSFiles
	// Identity identifies the authenticated sender of an RPC. See Cluster.RegisterRPCHandler.
	Identity = link.Identity
	// Vote is a voter's report of its Raft term. See Cluster.ReadIndex.
	Vote = readindex.TermVote
	// DiskOp is a write that Faults.Disk intercepts.
	DiskOp = storage.WriteOp
	// RaftMessage is a message that Faults.Raft intercepts.
	RaftMessage = transport.Message
)

// Values that Faults can match.
const (
	DiskAppend        = storage.OpAppend
	RaftAppendEntries = transport.KindAppendEntries
)

// ErrUnreachable reports that an RPC was not sent, so the peer has certainly not executed it.
var ErrUnreachable = link.ErrUnreachable

// RPCError returns an error that a handler can return to pass a code and a message to the caller.
func RPCError(code, message string) error { return link.NewCallError(code, message) }

// FreeBytes returns the space that this process may still use on the disk of dir, and false if that is unknown.
func FreeBytes(dir string) (uint64, bool) { return storage.FreeBytes(dir) }
