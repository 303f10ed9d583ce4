package connlimit

// Total returns the current maximum of open connections: Limits.Total, unless SetTotal has lowered it.
func (lim *Limiter) Total() int { return int(lim.total.Load()) }

// SetTotal changes the maximum of open connections to total, which it clamps to between 1 and Limits.Total. It evicts
// the surplus as a full port does. Connections that a full port would keep stay, and count towards the new maximum.
// A Limiter with a Backlog or with pinned connections must keep its total.
func (lim *Limiter) SetTotal(total int) {
	lim.total.Store(int64(min(max(total, 1), lim.limits.Total)))
	for victim := lim.removeSurplus(); victim != nil; victim = lim.removeSurplus() {
		lim.evict(victim)
	}
}

// removeSurplus removes one connection beyond the maximum and returns it, or returns nil.
func (lim *Limiter) removeSurplus() *Conn {
	lim.mu.Lock()
	defer lim.mu.Unlock()
	if int(lim.open.Load()) <= lim.Total() {
		return nil
	}
	victim := lim.chooseSurplusVictimLocked()
	if victim != nil {
		lim.removeLocked(victim)
	}
	return victim
}
