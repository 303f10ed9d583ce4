package appdb

import (
	"cmp"
	"math/bits"

	"github.com/hydrastore/hydrastore/fsm/internal/kvstore"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/session"
)

// ErrOutOfMemory rejects a transaction that would exceed its application's quota, in the words of Redis.
const ErrOutOfMemory keyspace.Error = "OOM command not allowed when used memory > 'maxmemory'."

// ErrPlainKeysOutOfMemory rejects a transaction that would exceed plainKeyQuota.
const ErrPlainKeysOutOfMemory keyspace.Error = "OOM command not allowed when keys other than sessions use more than " +
	"three quarters of 'maxmemory'."

// plainKeyQuota returns the part of a quota that plain keys may hold. The rest keeps a full cache from stopping logins.
func plainKeyQuota(quota int64) int64 { return quota - quota/4 }

// smallGrowthBytes is enough for a lock, a counter or an entry of an index.
const smallGrowthBytes = 1 << 10

// plainKeyLimit returns plainKeyQuota, or an eighth of the quota more for a small write that is no cache's: logins also
// need locks, rate limiters and indexes of sessions.
func (o *overlay) plainKeyLimit(quota, growth int64) int64 {
	if o.fillsCache || growth > smallGrowthBytes {
		return plainKeyQuota(quota)
	}
	return plainKeyQuota(quota) + quota/8
}

// maxExtraEviction bounds the bytes that a write evicts beyond its own need after the quota was lowered.
const maxExtraEviction = 256 << 10

// MemoryBytes are accounted bytes.
type MemoryBytes struct {
	Total int64 // of the whole state
	// Held is the part of Total that the applications' keys take, without the records of their users.
	Held int64
	// Charged counts against the applications' quotas. It assumes a user for each session key, so it can exceed Total.
	Charged int64
}

// memoryUse sums up the accounted bytes, and the quotas that applications have.
type memoryUse struct {
	MemoryBytes
	requested int64 // sum of the applications' MaxMemoryBytes, each capped at the budget for all applications
	sharing   int64 // applications without MaxMemoryBytes

	reclaimable int64 // 0 before Table.withReclaimable
}

func (t *Table) memoryUse() memoryUse {
	outsideSessionTable := t.totals.plainKeyBytes + t.totals.anonymousSessions*anonymousIndexBytes
	u := memoryUse{
		Total:   t.sessions.MemoryBytes() + outsideSessionTable,
		Held:    t.totals.heldSessionBytes + outsideSessionTable,
		Charged: t.totals.sessionBytes + t.totals.plainKeyBytes,
		sharing: int64(t.Len() - len(t.totals.fixedQuotas)),
	}
	pool := t.budget.ApplicationBytes()
	for _, quota := range t.totals.fixedQuotas {
		u.addRequest(quota, pool, 1)
	}
	return u
}

// addRequest counts an application's MaxMemoryBytes (delta = 1), or undoes that (delta = -1).
func (u *memoryUse) addRequest(maxBytes, pool, delta int64) {
	u.requested += delta * min(maxBytes, pool)
	if maxBytes == 0 {
		u.sharing += delta
	}
}

// MemoryBytes returns the accounted bytes of the whole state, and of all applications.
func (t *Table) MemoryBytes() MemoryBytes { return t.memoryUse().MemoryBytes }

// ReservedBytes returns the sum of the applications' shares, which other data must leave free. changed, unless it is
// nil, is counted in place of the application of that name.
func (t *Table) ReservedBytes(changed *session.Application) int64 {
	use, pool := t.memoryUseWith(changed), t.budget.ApplicationBytes()
	if use.sharing > 0 {
		return pool
	}
	return min(use.requested, pool)
}

// quota returns the bytes that an application may hold: its share, capped at the part of the budget that is free or can
// be reclaimed. 0 = no limit.
func (t *Table) quota(u memoryUse, a *Application) int64 {
	budget := t.budget.Bytes()
	if budget == 0 {
		return a.settings.MaxMemoryBytes
	}
	return max(1, min(t.shareOf(u, a), budget-u.Total+u.reclaimable+a.MemoryBytes()))
}

func (t *Table) shareOf(u memoryUse, a *Application) int64 {
	return u.share(a.settings.MaxMemoryBytes, t.budget.ApplicationBytes())
}

