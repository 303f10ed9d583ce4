package connlimit

import (
	"container/list"
	"time"
)

// candidateDivisor makes the longest-idle sixteenth of Limits.Total the candidates for eviction.
const candidateDivisor = 16

func (lim *Limiter) maxCandidates() int { return max(1, lim.limits.Total/candidateDivisor) }

// smallSubnet is the number of connections up to which subnets count as equal. Otherwise a flood with one connection
// from each of thousands of subnets would displace every ordinary client.
const smallSubnet = 32

// chooseVictimLocked returns the first candidate whose subnet has the most connections, so that a flood displaces its
// own before the idle ones of other clients. It returns nil if all are in use or new.
func (lim *Limiter) chooseVictimLocked(conns *list.List) (victim *Conn) {
	now, candidates := time.Now(), lim.maxCandidates()
	for e := conns.Front(); e != nil && candidates > 0; e = e.Next() {
		c := e.Value.(*Conn)
		if !c.isEvictableLocked(now) {
			continue
		}
		candidates--
		if victim == nil || c.subnet.Len() > max(smallSubnet, victim.subnet.Len()) {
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

// chooseVictimOnFullPortLocked makes room for a new connection from a subnet, or returns nil.
//
// A flood that repeats each evicted request soon has no slow ones, and the only idle connections are the new ones of
// other clients. So a much smaller subnet displaces a request of the largest, and a similar one displaces nothing.
func (lim *Limiter) chooseVictimOnFullPortLocked(subnet *list.List) *Conn {
	idle, busy := lim.chooseVictimLocked(&lim.all), lim.findDominantRequestLocked()
	switch {
	case busy == nil || (idle != nil && idle.subnet.Len() > busy.subnet.Len()/2):
		return idle
	case subnet.Len() <= max(smallSubnet, busy.subnet.Len()/2):
		return busy
	}
	return nil
}

// findDominantRequestLocked returns the oldest request of the largest subnet, among those that Limits.SlowRequest will
// make evictable. It returns nil if that subnet is small, or unless such requests take more than half of the port
// and precede the last candidate for eviction.
func (lim *Limiter) findDominantRequestLocked() (oldest *Conn) {
	now, most := time.Now(), smallSubnet
	var requests, evictable int
	for e := lim.all.Front(); e != nil && evictable < lim.maxCandidates(); e = e.Next() {
		switch c := e.Value.(*Conn); {
		case c.isEvictableLocked(now):
			evictable++
		case c.slowAt.Load() != 0:
			requests++
			if c.subnet.Len() > most {
				most = c.subnet.Len()
				oldest = c
			}
		}
	}
	if requests <= lim.limits.Total/2 {
		return nil
	}
	return oldest
}
