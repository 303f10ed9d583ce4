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

// taskLease assigns a cluster-wide task to one node for a limited time. An expired lease stays stored, so that the next
// holder can read its note.
type taskLease struct {
	name, node string
	expiryMS   int64 // after this, other nodes may acquire it
	note       string
}

// TaskLease identifies the node that performs a cluster-wide task.
type TaskLease struct {
	Node     string // the current or last holder; "" = never held
	ExpiryMS int64
	Note     []byte
}

func (s *state) findTaskLease(name string) (at int, known bool) {
	return slices.BinarySearchFunc(s.leases, name, func(l taskLease, name string) int { return cmp.Compare(l.name, name) })
}

// TaskLease returns the named lease, or the zero Lease.
func (m *Machine) TaskLease(name string) TaskLease {
	return withReadLock(m, func(s *state) TaskLease {
		at, known := s.findTaskLease(name)
		if !known {
			return TaskLease{}
		}
		l := s.leases[at]
		return TaskLease{Node: l.node, ExpiryMS: l.expiryMS, Note: []byte(l.note)}
	})
}

func (s *state) acquireOrRenewTaskLease(c *fsmpb.HoldLease, r *fsmpb.Result) *session.Error {
	wanted := taskLease{name: c.Name, node: s.origin, expiryMS: s.clock + c.LeaseMs, note: string(c.Note)}
	if c.LeaseMs < 0 || c.LeaseMs > maxLeaseMS || !wanted.valid() {
		return errMalformedCommand()
	}
	at, known := s.findTaskLease(c.Name)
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

func (l *taskLease) valid() bool {
	return l.name != "" && len(l.name) <= maxLeaseNameBytes && utf8.ValidString(l.name) && isValidNodeID(l.node) &&
		len(l.note) <= maxLeaseNoteBytes
}

func (l *taskLease) encode() *fsmpb.StoredLease {
	return &fsmpb.StoredLease{Name: l.name, Node: l.node, ExpiryMs: l.expiryMS, Note: []byte(l.note)}
}

// restoreTaskLease adds a lease from a snapshot. It reports whether the lease is valid and sorts after those already
// restored.
func (s *state) restoreTaskLease(m *fsmpb.StoredLease) bool {
	l := taskLease{name: m.Name, node: m.Node, expiryMS: m.ExpiryMs, note: string(m.Note)}
	at, _ := s.findTaskLease(l.name)
	s.leases = append(s.leases, l)
	return l.valid() && at == len(s.leases)-1 && at < maxLeases && l.expiryMS >= 0 && l.expiryMS <= s.clock+maxLeaseMS
}
