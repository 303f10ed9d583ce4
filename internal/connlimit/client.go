package connlimit

import "net"

// A TCP load balancer opens a connection for each of its clients, and names that client in a PROXY protocol header.
// Such a connection then counts as the client's own. As the load balancer's, one client could take them all.

// ExpectClient must precede the first Read of a connection that begins with a PROXY protocol header. Reads take no turn
// until SetClient, so the caller must process nothing else before that.
func (c *Conn) ExpectClient() { c.expectsClient.Store(true) }

// SetClient makes the connection count as a new one from client, for all limits and turns. It then waits for the turn
// of the input that has been read so far. It returns net.ErrClosed if the connection is closed, as it is if the
// client's subnet has no room.
func (c *Conn) SetClient(client net.Addr) error {
	lim := c.limiter
	key := lim.subnetKeyOf(client)
	if lim.limits.TLS {
		lim.recentConnections.add(key.subnet)
	}
	victim, ok := lim.readmit(c, key)
	lim.evict(victim)
	if !ok {
		c.abort()
		return net.ErrClosed
	}
	c.expectsClient.Store(false)
	return c.awaitTurnForInput(0, int(c.received.Load()))
}

// readmit is admit for a connection that moves to another subnet. The connection is removed unless ok.
func (lim *Limiter) readmit(c *Conn, key subnetKey) (victim *Conn, ok bool) {
	lim.mu.Lock()
	defer lim.mu.Unlock()
	if c.removed {
		return nil, false
	}
	lim.removeLocked(c)
	c.setKey(key)
	if victim, ok = lim.admitLocked(c); !ok {
		lim.rejected.Add(1)
	}
	return victim, ok
}
