package node

import (
	"context"
	"log/slog"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/node/audit"
	"github.com/hydrastore/hydrastore/node/raftlog"
)

// raftLogHooks forwards the log's notifications to the service and the audit log.
func (n *Node) raftLogHooks() raftlog.Hooks {
	return raftlog.Hooks{
		Applied: func(a *fsm.ApplyResult) {
			n.Services.OnApply(a)
			if n.audit != nil {
				n.audit.RecordAppliedEntry(a.Index, audit.EntryTime{ClockMS: a.ClockMS, WallOffset: a.WallOffset}, a.Events)
			}
		},
		Restored: func() {
			n.Services.OnRestore()
			if n.audit != nil {
				at := audit.EntryTime{ClockMS: n.fsm.ClockMS(), WallOffset: n.fsm.WallOffset()}
				n.audit.RecordSnapshotRestore(n.fsm.Index(), at)
			}
		},
		Established: func(self bool) {
			if n.audit != nil {
				n.audit.RecordLeaderChange(self)
			}
		},
		Leading:  func(ctx context.Context) { n.Services.SeedDefaults(ctx) },
		Snapshot: n.flushAudit,
	}
}

// flushAudit waits until the audit log has reached a snapshot's index, because a restart does not replay the entries
// before it.
func (n *Node) flushAudit(index uint64) {
	if n.audit == nil {
		return
	}
	if err := n.audit.Flush(index); err != nil {
		n.logger.Error(
			"writing a snapshot ahead of the audit log; if the node stops now, the audit log will have a gap",
			slog.Any("error", err),
		)
	}
}
