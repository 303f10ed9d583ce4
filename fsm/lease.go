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

// lease lets one node do what all could do. It stays when its time is over, for the sake of the note.
type lease struct {
	name, node string
	endMS      int64 // from then on others may take it
	note       string
}

// Lease is who does something for the whole cluster.
type Lease struct {
	Node  string // that has it, or had it last; "" = nobody ever did
	EndMS int64
	Note  []byte
}

func (s *state) findLease(name string) (at int, known bool) {
	return slices.BinarySearchFunc(s.leases, name, func(l lease, name string) int { return cmp.Compare(l.name, name) })
}

// Lease returns what the state knows of a lease.
func (m *Machine) Lease(name string) Lease {
	return reading(m, func(s *state) Lease {
		at, known := s.findLease(name)
		if !known {
			return Lease{}
		}
		l := s.leases[at]
		return Lease{Node: l.node, EndMS: l.endMS, Note: []byte(l.note)}
	})
}

func (s *state) holdLease(c *fsmpb.HoldLease, r *fsmpb.Result) *session.Error {
	wanted := lease{name: c.Name, node: s.origin, endMS: s.clock + c.LeaseMs, note: string(c.Note)}
	if c.LeaseMs < 0 || c.LeaseMs > maxLeaseMS || !wanted.possible() {
		return errMalformed()
	}
	at, known := s.findLease(c.Name)
	switch {
	case !known && len(s.leases) == maxLeases:
		return errLimit("leases")
	case !known:
		s.leases = slices.Insert(s.leases, at, wanted)
	case s.leases[at].node != s.origin && s.leases[at].endMS > s.clock:
		setCount(r, 0)
		return nil
	case c.Note == nil:
		wanted.note = s.leases[at].note
	}
	s.leases[at] = wanted
	setCount(r, 1)
	return nil
}

func (l *lease) possible() bool {
	return l.name != "" && len(l.name) <= maxLeaseNameBytes && utf8.ValidString(l.name) && validNode(l.node) &&
		len(l.note) <= maxLeaseNoteBytes
}

func (l *lease) encode() *fsmpb.StoredLease {
	return &fsmpb.StoredLease{Name: l.name, Node: l.node, ExpiryMs: l.endMS, Note: []byte(l.note)}
}

// restoreLease reports whether m is valid and follows the leases that are restored so far.
func (s *state) restoreLease(m *fsmpb.StoredLease) bool {
	l := lease{name: m.Name, node: m.Node, endMS: m.ExpiryMs, note: string(m.Note)}
	at, _ := s.findLease(l.name)
	s.leases = append(s.leases, l)
	return l.possible() && at == len(s.leases)-1 && at < maxLeases && l.endMS >= 0 && l.endMS <= s.clock+maxLeaseMS
}
