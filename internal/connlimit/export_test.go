package connlimit

// SetYield replaces the pass through the run queue, so that a test can play a busy node.
func (lim *Limiter) SetYield(yield func()) { lim.yield = yield }
