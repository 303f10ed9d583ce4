// Package budget is the table that derives the cluster's memory budget from the node with the least memory. Its
// constants are part of the replicated rules, and docs/adr/0100-memory-quotas-in-bytes.md derives them.
package budget

import (
	"cmp"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/fsm/internal/table"
	"github.com/hydrastore/hydrastore/session"
)

const (
	reservedBytes = 256 << 20 // memory set aside on each node for log caches, buffers and password hashing
	// copies that may be in memory at once: the state, a snapshot being written, and one being installed
	stateCopies   = 3
	minBudgetPart = 16      // the state may always use at least 1/minBudgetPart of a node's memory, even on a small node
	maxNodeMemory = 1 << 50 // sums over all applications cannot overflow
)

// NodeMemory is the memory that a node has reported. The zero value stands for no report.
type NodeMemory struct {
	Node  string
	Bytes int64
}

// BudgetBytes returns how many bytes of state the node can hold, or 0 if it has not reported its memory.
func (n NodeMemory) BudgetBytes() int64 {
	return max((n.Bytes-reservedBytes)/stateCopies, n.Bytes/minBudgetPart)
}

// BecomesMinMemoryNode reports whether n should replace smallest as the node with the least memory, which sets the
// cluster's budget. departed is a node that has left the cluster, or "".
func (n NodeMemory) BecomesMinMemoryNode(smallest NodeMemory, departed string) bool {
	isObsolete := smallest.Node == "" || smallest.Node == n.Node || smallest.Node == departed
	return n != smallest && (isObsolete || n.Bytes < smallest.Bytes)
}

func (n NodeMemory) validate() *session.Error {
	return cmp.Or(check.NodeID("node", n.Node), check.Range("bytes", n.Bytes, 1, maxNodeMemory))
}

// Table holds the report of the node with the least memory.
type Table struct {
	env      *table.Env
	smallest NodeMemory
}

// New returns a table without a report.
func New(env *table.Env) *Table { return &Table{env: env} }

// Smallest returns the report that determines the budget.
func (t *Table) Smallest() NodeMemory { return t.smallest }

// Bytes returns the budget for the whole state; 0 = no limit, because no node has reported its memory.
func (t *Table) Bytes() int64 { return t.smallest.BudgetBytes() }

// ApplicationBytes returns the part of the budget that applications divide among themselves.
func (t *Table) ApplicationBytes() int64 { return t.Bytes() / 4 * 3 }

// Apply implements table.Applier.
func (t *Table) Apply(c *fsmpb.Command, _ *fsmpb.Result) (bool, *session.Error) {
	if k, ok := c.Kind.(*fsmpb.Command_ReportMemory); ok {
		return true, t.reportMemory(k.ReportMemory)
	}
	return false, nil
}

func (t *Table) reportMemory(c *fsmpb.ReportMemory) *session.Error {
	reported := NodeMemory{Node: t.env.Origin, Bytes: c.Bytes}
	if err := reported.validate(); err != nil {
		return err
	}
	if reported.BecomesMinMemoryNode(t.smallest, c.Departed) {
		t.smallest = reported
	}
	return nil
}

// Freeze implements table.Table.
func (t *Table) Freeze(h *fsmpb.SnapshotHeader) []table.Section {
	h.SmallestNode = t.smallest.Node
	h.SmallestNodeBytes = t.smallest.Bytes
	return nil
}

// Restore implements table.Table.
func (t *Table) Restore(h *fsmpb.SnapshotHeader) (table.Decoders, *session.Error) {
	t.smallest = NodeMemory{Node: h.SmallestNode, Bytes: h.SmallestNodeBytes}
	if t.smallest == (NodeMemory{}) {
		return nil, nil
	}
	return nil, check.Within("smallest_node", t.smallest.validate())
}
