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

// neededQuota returns the quota of which the keys that the application cannot evict fill seven eighths. The last eighth
// has the reserve of totalLimit, and room for new sessions. Beyond it, plainKeyLimit also rejects locks and counters.
func (a *Application) neededQuota() int64 {
	kept := a.MemoryBytes() - a.evictableBytes()
	return kept + kept/7
}
