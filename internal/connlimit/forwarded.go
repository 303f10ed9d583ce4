package connlimit

import (
	"container/list"
	"net/netip"

	"github.com/hydrastore/hydrastore/internal/clientnet"
)

// forwardedRequests holds the connections of trusted proxies that carry a parsed request, by the subnet of its client.
// Limiter.mu guards it.
type forwardedRequests struct {
	subnets map[netip.Addr]*list.List // of *Conn, oldest request first; no empty lists
	entries map[*Conn]forwardedEntry
}

type forwardedEntry struct {
	subnet  netip.Addr
	element *list.Element
}

func newForwardedRequests() forwardedRequests {
	return forwardedRequests{subnets: map[netip.Addr]*list.List{}, entries: map[*Conn]forwardedEntry{}}
}

// put replaces any earlier request of c.
func (f *forwardedRequests) put(c *Conn, client netip.Addr) {
	f.remove(c)
	subnet := clientnet.Subnet(client)
	if f.subnets[subnet] == nil {
		f.subnets[subnet] = list.New()
	}
	element := f.subnets[subnet].PushBack(c)
	f.entries[c] = forwardedEntry{subnet, element}
}

func (f *forwardedRequests) remove(c *Conn) {
	entry, found := f.entries[c]
	if !found {
		return
	}
	delete(f.entries, c)
	requests := f.subnets[entry.subnet]
	requests.Remove(entry.element)
	if requests.Len() == 0 {
		delete(f.subnets, entry.subnet)
	}
}

// victim returns the oldest request of the subnet with the most, on a full port of total connections. That request need
// not be slow: a flood that repeats each evicted request soon has no slow ones. It returns nil if all subnets are
// small, or if other connections take half of the port.
func (f *forwardedRequests) victim(total int) (oldest *Conn) {
	if len(f.entries) <= total/2 {
		return nil
	}
	most := smallSubnet
	for _, requests := range f.subnets {
		if requests.Len() > most {
			most = requests.Len()
			oldest = requests.Front().Value.(*Conn)
		}
	}
	return oldest
}

// beginForwardedRequest counts a proxy's connection as client's, until endForwardedRequest or its removal.
func (c *Conn) beginForwardedRequest(client netip.Addr) {
	c.limiter.mu.Lock()
	defer c.limiter.mu.Unlock()
	if !c.removed {
		c.limiter.forwarded.put(c, client)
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
