// Package lease is the table of leases, each of which assigns a cluster-wide task to one node for a limited time.
package lease

import (
	"cmp"
	"slices"
	"time"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/fsm/internal/reject"
	"github.com/hydrastore/hydrastore/fsm/internal/table"
	"github.com/hydrastore/hydrastore/session"
)

const (
	maxLeases    = 16
	maxNameBytes = 64
	maxNoteBytes = 256
	maxLeaseMS   = int64(time.Hour / time.Millisecond)
)

// Lease identifies the node that performs a task. An expired lease stays stored, so that the next holder can read its
// note.
type Lease struct {
	Node     string // the current or last holder; "" = never held
	ExpiryMS int64  // from this time on, other nodes may acquire it
	Note     []byte
}

// Table holds at most maxLeases leases.
type Table struct {
	env    *table.Env
	leases []*fsmpb.StoredLease // sorted by name; each is immutable
}

// New returns an empty table.
func New(env *table.Env) *Table { return &Table{env: env} }

// Get returns a copy of the named lease, or the zero Lease.
func (t *Table) Get(name string) Lease {
	at, found := t.find(name)
	if !found {
		return Lease{}
	}
	l := t.leases[at]
	return Lease{Node: l.Node, ExpiryMS: l.ExpiryMs, Note: append([]byte{}, l.Note...)}
}

func (t *Table) find(name string) (at int, found bool) {
	byName := func(l *fsmpb.StoredLease, name string) int { return cmp.Compare(l.Name, name) }
	return slices.BinarySearchFunc(t.leases, name, byName)
}

// Apply implements table.Applier.
func (t *Table) Apply(c *fsmpb.Command, r *fsmpb.Result) (bool, *session.Error) {
	if k, ok := c.Kind.(*fsmpb.Command_HoldLease); ok {
		return true, t.holdLease(k.HoldLease, r)
	}
	return false, nil
}

// holdLease acquires or renews a lease. The count is 0 if another node holds it.
func (t *Table) holdLease(c *fsmpb.HoldLease, r *fsmpb.Result) *session.Error {
	wanted := &fsmpb.StoredLease{
		Name: c.Name, Node: t.env.Origin, ExpiryMs: t.env.ClockMS + c.LeaseMs, Note: slices.Clone(c.Note),
	}
	if err := cmp.Or(check.Range("lease_ms", c.LeaseMs, 0, maxLeaseMS), validate(wanted)); err != nil {
		return err
	}
	at, found := t.find(c.Name)
	if !found {
		if len(t.leases) == maxLeases {
			return reject.ClusterLimit("leases")
		}
		t.leases = slices.Insert(t.leases, at, wanted)
		table.SetCount(r, 1)
		return nil
	}
	held := t.leases[at]
	if held.Node != wanted.Node && held.ExpiryMs > t.env.ClockMS {
		table.SetCount(r, 0)
		return nil
	}
	if c.Note == nil {
		wanted.Note = held.Note
	}
	t.leases[at] = wanted
	table.SetCount(r, 1)
	return nil
}

func validate(l *fsmpb.StoredLease) *session.Error {
	return cmp.Or(
		check.LenRange("name", l.Name, 1, maxNameBytes),
		check.UTF8("name", l.Name),
		check.NodeID("node", l.Node),
		check.LenRange("note", l.Note, 0, maxNoteBytes),
	)
}

// Freeze implements table.Table.
func (t *Table) Freeze(h *fsmpb.SnapshotHeader) []table.Section {
	h.Leases = slices.Clone(t.leases)
	return nil
}

// Restore implements table.Table.
func (t *Table) Restore(h *fsmpb.SnapshotHeader) (table.Decoders, *session.Error) {
	if err := check.Count("leases", len(h.Leases), maxLeases); err != nil {
		return nil, err
	}
	for _, m := range h.Leases {
		at, _ := t.find(m.Name)
		err := cmp.Or(
			validate(m),
			check.That("name", at == len(t.leases), "is not in ascending order"),
			check.Range("expiry_ms", m.ExpiryMs, 0, t.env.ClockMS+maxLeaseMS),
		)
		if err != nil {
			return nil, check.Within("leases", err)
		}
		t.leases = append(t.leases, &fsmpb.StoredLease{Name: m.Name, Node: m.Node, ExpiryMs: m.ExpiryMs, Note: m.Note})
	}
	return nil, nil
}
