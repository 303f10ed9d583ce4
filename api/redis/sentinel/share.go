package sentinel

import (
	"sync"

	"github.com/hydrastore/hydrastore/internal/fairqueue"
)

// protectionShares counts the connections that applications' keys protect from eviction. An application gets half of
// those that the others leave, and one always remains for a new client. It is safe for concurrent use.
type protectionShares struct {
	mu    sync.Mutex
	free  int
	byApp map[string]int
}

func newProtectionShares(connections int) *protectionShares {
	return &protectionShares{free: connections - 1, byApp: map[string]int{}}
}

// take reports whether one more connection of an application is protected. If so, the caller must call release.
func (s *protectionShares) take(application string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !fairqueue.MayTakeSlot(s.byApp[application], s.free) {
		return false
	}
	s.free--
	s.byApp[application]++
	return true
}

func (s *protectionShares) release(application string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.free++
	s.byApp[application]--
	if s.byApp[application] == 0 {
		delete(s.byApp, application)
	}
}

// protect keeps the connection from being evicted, if that is within the application's share.
func (c *conn) protect(application string) {
	c.unprotect()
	if c.server.shares.take(application) {
		c.protectedBy = application
	}
}

func (c *conn) unprotect() {
	if c.protectedBy != "" {
		c.server.shares.release(c.protectedBy)
		c.protectedBy = ""
	}
}
