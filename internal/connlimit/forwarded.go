package connlimit

import (
	"cmp"
	"container/list"
	"net/netip"

	"github.com/hydrastore/hydrastore/internal/clientnet"
)

// forwardedRequests holds the connections of trusted proxies that carry a parsed request, by the subnet of its client.
// Limiter.mu guards it.
type forwardedRequests struct {
	subnets     map[netip.Addr]*forwardedSubnet // none without requests
	entries     map[*Conn]forwardedEntry
	allocations counts[netip.Addr] // requests by forwardedSubnet.allocation
}

type forwardedSubnet struct {
	requests   list.List  // of *Conn, oldest first
	allocation netip.Addr // see occupancy; as of its latest request
}

type forwardedEntry struct {
	subnet  netip.Addr
	element *list.Element
}

func newForwardedRequests() forwardedRequests {
	return forwardedRequests{subnets: map[netip.Addr]*forwardedSubnet{}, entries: map[*Conn]forwardedEntry{}}
}

// forwardedClient is the origin of a proxy's request.
type forwardedClient struct {
	subnet     netip.Addr
	allocation netip.Addr // see occupancy
}

// put replaces any earlier request of c.
func (f *forwardedRequests) put(c *Conn, client forwardedClient) {
	f.remove(c)
	subnet := f.subnets[client.subnet]
	if subnet == nil {
		subnet = new(forwardedSubnet)
		f.subnets[client.subnet] = subnet
	}
	f.allocations.add(subnet.allocation, -subnet.requests.Len())
	subnet.allocation = client.allocation
	f.entries[c] = forwardedEntry{client.subnet, subnet.requests.PushBack(c)}
	f.allocations.add(subnet.allocation, subnet.requests.Len())
}

func (f *forwardedRequests) remove(c *Conn) {
	entry, found := f.entries[c]
	if !found {
		return
	}
	delete(f.entries, c)
	subnet := f.subnets[entry.subnet]
	subnet.requests.Remove(entry.element)
	f.allocations.add(subnet.allocation, -1)
	if subnet.requests.Len() == 0 {
		delete(f.subnets, entry.subnet)
	}
}

// victim returns the oldest request of the largest client's largest subnet, on a full port of total connections. That
// request need not be slow: a flood that repeats each evicted request soon has no slow ones. It returns nil if all
// clients are small, or if other connections take half of the port.
func (f *forwardedRequests) victim(total int) (oldest *Conn) {
	if len(f.entries) <= total/2 {
		return nil
	}
	var most occupancy
	for _, subnet := range f.subnets {
		client := newOccupancy(&f.allocations, subnet.allocation, subnet.requests.Len())
		if cmp.Or(client.total()-most.total(), client.ofSubnet-most.ofSubnet) > 0 {
			most = client
			oldest = subnet.requests.Front().Value.(*Conn)
		}
	}
	if most.total() <= smallSubnet {
		return nil
	}
	return oldest
}

// beginForwardedRequest counts a proxy's connection as client's, until endForwardedRequest or its removal.
func (c *Conn) beginForwardedRequest(client netip.Addr) {
	subnet := clientnet.Subnet(client)
	allocation := c.limiter.sharedAllocation(subnetKey{subnet: subnet})
	c.limiter.mu.Lock()
	defer c.limiter.mu.Unlock()
	if !c.removed {
		c.limiter.forwarded.put(c, forwardedClient{subnet: subnet, allocation: allocation})
	}
}

func (c *Conn) endForwardedRequest() {
	if !c.isProxy() {
		return
	}
	c.limiter.mu.Lock()
	defer c.limiter.mu.Unlock()
	c.limiter.forwarded.remove(c)
}