// share returns the part of pool, the budget of all applications, for one that requests maxBytes; 0 = an equal share.
// If the requests exceed the pool, they shrink proportionally. At least an eighth of the pool is left for applications
// without a request, if there are any.
func (u memoryUse) share(maxBytes, pool int64) int64 {
	granted := min(u.requested, pool)
	if u.sharing > 0 {
		granted = min(granted, pool-pool/8)
	}
	if maxBytes == 0 {
		return (pool - granted) / max(1, u.sharing)
	}
	high, low := bits.Mul64(uint64(min(maxBytes, pool)), uint64(granted))
	share, _ := bits.Div64(high, low, uint64(max(1, u.requested)))
	return int64(share)
}

// MemoryBytes returns the accounted bytes of an application. They depend on its content alone.
func (a *Application) MemoryBytes() int64 { return a.sessionBytes + a.plainKeyBytes }

// volatileKeyBytes returns the part of plainKeyBytes that clients' keys with a TTL hold.
func (a *Application) volatileKeyBytes() (bytes int64) {
	for db := range keyspace.Databases {
		bytes += a.databases[db].ExpiringBytes
	}
	return bytes
}

// memoryGrowth is the bytes that a transaction adds, or frees if they are negative.
type memoryGrowth struct {
	sessions  int64
	plainKeys int64 // in the databases that clients can select
	internal  int64 // in the others

	allocated int64 // estimates the new memory that it takes, whatever it frees; see Table.MostAllocatedBytes
}

func (g *memoryGrowth) total() int64 { return g.sessions + g.plainKeys + g.internal }

func (g *memoryGrowth) addPlain(db int, bytes int64) {
	if db < keyspace.Databases {
		g.plainKeys += bytes
	} else {
		g.internal += bytes
	}
}

// maxInternalReserveBytes bounds the end of a quota that only watches and scripts may use. It holds a thousand watches.
const maxInternalReserveBytes = 256 << 10

// totalLimit returns the bytes that an application may hold after this growth. Keys leave a sixteenth of a small quota
// free, because a client may need a WATCH or a new script just to delete one. Memory beyond the quota is another's.
func (g *memoryGrowth) totalLimit(quota int64) int64 {
	if g.sessions+g.plainKeys <= 0 {
		return quota
	}
	return quota - min(quota/16, maxInternalReserveBytes)
}

func (o *overlay) memoryGrowth() (g memoryGrowth) {
	for _, k := range o.keys {
		if k.dirty {
			o.addGrowthOf(k, &g)
		}
	}
	for db, flushed := range o.flushed {
		if flushed {
			g.addPlain(db, -o.app.databases[db].Bytes)
		}
	}
	return g
}

func (o *overlay) addGrowthOf(k *txKey, g *memoryGrowth) {
	var oldBytes, newBytes int64
	if k.session != nil {
		oldBytes = k.session.size
		g.sessions -= oldBytes
	} else if !o.flushed[k.db] {
		oldBytes = k.item.Size()
		g.addPlain(k.db, -oldBytes)
	}
	switch {
	case k.Value == nil:
	case k.isSession:
		newBytes = sessionSize(len(k.name), cmp.Or(k.owner, o.app.anonymousOwner), k.stored)
		g.sessions += newBytes
		if newBytes != oldBytes { // otherwise the new value fills the gap of the old one
			g.allocated += newBytes
		}
	default:
		newBytes = (&kvstore.Item{Name: k.name, Entry: k.Entry}).Size()
		g.addPlain(k.db, newBytes)
		g.allocated += max(0, newBytes-oldBytes)
	}
}

// shortage is the bytes by which a transaction would exceed a limit. One that was exceeded before, as after the quota
// was lowered, only needs its usage not to increase.
type shortage struct {
	needed int64 // or the transaction is rejected
	wanted int64 // at least needed
}

func newShortage(limit, used, growth int64) shortage {
	if growth <= 0 {
		return shortage{}
	}
	excess := used + growth - limit
	return shortage{needed: min(excess, growth), wanted: min(excess, growth+maxExtraEviction)}
}

// shortages are those of the limit for plain keys, and of the whole quota.
type shortages struct{ plain, total shortage }

func (s shortages) isNone() bool { return s.plain.wanted <= 0 && s.total.wanted <= 0 }

