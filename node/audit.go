package node

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/hydrastore/hydrastore/node/audit"
	"github.com/hydrastore/hydrastore/node/internal/metric"
	"github.com/hydrastore/hydrastore/session"
)

// ErrAudit is the error of New when the audit trail cannot be written where it should.
var ErrAudit = errors.New("start the audit trail")

// openAudit opens the audit trail, if there is to be one. The data folder is there, and nothing has been applied.
func (n *Node) openAudit() error {
	c := n.config.Audit
	if c.File == "" {
		return nil
	}
	c.Mark = filepath.Join(n.config.Cluster.Dir, "audit.mark")
	c.Node = n.config.Cluster.Name
	c.Logger = n.logger
	trail, err := audit.Open(c)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrAudit, err)
	}
	n.audit = trail
	return nil
}

// ReopenAudit lets go of an audit file that was renamed, and goes on in a new one under the configured name. Without a
// file it does nothing.
func (n *Node) ReopenAudit(ctx context.Context) error {
	if n.audit == nil {
		return nil
	}
	return n.audit.Reopen(ctx)
}

// history reads the audit trail. A trail that cannot be written keeps nobody from reading what it has.
func (n *Node) history(ctx context.Context, q session.HistoryQuery) (session.History, error) {
	waiting, cancel := context.WithTimeout(ctx, auditPatience)
	defer cancel()
	if err := n.audit.Written(waiting); err != nil && ctx.Err() != nil {
		return session.History{}, ctx.Err()
	}
	return audit.History(ctx, n.config.Audit.File, q)
}

// auditPatience is how long a history waits for lines that are not written yet.
const auditPatience = time.Second

// closeAudit writes what waits. Nothing is applied any more.
func (n *Node) closeAudit(ctx context.Context) error {
	if n.audit == nil {
		return nil
	}
	return n.audit.Close(ctx)
}

func (n *Node) collectAudit(out metric.Scrape) {
	m := n.audit.Metrics()
	out.Counter("audit_lines_total", "Audit lines written.", float64(m.Written))
	out.Counter("audit_lost_lines_total", "Audit lines lost because too many waited; each loss has a gap line.",
		float64(m.Lost))
	out.Counter("audit_write_failures_total", "Writes of the audit trail that failed and were tried again.",
		float64(m.Failed))
	out.Gauge("audit_queued_lines", "Audit lines that wait to be written.", float64(m.Waiting))
}
