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

// application is the state that the connections of one application share at this node.
type application struct {
	name      string
	createdAt time.Time
	held      int64 // guarded by budget.mu

	logins, commands, blocked atomic.Int64
	logged                    sync.Map // of unsupportedError, a fixed set

	mu    sync.Mutex
	conns map[*conn]struct{}
	hub   *hub // from the first subscription or blocking command until the last connection leaves
}

func (s *Server) application(a session.Application) *application {
	s.mu.Lock()
	defer s.mu.Unlock()
	app := s.applications[a.Name]
	if app == nil || !app.createdAt.Equal(a.CreatedAt) {
		app = &application{name: a.Name, createdAt: a.CreatedAt, conns: map[*conn]struct{}{}}
		s.applications[a.Name] = app
	}
	return app
}

func (a *application) join(c *conn) {
	a.logins.Add(1)
	a.mu.Lock()
	defer a.mu.Unlock()
	a.conns[c] = struct{}{}
}

func (a *application) leave(c *conn) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if delete(a.conns, c); len(a.conns) == 0 && a.hub != nil {
		a.hub.stop()
		a.hub = nil
	}
}

// connections returns the connections, oldest first.
func (a *application) connections() []*conn {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.SortedFunc(maps.Keys(a.conns), func(x, y *conn) int { return cmp.Compare(x.id, y.id) })
}

func (a *application) connectionCount() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return len(a.conns)
}

func (c *conn) hub() *hub {
	c.app.mu.Lock()
	defer c.app.mu.Unlock()
	if c.app.hub == nil {
		c.app.hub = startHub(c.server, c.app, c.keyspace)
	}
	return c.app.hub
}