// shortagesUnder returns what the application lacks for g. A quota of 0 is no limit.
func (o *overlay) shortagesUnder(quota int64, g memoryGrowth) shortages {
	if quota == 0 {
		return shortages{}
	}
	return shortages{
		plain: newShortage(o.plainKeyLimit(quota, g.plainKeys), o.app.plainKeyBytes, g.plainKeys),
		total: newShortage(g.totalLimit(quota), o.app.MemoryBytes(), g.total()),
	}
}

// reserveMemory evicts keys until the transaction fits into the application's memory quota, and into the budget. After
// an error other than ErrReclaiming it has evicted nothing.
func (o *overlay) reserveMemory(g memoryGrowth) error {
	growth := g.total()
	if growth <= 0 {
		return nil
	}
	use := o.t.memoryUse()
	quota := o.t.quota(use, o.app)
	if o.shortagesUnder(quota, g).isNone() {
		return nil
	}
	if quota < o.t.shareOf(use, o.app) { // otherwise the visit of all applications is needless
		o.chargeVisitOfApplications()
		use = o.t.withReclaimable(use)
	}
	own, err := o.planWithinQuota(o.t.quota(use, o.app), g)
	if err != nil {
		return err
	}
	others, err := o.planReclaim(use, growth-own.freedBytes())
	others.carryOut()
	if err != nil {
		return err
	}
	own.carryOut()
	return nil
}

// planWithinQuota selects the application's own keys that make room for g.
func (o *overlay) planWithinQuota(quota int64, g memoryGrowth) (evictionPlans, error) {
	short := o.shortagesUnder(quota, g)
	if short.isNone() {
		return nil, nil
	}
	p := o.newEvictionPlan(o.app)
	p.addVolatileKeys(short.plain.wanted)
	if p.keyBytes >= short.plain.needed {
		p.addAnyKeys(short.total.wanted)
	}
	switch {
	case p.needsMoreWork():
		return nil, ErrTooMuchWork
	case p.keyBytes < short.plain.needed:
		return nil, ErrPlainKeysOutOfMemory
	case p.freedBytes() < short.total.needed:
		return nil, ErrOutOfMemory
	}
	return evictionPlans{p}, nil
}

// StoredKeys returns the number of keys of every kind, including internal ones and those that await removal.
func (a *Application) StoredKeys() int {
	n := a.sessions
	for db := range a.databases {
		n += a.databases[db].Len
	}
	return n
}

func (a *Application) databaseUsage(db int) session.DatabaseUsage {
	u := session.DatabaseUsage{Keys: a.databases[db].Len, Expiring: a.databases[db].Expiring}
	if g := a.groups[db]; g != nil {
		u.Keys += g.sessions.Len()
		u.Expiring += g.expiring
	}
	return u
}

// DescribeWithUsage is Application.Describe with Usage.
func (t *Table) DescribeWithUsage(a *Application) session.Application {
	return t.describe(t.withReclaimable(t.memoryUse()), a)
}

// DescribeAll returns DescribeWithUsage of all applications, in the order of their names.
func (t *Table) DescribeAll() []session.Application {
	use := t.withReclaimable(t.memoryUse())
	all := make([]session.Application, 0, t.Len())
	for _, a := range t.sortedByName() {
		all = append(all, t.describe(use, a))
	}
	return all
}

func (t *Table) describe(use memoryUse, a *Application) session.Application {
	out := a.Describe()
	out.CreatedAt = t.env.WallOffset.Time(out.CreatedAt.UnixMilli())
	out.Usage = session.ApplicationUsage{
		MemoryBytes: a.MemoryBytes(), QuotaBytes: t.quota(use, a), Incidents: t.incidents(a),
		UserSessions: a.userSessions, UnreadableSessions: a.unreadableSessions, UsersRecognised: a.recognisesUsers(),
		SessionsWithoutTTL: a.sessionsWithoutTTL(),
	}
	out.Usage.PlainKeyBytes, out.Usage.PlainKeyQuotaBytes = a.plainKeyBytes, plainKeyQuota(out.Usage.QuotaBytes)
	for db := range keyspace.Databases {
		out.Usage.PlainKeys += a.databases[db].Len
		out.Usage.Databases[db] = a.databaseUsage(db)
	}
	return out
}
