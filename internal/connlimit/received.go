package connlimit

// Read implements net.Conn. It enforces Limits.IdleBytes, and waits for a turn if the input needs one.
func (c *Conn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.chargeHandshake(n)
	c.touchMemory(n)
	var closed error
	switch {
	case n == 0:
		c.paceDisconnect(err)
	case c.inUse.Load() || c.pinned.Load():
		closed = c.paceInput(n)
	case c.expectsClient.Load(): // SetClient takes the turn
		c.countReceived(int64(n))
	case c.isProxy(): // the bytes count once they can be parsed, so that waiting for a turn evicts no proxy
		closed = c.awaitTurnForInput(c.received.Load(), n)
		c.countReceived(int64(n))
	default:
		earlier := c.received.Load()
		c.countReceived(int64(n))
		closed = c.awaitTurnForInput(earlier, n)
	}
	if closed != nil {
		return 0, closed
	}
	return n, err
}

func (c *Conn) countReceived(bytes int64) {
	lim := c.limiter
	wasLarge := c.hasLargeInput()
	c.received.Add(bytes)
	if c.isProxy() && !wasLarge && c.hasLargeInput() {
		c.moveToBack() // which makes it evictable
	}
	total := lim.received.Add(bytes)
	if c.ctx.Err() != nil { // Close may have missed these bytes
		c.forgetReceived()
		return
	}
	if lim.limits.IdleBytes == 0 || total <= lim.limits.IdleBytes*int64(lim.Total()) {
		return
	}
	lim.evict(lim.removeOldestLargeInput(c))
}

func (c *Conn) forgetReceived() { c.limiter.received.Add(-c.received.Swap(0)) }

// hasLargeInput reports whether c has received more than half of Limits.IdleBytes. With a higher threshold, a flood
// could fill the budget with connections that are never evicted.
func (c *Conn) hasLargeInput() bool {
	limit := c.limiter.limits.IdleBytes
	return limit > 0 && c.received.Load() > limit/2
}

// removeOldestLargeInput spares reader, whose request may be complete with the bytes that it has just read.
func (lim *Limiter) removeOldestLargeInput(reader *Conn) *Conn {
	lim.mu.Lock()
	defer lim.mu.Unlock()
	for e := lim.all.Front(); e != nil; e = e.Next() {
		if c := e.Value.(*Conn); c != reader && c.hasLargeInput() {
			lim.removeLocked(c)
			return c
		}
	}
	return nil
}
