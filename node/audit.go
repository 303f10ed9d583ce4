package node

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"runtime"
	"time"

	"github.com/hydrastore/hydrastore/internal/volume"
	"github.com/hydrastore/hydrastore/node/audit"
	"github.com/hydrastore/hydrastore/node/internal/metric"
	"github.com/hydrastore/hydrastore/session"
)

// ErrAudit is returned by New if the audit log cannot be opened.
var ErrAudit = errors.New("open the audit log")

// openAudit opens the audit log, if one is configured. The data directory must exist and no entry may have been applied
// yet.
func (n *Node) openAudit() error {
	c := n.config.Audit
	if c.File == "" {
		return nil
	}
	c.CheckpointFile = filepath.Join(n.config.Cluster.Dir, "audit.mark")
	c.Node = n.config.Cluster.Name
	c.Logger = n.logger
	if n.raft != nil && c.WritesToFile() && volume.SameFileSystem(filepath.Dir(c.File), n.config.Cluster.Dir) {
		c.CheckSpace = n.checkAuditSpace // or a flood of lines could stop all logins
	}
	auditLog, err := audit.Open(c)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrAudit, err)
	}
	n.audit = auditLog
	n.auditReads = volume.NewSlots(runtime.GOMAXPROCS(0) + 1) // more than the queries that run at once
	return nil
}

// checkAuditSpace returns an error while an audit file beside the data directory must not grow. A node that is
// about to stop lets it use the space up to the reserve, because the waiting lines might otherwise be lost.
func (n *Node) checkAuditSpace() error {
	check := n.raft.CheckSpareSpace
	if n.draining.Load() {
		check = n.raft.CheckDiskSpace
	}
	if err := check(); err != nil {
		return fmt.Errorf("%w: free some space, or move audit.file to another volume", err)
	}
	return nil
}

// ReopenAudit closes the audit file and reopens it under the configured name, for log rotation. It does nothing without
// an audit file.
func (n *Node) ReopenAudit(ctx context.Context) error {
	if n.audit == nil {
		return nil
	}
	return n.audit.Reopen(ctx)
}

// queryHistory queries the audit log. Existing lines stay readable even if writes are failing.
func (n *Node) queryHistory(ctx context.Context, q session.HistoryQuery) (session.HistoryPage, error) {
	waiting, cancel := context.WithTimeout(ctx, auditWaitTimeout)
	defer cancel()
	lagging := n.audit.WaitWritten(waiting) != nil
	if lagging && ctx.Err() != nil {
		return session.HistoryPage{}, ctx.Err()
	}
	page, err := volume.Read(ctx, n.auditReads, func() (session.HistoryPage, error) {
		return audit.ReadHistory(ctx, n.config.Audit.File, q, n.fsm.WallOffset())
	})
	page.LeaderOnly = n.config.Audit.Nodes == audit.LeaderOnly
	page.Lagging = lagging
	return page, err
}

// auditWaitTimeout is how long a history query waits for queued lines to be written.
const auditWaitTimeout = time.Second

// closeAudit writes the queued lines and closes the audit log. No more entries may be applied.
func (n *Node) closeAudit(ctx context.Context) error {
	if n.audit == nil {
		return nil
	}
	return n.audit.Close(ctx)
}

func (n *Node) collectAuditMetrics(out metric.SampleWriter) {
	m := n.audit.Metrics()
	out.Counter("audit_lines_total", "Audit lines written.", float64(m.Written))
	out.Counter("audit_lost_lines_total", "Audit lines dropped because the queue was full; each loss has a gap line.",
		float64(m.Lost))
	out.Counter("audit_write_failures_total", "Writes to the audit log that failed and were retried.",
		float64(m.Failed))
	out.Gauge("audit_queued_lines", "Audit lines that wait to be written.", float64(m.Waiting))
}
