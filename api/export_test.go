package api

// SetYield replaces the pass through the run queue, so that a test can play a busy node. No request may be in progress.
func (s *Server) SetYield(yield func()) { s.yield = yield }
