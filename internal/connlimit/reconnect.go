package connlimit

import "time"

// An application can want more connections than the port has. Each new one then evicts another of its own, which it
// replaces at once. That cycle serves no request, but would keep the processors busy. So a Backlog paces it.

const (
	// reconnectInterval is the time between the new connections of a paced client. They then take about an eighth of a
	// processor.
	reconnectInterval = 8 * connectionCost
	// sharedClientMemory is how long a client is not paced after a second owner (see Conn.Pin) has authenticated from its
	// subnets. An owner that connects for each request would otherwise wait behind the cycle each time.
	sharedClientMemory = time.Second
)

// portShares finds the client that fills a port. Limiter.mu guards it.
type portShares struct {
	total   int            // Limits.Total
	clients counts[string] // connections by Conn.client, including pinned ones

	// Of the client with more than half of the port:
	lastOwner      string
	ownerChangedAt time.Time
}

func (p *portShares) hasMajority(client string) bool { return p.clients.byKey[client] > p.total/2 }

// recordOwner follows the authentication of one of client's connections.
func (p *portShares) recordOwner(client, owner string) {
	if !p.hasMajority(client) || owner == p.lastOwner {
		return
	}
	if p.lastOwner != "" {
		p.ownerChangedAt = time.Now()
	}
	p.lastOwner = owner
}

// isFilledBy reports whether at most reserved connections are free, client has more than half of the port, and only one
// owner connects from it.
func (lim *Limiter) isFilledBy(client string, reserved int) bool {
	lim.mu.Lock()
	defer lim.mu.Unlock()
	p := &lim.shares
	isFull := p.clients.total >= p.total-reserved
	return isFull && p.hasMajority(client) && time.Since(p.ownerChangedAt) >= sharedClientMemory
}

// paceClientOf holds back the next connection of a client that fills the port. It does not if the served one has waited
// for a quarter of the timeout, because other applications can share the client's addresses.
func (b *Backlog) paceClientOf(served acceptedConn) {
	if time.Since(served.at) > b.config.Timeout/4 || !b.limiter.isFilledBy(served.client, b.config.Reserved) {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.paced[served.client] = true
	time.AfterFunc(reconnectInterval, func() {
		b.mu.Lock()
		defer b.mu.Unlock()
		delete(b.paced, served.client)
		b.changed.Broadcast()
	})
}
