package fsm

import "github.com/hydrastore/hydrastore/fsm/internal/lease"

// Lease identifies the node that performs a cluster-wide task.
type Lease = lease.Lease

// Lease returns the named lease, or the zero Lease.
func (m *Machine) Lease(name string) Lease {
	return withReadLock(m, func(s *state) Lease { return s.leases.Get(name) })
}
