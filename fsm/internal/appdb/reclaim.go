package appdb

import (
	"slices"

	"github.com/hydrastore/hydrastore/internal/keyspace"
)

// An application exceeds its share after that has shrunk. Its own writes then evict the excess. If it is idle, it keeps
// the excess until another application needs that memory, whose write then reclaims it.
//
// Nothing is evicted without a write. A share can shrink for a moment, or by mistake, as when a node starts with too
// little memory.

// reclaimFactor times its growth is what a write reclaims from a state above the budget, which thus shrinks.
const reclaimFactor = 2

// ErrReclaiming rejects a transaction that needs more memory of other applications than one entry may evict. That part
// is evicted, so the node should submit the transaction again. It is the last of its command that has run.
const ErrReclaiming keyspace.Error = "TRYAGAIN the memory for this write is still being reclaimed"

// evictableExcess returns the evictable bytes that an application holds beyond its share.
func (t *Table) evictableExcess(use memoryUse, a *Application) int64 {
	beyondShare := a.MemoryBytes() - t.shareOf(use, a)
	if t.budget.Bytes() == 0 || beyondShare <= 0 {
		return 0
	}
	return min(beyondShare, a.evictableBytes())
}

// withReclaimable returns use with the evictable excess of all applications.
func (t *Table) withReclaimable(use memoryUse) memoryUse {
	for _, a := range t.applications {
		use.reclaimable += t.evictableExcess(use, a)
	}
	return use
}

// planReclaim selects the other applications' keys that make room within the budget. growth is what the transaction
// adds after the evictions of its own application. The errors are ErrTooMuchWork, ErrOutOfMemory, and ErrReclaiming,
// which comes with the plans.
func (o *overlay) planReclaim(use memoryUse, growth int64) (plans evictionPlans, _ error) {
	overBudget := use.Total + growth - o.t.budget.Bytes()
	if growth <= 0 || overBudget <= 0 || use.reclaimable == 0 {
		return nil, nil
	}
	needed, wanted := min(overBudget, growth), min(overBudget, reclaimFactor*growth)
	var freed int64
	for _, a := range o.othersWithEvictableExcess(use) {
		if freed >= wanted {
			break
		}
		p := o.newEvictionPlan(a)
		p.addAnyKeys(min(o.t.evictableExcess(use, a), wanted-freed))
		if p.needsMoreWork() {
			return nil, ErrTooMuchWork
		}
		plans = append(plans, p)
		freed += p.freedBytes()
	}
	switch {
	case freed >= needed:
		return plans, nil
	case freed > 0 && o.evictionWork > maxEvictionWork:
		return plans, ErrReclaiming
	}
	return nil, ErrOutOfMemory
}

// othersWithEvictableExcess returns those applications in the order of their names.
func (o *overlay) othersWithEvictableExcess(use memoryUse) (others []*Application) {
	o.chargeVisitOfApplications()
	for _, a := range o.t.applications {
		if a != o.app && o.t.evictableExcess(use, a) > 0 {
			others = append(others, a)
		}
	}
	slices.SortFunc(others, compareNames)
	return others
}

func (o *overlay) chargeVisitOfApplications() {
	o.evictionWork += keyspace.Work(o.t.Len()) * applicationVisitCost
}
