package redis

import (
	"log/slog"
	"sync"
)

// maxLoginSlots bounds the part of Config.MaxConnections that is kept for connections before AUTH.
const maxLoginSlots = 256

// connectionShares divides a node's authenticated connections between applications. One application may have them all
// while no other needs one. It is safe for concurrent use.
type connectionShares struct {
	max int

	mu    sync.Mutex
	count int
	byApp map[string]map[*conn]struct{}
}

// newConnectionShares keeps an eighth of maxConnections, at most maxLoginSlots, for connections before AUTH. An
// application can therefore always connect and claim its share.
func newConnectionShares(maxConnections int) *connectionShares {
	loginSlots := min((maxConnections+7)/8, maxLoginSlots)
	return &connectionShares{max: max(1, maxConnections-loginSlots), byApp: map[string]map[*conn]struct{}{}}
}

// add counts a new connection of an application. Beyond the limit, it evicts a long-idle connection of the
// application that has the most, and returns that application and its number of connections. A tie goes against the
// new connection's application.
func (s *connectionShares) add(application string, c *conn) (largest string, connections int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byApp[application] == nil {
		s.byApp[application] = map[*conn]struct{}{}
	}
	s.byApp[application][c] = struct{}{}
	s.count++
	c.transport.raw.Pin(application)
	if s.count <= s.max {
		return "", 0
	}
	largest = application
	for name, conns := range s.byApp {
		if len(conns) > len(s.byApp[largest]) {
			largest = name
		}
	}
	connections = len(s.byApp[largest])
	victim := longestIdle(s.byApp[largest])
	s.removeLocked(largest, victim)
	victim.evict()
	return largest, connections
}

// idleSamples is how many connections longestIdle compares. Visiting thousands would cost more than the rest of a
// login.
const idleSamples = 64

// longestIdle returns the longest-idle one of a random sample of connections.
func longestIdle(conns map[*conn]struct{}) (idlest *conn) {
	sampled := 0
	for c := range conns {
		if idlest == nil || c.lastUse.Load() < idlest.lastUse.Load() {
			idlest = c
		}
		sampled++
		if sampled == idleSamples {
			break
		}
	}
	return idlest
}

// remove undoes add, unless the connection has been evicted to make room.
func (s *connectionShares) remove(application string, c *conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.removeLocked(application, c)
}

func (s *connectionShares) removeLocked(application string, c *conn) {
	if _, counted := s.byApp[application][c]; !counted {
		return
	}
	delete(s.byApp[application], c)
	if len(s.byApp[application]) == 0 {
		delete(s.byApp, application)
	}
	s.count--
	c.transport.raw.Unpin()
}

// counts returns the number of connections of each application that has any.
func (s *connectionShares) counts() map[string]int {
	s.mu.Lock()
	defer s.mu.Unlock()
	counts := make(map[string]int, len(s.byApp))
	for name, conns := range s.byApp {
		counts[name] = len(conns)
	}
	return counts
}

// claimShare counts a connection that has just authenticated.
func (c *conn) claimShare() {
	s := c.server
	c.markUsed()
	largest, connections := s.shares.add(c.app.name, c)
	if largest == "" {
		return
	}
	s.metrics.quotaExceeded.WithLabelValues(largest, quotaConnections).Inc()
	s.quotaLog.Log(s.config.Logger, slog.LevelWarn, largest,
		"the Redis port is at its connection limit; closing a long-idle connection of the application with the most",
		slog.String("application", largest), slog.Int("connections", connections))
}
