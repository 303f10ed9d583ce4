package appdb

import "github.com/hydrastore/hydrastore/session"

// Shortfall describes an application whose writes would fail if its share shrank.
type Shortfall struct {
	Application string
	NeededBytes int64 // see Application.neededQuota
	ShareBytes  int64 // the share that it would have
}

// ShortfallAfter returns the first other application, by name, whose share would shrink below its needs if an
// application were added with or changed to these settings. There is none while the budget is unknown.
func (t *Table) ShortfallAfter(changed *session.Application) (_ Shortfall, found bool) {
	pool, before, after := t.budget.ApplicationBytes(), t.memoryUse(), t.memoryUseWith(changed)
	for _, a := range t.sortedByName() {
		if a.settings.Name == changed.Name {
			continue
		}
		share := after.share(a.settings.MaxMemoryBytes, pool)
		shrinks := share < before.share(a.settings.MaxMemoryBytes, pool)
		if needed := a.neededQuota(); shrinks && needed > share {
			return Shortfall{Application: a.settings.Name, NeededBytes: needed, ShareBytes: share}, true
		}
	}
	return Shortfall{}, false
}

// ExposesUnclassifiedKeys reports whether these settings would lower an application's quota below its use while it
// evicts plain keys that await their reclassification. Those may be the sessions of users.
func (t *Table) ExposesUnclassifiedKeys(changed *session.Application) bool {
	a := t.Find(changed.Name)
	if a == nil || changed.Eviction != session.EvictVolatileTTL || a.volatileKeyBytes() == 0 {
		return false
	}
	isReclassifying := a.settings.Reclassifying || !classifyAlike(a.settings.Application, *changed)
	pool := t.budget.ApplicationBytes()
	before := t.memoryUse().share(a.settings.MaxMemoryBytes, pool)
	after := t.memoryUseWith(changed).share(changed.MaxMemoryBytes, pool)
	return isReclassifying && after < before && after < a.MemoryBytes()
}

// memoryUseWith is memoryUse after an application was added with or changed to these settings, unless they are nil.
func (t *Table) memoryUseWith(changed *session.Application) memoryUse {
	use, pool := t.memoryUse(), t.budget.ApplicationBytes()
	if changed == nil {
		return use
	}
	if old := t.Find(changed.Name); old != nil {
		use.addRequest(old.settings.MaxMemoryBytes, pool, -1)
	}
	use.addRequest(changed.MaxMemoryBytes, pool, 1)
	return use
}

// neededQuota returns the quota of which the keys that the application cannot evict fill seven eighths. The last eighth
// has the reserve of totalLimit, and room for new sessions. Beyond it, plainKeyLimit also rejects locks and counters.
//
// The plain keys of an application without session keys may be its sessions. They get the same room in plainKeyQuota,
// which makes them two thirds of the quota.
func (a *Application) neededQuota() int64 {
	kept := a.MemoryBytes() - a.evictableBytes()
	if a.sessions == 0 && !a.evictsVolatileKeys() {
		return kept + kept/2
	}
	return kept + kept/7
}
