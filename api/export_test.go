package api

import (
	"net/http"

	"github.com/hydrastore/hydrastore/internal/fairqueue"
)

// SetYield replaces the pass through the run queue, so that a test can play a busy node. No request may be in progress.
func (s *Server) SetYield(yield func()) { s.yield = yield }

// EventSlots returns the slots for encoding the events of streams.
func (s *Server) EventSlots() *fairqueue.Semaphore { return s.eventSlots }

// LimitHeaderFields returns the outermost handler of the listeners.
func (s *Server) LimitHeaderFields(next http.Handler) http.Handler { return s.limitHeaderFields(next) }
