// Package budget is the table that derives the cluster's memory budget from the node with the least memory, and from
// the external store. Its constants are part of the replicated rules, and docs/adr/0100-memory-quotas-in-bytes.md
// derives them.
package budget

import (
	"cmp"
	"math"
	"slices"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/fsm/internal/table"
	"github.com/hydrastore/hydrastore/session"
)

// The accounted memory of a record, including its index entries but not its blobs. fsm/DESIGN.md lists the parts, and
// TestMemoryBytes_CoverTheHeap measures them.
const (
	SessionRecordBytes = 264
	UserRecordBytes    = 120
)

const (
	// A node reserves a part of its memory for buffers, connections, garbage, and tables that have their own limits.
	reservedPart     = 16
	minReservedBytes = 256 << 20
	// headroomPart of the rest is for fragmentation, and for the old versions that snapshots retain.
	headroomPart = 8
	// snapshotPart is the size of the snapshots' share of that, relative to the budget.
	snapshotPart = 9
	// minBudgetPart of a node's memory is for the state, even on a small node.
	minBudgetPart = 16

	// Applications leave usersPart of the budget to users and their sessions. Of a small budget they leave more, up to
	// minUsersBytes or maxUsersPart.
	usersPart     = 16
	minUsersBytes = 32 << 20
	maxUsersPart  = 4

	// storePart of a disk or of an external store's memory is for the budget. Either holds up to three snapshots, a
	// reserve for the next one and the log. A log's file has free pages, and Redis allocates up to a quarter more than
	// each record needs. A snapshot also has the tables that are not accounted, which add up to a third.
	storePart = 8
	// bytesPerRecord of the budget allow one record in a table that is not accounted. A node with 1 GiB gets a million.
	bytesPerRecord = 704

	maxNodeMemory = 1 << 50 // sums over all applications cannot overflow

	// maxReports is far above the size of a cluster. A larger one keeps those of its smallest nodes.
	maxReports = 256
)

// NodeMemory is the memory that a node has reported. The zero value stands for no report.
type NodeMemory struct {
	Node       string
	Bytes      int64
	StoreBytes int64 // the space for the log and the snapshots, on a disk or in an external store; 0 = no limit
}

// BudgetBytes returns how many bytes of state the node and its store can hold, or 0 if the node has not reported its
// memory.
func (n NodeMemory) BudgetBytes() int64 {
	usable := n.Bytes - max(minReservedBytes, n.Bytes/reservedPart)
	ofNode := max(usable-usable/headroomPart, n.Bytes/minBudgetPart)
	if n.StoreBytes == 0 {
		return ofNode
	}
	return min(ofNode, max(1, n.StoreBytes/storePart))
}

// compare orders reports by their budget, and then by their node.
func (n NodeMemory) compare(other NodeMemory) int {
	return cmp.Or(cmp.Compare(n.BudgetBytes(), other.BudgetBytes()), cmp.Compare(n.Node, other.Node))
}

func (n NodeMemory) validate() *session.Error {
	return cmp.Or(
		check.NodeID("node", n.Node),
		check.Range("bytes", n.Bytes, 1, maxNodeMemory),
		check.Range("store_bytes", n.StoreBytes, 0, math.MaxInt64),
	)
}

// Advice tells an operator how to raise the budget.
func (n NodeMemory) Advice() string {
	if withoutStore := (NodeMemory{Bytes: n.Bytes}); n.BudgetBytes() < withoutStore.BudgetBytes() {
		return "give the smallest node a larger disk (limits.disk), or an external store more memory (maxmemory)"
	}
	return "give the smallest node more memory (limits.memory)"
}

// Table holds the latest report of each node. The smallest alone would not do: when that node gets more memory, the
// budget would be too large until the next smallest one has noticed.
type Table struct {
	env     *table.Env
	reports []NodeMemory // ascending; at most maxReports
}

// New returns a table without a report.
func New(env *table.Env) *Table { return &Table{env: env} }

// Reports returns a copy of the reports, the smallest first.
func (t *Table) Reports() []NodeMemory { return slices.Clone(t.reports) }

// Smallest returns the report that determines the budget.
func (t *Table) Smallest() NodeMemory {
	if len(t.reports) == 0 {
		return NodeMemory{}
	}
	return t.reports[0]
}

// IsOutdatedBy reports whether a node's report would change the table.
func (t *Table) IsOutdatedBy(n NodeMemory) bool {
	return !slices.Equal(t.reports, t.reportsWith(n, ""))
}

// reportsWith returns the reports after that of n, without that of the node departed.
func (t *Table) reportsWith(n NodeMemory, departed string) []NodeMemory {
	reports := slices.DeleteFunc(t.Reports(), func(r NodeMemory) bool { return r.Node == n.Node || r.Node == departed })
	reports = append(reports, n)
	slices.SortFunc(reports, NodeMemory.compare)
	return reports[:min(len(reports), maxReports)]
}

// Bytes returns the budget for the whole state; 0 = no limit, because no node has reported its memory.
func (t *Table) Bytes() int64 { return t.Smallest().BudgetBytes() }

// ApplicationBytes returns the part of the budget that applications divide among themselves.
func (t *Table) ApplicationBytes() int64 { return t.Bytes() - t.MinUsersBytes() }

// MinUsersBytes returns the part of the budget that applications cannot take.
func (t *Table) MinUsersBytes() int64 {
	return max(t.Bytes()/usersPart, min(minUsersBytes, t.Bytes()/maxUsersPart))
}

// Capacity returns how many records an unaccounted table may hold, if it has at most maxRecords on large nodes.
func (t *Table) Capacity(maxRecords int) int {
	if t.Bytes() == 0 {
		return maxRecords
	}
	return int(min(t.Bytes()/bytesPerRecord, int64(maxRecords)))
}

// SnapshotBytes returns the memory beyond the budget that is set aside for the old versions that snapshots retain.
func (t *Table) SnapshotBytes() int64 { return t.Bytes() / snapshotPart }

// Apply implements table.Applier.
func (t *Table) Apply(c *fsmpb.Command, _ *fsmpb.Result) (bool, *session.Error) {
	if k, ok := c.Kind.(*fsmpb.Command_ReportMemory); ok {
		return true, t.reportMemory(k.ReportMemory)
	}
	return false, nil
}

func (t *Table) reportMemory(c *fsmpb.ReportMemory) *session.Error {
	reported := NodeMemory{Node: t.env.Origin, Bytes: c.Bytes, StoreBytes: c.StoreBytes}
	if err := reported.validate(); err != nil {
		return err
	}
	t.reports = t.reportsWith(reported, c.Departed)
	return nil
}

// Freeze implements table.Table.
func (t *Table) Freeze(h *fsmpb.SnapshotHeader) []table.Section {
	for _, r := range t.reports {
		h.MemoryReports = append(h.MemoryReports, &fsmpb.MemoryReport{Node: r.Node, Bytes: r.Bytes, StoreBytes: r.StoreBytes})
	}
	return nil
}

// Restore implements table.Table.
func (t *Table) Restore(h *fsmpb.SnapshotHeader) (table.Decoders, *session.Error) {
	for _, r := range h.MemoryReports {
		reported := NodeMemory{Node: r.Node, Bytes: r.Bytes, StoreBytes: r.StoreBytes}
		if err := reported.validate(); err != nil {
			return nil, check.Within("memory_reports", err)
		}
		t.reports = t.reportsWith(reported, "")
	}
	return nil, nil
}
