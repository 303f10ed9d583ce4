package connlimit

import (
	"container/list"
	"time"
)

// candidateDivisor makes the longest-idle sixteenth of Limiter.Total the candidates for eviction.
const candidateDivisor = 16

func (lim *Limiter) maxCandidates() int { return max(1, lim.Total()/candidateDivisor) }

// chooseVictimLocked returns the first candidate with the highest occupancy, so that a flood displaces its
// own before the idle ones of other clients. It returns nil if all are in use or new.
func (lim *Limiter) chooseVictimLocked(conns *list.List) *Conn {
	return lim.chooseVictimAmongLocked(conns, func(*Conn) bool { return true })
}

func (lim *Limiter) chooseVictimAmongLocked(conns *list.List, isCandidate func(*Conn) bool) (victim *Conn) {
	now, candidates := time.Now(), lim.maxCandidates()
	var most occupancy // of victim
	for e := conns.Front(); e != nil && candidates > 0; e = e.Next() {
		c := e.Value.(*Conn)
		if !isCandidate(c) || !c.isEvictableLocked(now) {
			continue
		}
		candidates--
		if client := c.occupancyLocked(); victim == nil || client.exceeds(most, 1) {
			most = client
			victim = c
		}
	}
	return victim
}

func (c *Conn) isEvictableLocked(now time.Time) bool {
	lim := c.limiter
	idle := !c.inUse.Load() || c.waits > 0 || lim.hasPassed(&c.stalledAt, now) || lim.hasPassed(&c.slowAt, now)
	return idle && now.Sub(c.added) >= lim.limits.MinAge
}

// directDivisor keeps an eighth of Limiter.Total for direct clients, such as probes. One client of a trusted proxy can
// make it open any number of connections.
const directDivisor = 8

// exceedsProxyShare reports whether that many connections of proxies leave too few for direct clients.
func (lim *Limiter) exceedsProxyShare(proxies int) bool {
	total := lim.Total()
	reserve := total / directDivisor
	return reserve > 0 && proxies > total-reserve
}

// chooseSurplusVictimLocked is chooseVictimOnFullPortLocked without a new connection.
func (lim *Limiter) chooseSurplusVictimLocked() *Conn {
	if victim := lim.forwarded.victim(lim.Total()); victim != nil {
		return victim
	}
	if lim.exceedsProxyShare(lim.proxies.total) {
		return lim.chooseProxyVictimLocked()
	}
	return lim.chooseUnprotectedVictimLocked(occupancy{})
}

// chooseVictimOnFullPortLocked makes room for a new connection from subnet, or returns nil.
func (lim *Limiter) chooseVictimOnFullPortLocked(c *Conn, subnet *list.List) *Conn {
	if victim := lim.forwarded.victim(lim.Total()); victim != nil {
		return victim
	}
	proxies := lim.proxies.total
	if c.isProxy() {
		proxies++
	}
	if lim.exceedsProxyShare(proxies) {
		if victim := lim.chooseProxyVictimLocked(); victim != nil {
			return victim
		}
		if c.isProxy() {
			return lim.chooseVictimLocked(subnet)
		}
	}
	client := newOccupancy(&lim.allocations, lim.sharedAllocation(*c.key.Load()), subnet.Len())
	if victim := lim.chooseUnprotectedVictimLocked(client); victim != nil {
		return victim
	}
	return lim.chooseVictimLocked(subnet)
}

// chooseProxyVictimLocked returns an unprotected connection of any proxy, or else an evictable one of the largest
// trusted subnet, or nil. At least one trusted subnet must have a connection.
func (lim *Limiter) chooseProxyVictimLocked() *Conn {
	if victim := lim.chooseVictimAmongLocked(&lim.all, (*Conn).isProxy); victim != nil {
		return victim
	}
	return lim.chooseVictimLocked(lim.subnets[lim.proxies.largest()])
}

// chooseUnprotectedVictimLocked makes room for a new connection of a client, or returns nil.
//
// A flood that repeats each evicted request soon has no slow ones, and the only idle connections are those of
// other clients. So a much smaller client displaces any request of the largest, and a similar one only a slow request.
func (lim *Limiter) chooseUnprotectedVictimLocked(client occupancy) *Conn {
	const muchMore = 2
	idle, busy := lim.chooseIdleVictimLocked(), lim.findDominantRequestLocked()
	switch {
	case busy == nil || (idle != nil && !busy.occupancyLocked().exceeds(idle.occupancyLocked(), muchMore)):
		return idle
	case busy.occupancyLocked().exceeds(client, muchMore):
		return busy
	case busy.isEvictableLocked(time.Now()):
		return busy
	}
	return nil
}

// chooseIdleVictimLocked prefers the subnets without a recent valid key while they have most of the port. Beside a
// flood of new connections, the longest-idle ones can all belong to a service's pool.
func (lim *Limiter) chooseIdleVictimLocked() *Conn {
	if lim.allocations.total > lim.Total()/2 {
		hasNoKey := func(c *Conn) bool { return c.allocation.IsValid() }
		if victim := lim.chooseVictimAmongLocked(&lim.all, hasNoKey); victim != nil {
			return victim
		}
	}
	return lim.chooseVictimLocked(&lim.all)
}

// findDominantRequestLocked returns the one among the oldest requests with the highest occupancy. It returns nil if
// that is small, or if requests take at most half of the port.
func (lim *Limiter) findDominantRequestLocked() (oldest *Conn) {
	if lim.requests <= lim.Total()/2 {
		return nil
	}
	var most occupancy
	candidates := lim.maxCandidates()
	for e := lim.all.Front(); e != nil && candidates > 0; e = e.Next() {
		c := e.Value.(*Conn)
		if !c.isRequest {
			continue
		}
		candidates--
		if client := c.occupancyLocked(); client.exceeds(most, 1) {
			most = client
			oldest = c
		}
	}
	return oldest
}

// recountRequestLocked follows each change of a connection's use or lists. It omits the requests of proxies, which
// forwardedRequests counts, and the uses to which Limits.SlowRequest does not apply.
func (lim *Limiter) recountRequestLocked(c *Conn) {
	if c.isRequest {
		lim.requests--
	}
	c.isRequest = c.inSubnet != nil && c.inUse.Load() && c.slowAt.Load() != 0 && !c.isProxy()
	if c.isRequest {
		lim.requests++
	}
}
