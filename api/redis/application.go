package redis

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hydrastore/hydrastore/session"
)

// appState is the state that the connections of one application share at this node.
type appState struct {
	name      string
	createdAt time.Time
	held      int64 // guarded by budget.mu

	logins, commands, blocked atomic.Int64
	logged                    sync.Map // of unsupportedError, a fixed set

	mu    sync.Mutex
	conns map[*conn]struct{}
	hub   *eventHub // from the first subscription or blocking command until the last connection leaves
}

func (s *Server) appStateFor(a session.Application) *appState {
	s.mu.Lock()
	defer s.mu.Unlock()
	app := s.applications[a.Name]
	if app == nil || !app.createdAt.Equal(a.CreatedAt) {
		app = &appState{name: a.Name, createdAt: a.CreatedAt, conns: map[*conn]struct{}{}}
		s.applications[a.Name] = app
	}
	return app
}

func (a *appState) addConn(c *conn) {
	a.logins.Add(1)
	a.mu.Lock()
	defer a.mu.Unlock()
	a.conns[c] = struct{}{}
}

func (a *appState) removeConn(c *conn) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if delete(a.conns, c); len(a.conns) == 0 && a.hub != nil {
		a.hub.stop()
		a.hub = nil
	}
}

// connections returns the connections, oldest first.
func (a *appState) connections() []*conn {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.SortedFunc(maps.Keys(a.conns), func(x, y *conn) int { return cmp.Compare(x.id, y.id) })
}

func (a *appState) connectionCount() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return len(a.conns)
}

func (c *conn) ensureHub() *eventHub {
	c.app.mu.Lock()
	defer c.app.mu.Unlock()
	if c.app.hub == nil {
		c.app.hub = startEventHub(c.server, c.app, c.keyspace)
	}
	return c.app.hub
}
