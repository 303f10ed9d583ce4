package appdb

import (
	"github.com/hydrastore/hydrastore/session"
)

// An application exceeds its share after that has shrunk. The excess is memory of the others, whose writes can fail
// below their own quotas. A write evicts a little of it, but an idle application needs OpEvictExcess.

// maxExcessStepBytes bounds what one OpEvictExcess frees, apart from its last key.
const maxExcessStepBytes = 1 << 20

// WithEvictableExcess returns the names of the applications for which OpEvictExcess would evict a key.
func (t *Table) WithEvictableExcess() (names []string) {
	use := t.memoryUse()
	for a := range t.All() {
		if t.excessBytes(use, a) > 0 && a.evictableBytes() > 0 {
			names = append(names, a.settings.Name)
		}
	}
	return names
}

// excessBytes is 0 or less if a is within its share. It disregards a shortage that other data causes, for which a must
// lose no keys unless it writes.
func (t *Table) excessBytes(use memoryUse, a *Application) int64 {
	if t.budget.Bytes() == 0 {
		return 0
	}
	return a.MemoryBytes() - use.share(a.settings.MaxMemoryBytes, t.budget.ApplicationBytes())
}

// evictableBytes returns the memory of the keys that the application's settings allow to evict.
func (a *Application) evictableBytes() (bytes int64) {
	if a.settings.Eviction != session.EvictNothing && !a.settings.Reclassifying && a.recognisesUsers() {
		bytes += a.anonymous.bytes
	}
	if a.settings.Eviction == session.EvictVolatileTTL {
		bytes += a.volatileKeyBytes()
	}
	return bytes
}

// evictExcess commits OpEvictExcess. Unlike a write, it evicts what it can although that does not suffice.
func (o *overlay) evictExcess() {
	p := o.newEvictionPlan()
	p.addAnyKeys(min(o.t.excessBytes(o.t.memoryUse(), o.app), maxExcessStepBytes))
	p.carryOut()
}
