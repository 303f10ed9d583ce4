package redis

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hydrastore/hydrastore/internal/fairqueue"
	"github.com/hydrastore/hydrastore/session"
)

// sharedApplicationState is the state that the connections of one application share at this node.
type sharedApplicationState struct {
	name      string
	createdAt time.Time
	held      int64 // guarded by budget.mu

	overdraft  atomic.Int64 // bytes of unsent replies that did not fit into the budget
	rejections fairqueue.RejectionPacer
	// largeRejections is separate, or it would lengthen the pauses of all other connections.
	largeRejections fairqueue.RejectionPacer

	logins, commands, blocked    atomic.Int64
	inputBytes, batchNanoseconds atomic.Int64
	logged                       sync.Map // of unsupportedError, a fixed set

	stats    commandStats
	slowLog  slowLog
	monitors atomic.Pointer[[]*monitor] // replaced under mu

	mu    sync.Mutex
	conns map[*conn]struct{}
	// created by the first subscription or blocking command; kept until the application's last connection closes
	hub *keyspaceEventHub
}

// currentHub returns nil if the application has none.
func (a *sharedApplicationState) currentHub() *keyspaceEventHub {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.hub
}

func (s *Server) getOrCreateApplicationState(a session.Application) *sharedApplicationState {
	s.mu.Lock()
	defer s.mu.Unlock()
	app := s.applications[a.Name]
	if app == nil || !app.createdAt.Equal(a.CreatedAt) {
		app = &sharedApplicationState{name: a.Name, createdAt: a.CreatedAt, conns: map[*conn]struct{}{}}
		s.applications[a.Name] = app
		for _, quota := range []string{quotaConnections, quotaBuffers, quotaReplies} {
			s.metrics.quotaExceeded.WithLabelValues(a.Name, quota) // an alert would miss the first increase otherwise
		}
	}
	return app
}

// applicationStates returns the state of each application that has connected since the server's start.
func (s *Server) applicationStates() []*sharedApplicationState {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Values(s.applications))
}

func (a *sharedApplicationState) addConn(c *conn) {
	a.logins.Add(1)
	a.mu.Lock()
	defer a.mu.Unlock()
	a.conns[c] = struct{}{}
}

func (a *sharedApplicationState) removeConn(c *conn) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.conns, c)
	if len(a.conns) == 0 && a.hub != nil {
		a.hub.stop()
		a.hub = nil
	}
}

// connections returns the connections, oldest first.
func (a *sharedApplicationState) connections() []*conn {
	a.mu.Lock()
	conns := slices.Collect(maps.Keys(a.conns))
	a.mu.Unlock()
	slices.SortFunc(conns, func(x, y *conn) int { return cmp.Compare(x.id, y.id) })
	return conns
}

func (a *sharedApplicationState) connectionCount() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return len(a.conns)
}

func (c *conn) ensureKeyspaceEventHub() *keyspaceEventHub {
	c.app.mu.Lock()
	defer c.app.mu.Unlock()
	if c.app.hub == nil {
		c.app.hub = startKeyspaceEventHub(c.server, c.app, c.keyspace)
	}
	return c.app.hub
}
