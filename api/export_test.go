package api

import "github.com/hydrastore/hydrastore/internal/fairqueue"

// SetYield replaces the pass through the run queue, so that a test can play a busy node. No request may be in progress.
func (s *Server) SetYield(yield func()) { s.yield = yield }

// EventSlots returns the slots for encoding the events of streams.
func (s *Server) EventSlots() *fairqueue.Semaphore { return s.eventSlots }
