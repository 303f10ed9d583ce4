package connlimit

// Read implements net.Conn. It enforces Limits.IdleBytes, and waits for a turn if the input needs one.
func (c *Conn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n == 0 || c.inUse.Load() || c.pinned.Load() {
		return n, err
	}
	c.countReceived(int64(n))
	if err := c.awaitTurnForInput(n); err != nil {
		return 0, err
	}
	return n, err
}

func (c *Conn) countReceived(bytes int64) {
	lim := c.limiter
	c.received.Add(bytes)
	total := lim.received.Add(bytes)
	if c.ctx.Err() != nil { // close may have missed these bytes
		c.forgetReceived()
		return
	}
	if lim.limits.IdleBytes == 0 || total <= lim.limits.IdleBytes*int64(lim.limits.Total) {
		return
	}
	if victim := lim.removeOldestAboveIdleBytes(c); victim != nil {
		lim.evicted.Add(1)
		_ = victim.close()
	}
}

func (c *Conn) forgetReceived() { c.limiter.received.Add(-c.received.Swap(0)) }

// removeOldestAboveIdleBytes spares reader, whose request may be complete with the bytes that it has just read.
func (lim *Limiter) removeOldestAboveIdleBytes(reader *Conn) *Conn {
	lim.mu.Lock()
	defer lim.mu.Unlock()
	for e := lim.all.Front(); e != nil; e = e.Next() {
		if c := e.Value.(*Conn); c != reader && c.received.Load() > lim.limits.IdleBytes {
			lim.removeLocked(c)
			return c
		}
	}
	return nil
}
