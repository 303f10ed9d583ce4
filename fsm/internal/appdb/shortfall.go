package appdb

import "github.com/hydrastore/hydrastore/session"

// Shortfall describes an application whose writes would fail if its share shrank.
type Shortfall struct {
	Application string
	NeededBytes int64 // the smallest quota for the keys that it cannot evict
	ShareBytes  int64 // the share that it would have
}

// ShortfallAfter returns the first other application, by name, whose share would shrink below its needs if an
// application were added with or changed to these settings. There is none while the budget is unknown.
func (t *Table) ShortfallAfter(changed *session.Application) (_ Shortfall, found bool) {
	pool, before := t.budget.ApplicationBytes(), t.memoryUse()
	after := before
	if old := t.Find(changed.Name); old != nil {
		after.addRequest(old.settings.MaxMemoryBytes, pool, -1)
	}
	after.addRequest(changed.MaxMemoryBytes, pool, 1)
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

// neededQuota returns the smallest quota that holds the keys which the application's settings do not allow to evict.
func (a *Application) neededQuota() int64 {
	sessions, plain := a.sessionBytes, a.plainKeyBytes()
	if a.settings.Eviction != session.EvictNothing && a.recognisesUsers() {
		sessions -= a.anonymous.bytes
	}
	if a.settings.Eviction == session.EvictVolatileTTL {
		plain -= a.volatileKeyBytes()
	}
	return max(sessions+plain, quotaForPlainKeys(plain))
}
