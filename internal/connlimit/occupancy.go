package connlimit

import (
	"net/netip"

	"github.com/hydrastore/hydrastore/internal/clientnet"
)

// smallSubnet is the number of connections up to which clients count as equal. Otherwise a flood with one connection
// from each of thousands of subnets would displace every ordinary client.
const smallSubnet = 32

// occupancy is how much of a port a client has taken. As for turns, the subnets of one allocation count as one client
// unless they have a recent valid key. The zero value has no connections.
type occupancy struct {
	allocation   netip.Addr // invalid if the subnet counts alone
	ofAllocation int
	ofSubnet     int
}

// newOccupancy takes the counts of all allocations, and the allocation and count of one subnet.
func newOccupancy(allocations *counts[netip.Addr], allocation netip.Addr, ofSubnet int) occupancy {
	o := occupancy{allocation: allocation, ofSubnet: ofSubnet}
	if allocation.IsValid() {
		o.ofAllocation = allocations.byKey[allocation]
	}
	return o
}

// total returns the connections of the whole client.
func (o occupancy) total() int { return max(o.ofSubnet, o.ofAllocation) }

// exceeds reports whether o is not small, and has more than factor times the connections of other. The factor
// does not apply if other is small. Subnets of one allocation are compared with each other.
func (o occupancy) exceeds(other occupancy, factor int) bool {
	own, others := o.ofSubnet, other.ofSubnet
	if o.allocation != other.allocation {
		own, others = o.total(), other.total()
	}
	if others <= smallSubnet {
		return own > smallSubnet
	}
	return own > factor*others
}

// sharedAllocation returns occupancy.allocation.
func (lim *Limiter) sharedAllocation(key subnetKey) netip.Addr {
	_, isAuthenticated := lim.limits.Authenticated.Path(key.subnet)
	if key.trusted || isAuthenticated {
		return netip.Addr{}
	}
	return clientnet.Allocation(key.subnet)
}

// occupancyLocked is that of the client of c, which must be enlisted.
func (c *Conn) occupancyLocked() occupancy {
	return newOccupancy(&c.limiter.allocations, c.allocation, c.subnet.Len())
}

// setAllocationLocked counts c towards an allocation, or towards none if that is invalid.
func (lim *Limiter) setAllocationLocked(c *Conn, allocation netip.Addr) {
	if c.allocation == allocation {
		return
	}
	if c.allocation.IsValid() {
		lim.allocations.add(c.allocation, -1)
	}
	c.allocation = allocation
	if allocation.IsValid() {
		lim.allocations.add(allocation, 1)
	}
}
