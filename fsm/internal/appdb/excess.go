package appdb

// An application exceeds its share after that has shrunk. The excess is memory of the others, whose writes can fail
// below their own quotas. A write evicts a little of it, but an idle application needs OpEvictExcess.
//
// That operation evicts only while memory is short. A share can shrink for a moment, or by mistake, as when a node
// starts with an older configuration.

// maxExcessStepBytes bounds what one OpEvictExcess frees, apart from its last key.
const maxExcessStepBytes = 1 << 20

// spareBudgetPart of the budget is kept free, so that the others can grow until the nodes notice the shortage.
const spareBudgetPart = 8

// WithEvictableExcess returns the names of the applications for which OpEvictExcess would evict a key.
func (t *Table) WithEvictableExcess() (names []string) {
	use := t.memoryUse()
	for a := range t.All() {
		if t.evictableExcess(use, a) > 0 {
			names = append(names, a.settings.Name)
		}
	}
	return names
}

// evictableExcess returns the evictable bytes beyond the application's share that others may soon need, or at most 0.
func (t *Table) evictableExcess(use memoryUse, a *Application) int64 {
	budget := t.budget.Bytes()
	if budget == 0 {
		return 0
	}
	free := budget - (use.Total - use.Held + use.Charged)
	beyondShare := a.MemoryBytes() - use.share(a.settings.MaxMemoryBytes, t.budget.ApplicationBytes())
	return min(beyondShare, budget/spareBudgetPart-free, a.evictableBytes())
}

// evictExcess commits OpEvictExcess. Unlike a write, it evicts what it can although that does not suffice.
func (o *overlay) evictExcess() {
	p := o.newEvictionPlan()
	p.addAnyKeys(min(o.t.evictableExcess(o.t.memoryUse(), o.app), maxExcessStepBytes))
	p.carryOut()
}
