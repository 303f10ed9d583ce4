package fsm

import (
	"cmp"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

const (
	maxLeases         = 16
	maxLeaseNameBytes = 64
	maxLeaseNoteBytes = 256
	maxLeaseMS        = int64(time.Hour / time.Millisecond)
)

// lease grants one node a task that any node could do. It is kept after it expires, to preserve the note.
type lease struct {
	name, node string
	expiryMS   int64 // after this, other nodes may acquire it
	note       string
}

// Lease identifies the node that performs a cluster-wide task.
type Lease struct {
	Node     string // the current or last holder; "" = never held
	ExpiryMS int64
	Note     []byte
}

func (s *state) findLease(name string) (at int, known bool) {
	return slices.BinarySearchFunc(s.leases, name, func(l lease, name string) int { return cmp.Compare(l.name, name) })
}

// Lease returns the named lease, or the zero Lease.
func (m *Machine) Lease(name string) Lease {
	return withReadLock(m, func(s *state) Lease {
		at, known := s.findLease(name)
		if !known {
			return Lease{}
		}
		l := s.leases[at]
		return Lease{Node: l.node, ExpiryMS: l.expiryMS, Note: []byte(l.note)}
	})
}

func (s *state) holdLease(c *fsmpb.HoldLease, r *fsmpb.Result) *session.Error {
	wanted := lease{name: c.Name, node: s.origin, expiryMS: s.clock + c.LeaseMs, note: string(c.Note)}
	if c.LeaseMs < 0 || c.LeaseMs > maxLeaseMS || !wanted.valid() {
		return errMalformed()
	}
	at, known := s.findLease(c.Name)
	switch {
	case !known && len(s.leases) == maxLeases:
		return errClusterLimit("leases")
	case !known:
		s.leases = slices.Insert(s.leases, at, wanted)
	case s.leases[at].node != s.origin && s.leases[at].expiryMS > s.clock:
		setResultCount(r, 0)
		return nil
	case c.Note == nil:
		wanted.note = s.leases[at].note
	}
	s.leases[at] = wanted
	setResultCount(r, 1)
	return nil
}

func (l *lease) valid() bool {
	return l.name != "" && len(l.name) <= maxLeaseNameBytes && utf8.ValidString(l.name) && isValidNodeID(l.node) &&
		len(l.note) <= maxLeaseNoteBytes
}

func (l *lease) encode() *fsmpb.StoredLease {
	return &fsmpb.StoredLease{Name: l.name, Node: l.node, ExpiryMs: l.expiryMS, Note: []byte(l.note)}
}

// restoreLease reports whether m is valid and follows the leases that are restored so far.
func (s *state) restoreLease(m *fsmpb.StoredLease) bool {
	l := lease{name: m.Name, node: m.Node, expiryMS: m.ExpiryMs, note: string(m.Note)}
	at, _ := s.findLease(l.name)
	s.leases = append(s.leases, l)
	return l.valid() && at == len(s.leases)-1 && at < maxLeases && l.expiryMS >= 0 && l.expiryMS <= s.clock+maxLeaseMS
}
