package fsm

import (
	"math/bits"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/kvstore"
	"github.com/hydrastore/hydrastore/keyspace"
	"github.com/hydrastore/hydrastore/session"
)

// These constants are part of the replicated rules. docs/adr/0100-memory-quotas-in-bytes.md derives them.
const (
	reservedBytes = 256 << 20 // of a node, for log caches, buffers and password hashing
	stateCopies   = 3         // the state, a snapshot being written, and a snapshot being installed
	minBudgetPart = 16        // the budget of a small node is this fraction of its memory
	maxNodeMemory = 1 << 50   // sums over all applications cannot overflow

	// Records and their index entries, without blobs (DESIGN.md).
	sessionRecordBytes = 280
	userRecordBytes    = 128
)

// NodeMemory is the memory that a node has reported. The zero value stands for no report.
type NodeMemory struct {
	Node  string
	Bytes int64
}

// Budget returns the accounted bytes that the node can hold; 0 without a report.
func (n NodeMemory) Budget() int64 {
	return max((n.Bytes-reservedBytes)/stateCopies, n.Bytes/minBudgetPart)
}

// ReplacesSmallest reports whether n becomes the cluster's smallest node in place of smallest. departed is a node that
// has left the cluster, or "".
func (n NodeMemory) ReplacesSmallest(smallest NodeMemory, departed string) bool {
	return n != smallest &&
		(smallest.Node == "" || smallest.Node == n.Node || smallest.Node == departed || n.Bytes < smallest.Bytes)
}

func (n NodeMemory) valid() bool {
	return isValidNodeID(n.Node) && n.Bytes > 0 && n.Bytes <= maxNodeMemory
}

func (s *state) reportMemory(c *fsmpb.ReportMemory) *session.Error {
	switch reported := (NodeMemory{Node: s.origin, Bytes: c.Bytes}); {
	case !reported.valid():
		return errMalformed()
	case reported.ReplacesSmallest(s.smallest, c.Departed):
		s.smallest = reported
	}
	return nil
}

// MinMemoryNode returns the node that determines the cluster's budget.
func (m *Machine) MinMemoryNode() NodeMemory {
	return withReadLock(m, func(s *state) NodeMemory { return s.smallest })
}

// MemoryBytes returns the accounted bytes of the state. They are the same on all nodes at the same index.
func (m *Machine) MemoryBytes() int64 {
	return withReadLock(m, func(s *state) int64 { return s.memoryUse().total })
}

// memoryUse sums up the accounted bytes and the settings of applications.
type memoryUse struct {
	total, applications int64
	requested           int64 // the sum of MaxMemoryBytes, each capped at the pool
	sharing             int64 // applications without MaxMemoryBytes
}

func (s *state) memoryUse() memoryUse {
	users := s.users.accounts.Len() + s.users.shells
	u := memoryUse{total: s.arena.Bytes + int64(s.sessions.n)*sessionRecordBytes + int64(users)*userRecordBytes}
	pool := s.applicationBudget()
	for _, a := range s.users.applications {
		plain := a.plainKeyBytes()
		u.total += plain
		u.applications += plain + a.sessionBytes
		u.requested += min(a.MaxMemoryBytes, pool)
		if a.MaxMemoryBytes == 0 {
			u.sharing++
		}
	}
	return u
}

// applicationBudget is the part of the budget that applications divide among themselves.
func (s *state) applicationBudget() int64 { return s.smallest.Budget() / 4 * 3 }

// memoryQuota returns the bytes that an application may hold; 0 = no limit, because the cluster has no budget yet.
func (s *state) memoryQuota(a *application) int64 { return s.memoryQuotaForUsage(s.memoryUse(), a) }

// memoryQuotaForUsage caps the application's share at the part of the budget that other data leaves free.
func (s *state) memoryQuotaForUsage(u memoryUse, a *application) int64 {
	budget := s.smallest.Budget()
	if budget == 0 {
		return a.MaxMemoryBytes
	}
	return max(1, min(u.applicationShare(a, s.applicationBudget()), budget-u.total+a.memoryBytes()))
}

// applicationShare divides the pool. Explicit quotas that do not fit shrink in proportion, and leave an eighth to the
// applications that have none.
func (u memoryUse) applicationShare(a *application, pool int64) int64 {
	granted := min(u.requested, pool)
	if u.sharing > 0 {
		granted = min(granted, pool-pool/8)
	}
	if a.MaxMemoryBytes == 0 {
		return (pool - granted) / max(1, u.sharing)
	}
	high, low := bits.Mul64(uint64(min(a.MaxMemoryBytes, pool)), uint64(granted))
	share, _ := bits.Div64(high, low, uint64(max(1, u.requested)))
	return int64(share)
}

// checkMemoryGrowth rejects growth of data outside of applications beyond the budget. The part outside of the pool is
// always available, even while applications exceed quotas that have shrunk.
func (s *state) checkMemoryGrowth(bytes int) *session.Error {
	budget := s.smallest.Budget()
	if bytes <= 0 || budget == 0 {
		return nil
	}
	u := s.memoryUse()
	if u.total-u.applications+int64(bytes) <= budget-min(u.applications, s.applicationBudget()) {
		return nil
	}
	return session.ErrOutOfMemory()
}

// mergeWithinBudget is mergeAttributes for a stored blob.
func (s *state) mergeWithinBudget(old []byte, changes []*fsmpb.AttributeChange, maxBytes int) ([]byte, *session.Error) {
	blob, err := mergeAttributes(old, changes, maxBytes)
	if err != nil {
		return nil, err
	}
	return blob, s.checkMemoryGrowth(len(blob) - len(old))
}

// ErrOutOfMemory rejects a transaction that would exceed its application's quota, in the words of Redis.
const ErrOutOfMemory keyspace.Error = "OOM command not allowed when used memory > 'maxmemory'."

// maxExtraEviction bounds the bytes that a write evicts beyond its own need after the quota was lowered.
const maxExtraEviction = 256 << 10

// memoryBytes returns the accounted bytes of an application. They depend on its content alone.
func (a *application) memoryBytes() int64 { return a.sessionBytes + a.plainKeyBytes() }

// plainKeyBytes is the part of memoryBytes that is outside the arena.
func (a *application) plainKeyBytes() (bytes int64) {
	for db := range reservationDatabase { // the others have small, fixed bounds
		bytes += a.tables[db].Bytes
	}
	return bytes
}

// memoryGrowth returns by how many bytes the transaction grows the databases of clients, and all databases.
func (o *txOverlay) memoryGrowth() (data, total int64) {
	var bytes [databaseCount]int64
	for _, c := range o.cells {
		switch {
		case !c.dirty:
			continue
		case c.Value != nil && c.isSession:
			bytes[c.db] += sessionSize(c.blob)
		case c.Value != nil:
			bytes[c.db] += (&kvstore.Item{Name: c.name, Entry: c.Entry}).Size()
		}
		if c.session != nil {
			bytes[c.db] -= c.session.size
		} else if !o.flushed[c.db] {
			bytes[c.db] -= c.item.Size()
		}
	}
	for db, n := range bytes {
		if o.flushed[db] {
			n -= o.app.tables[db].Bytes
		}
		if total += n; db < keyspace.Databases {
			data += n
		}
	}
	return data, total
}

// reserveMemory evicts until the transaction fits into the quota, or at least does not add to the excess.
func (o *txOverlay) reserveMemory() error {
	data, growth := o.memoryGrowth()
	if growth <= 0 {
		return nil
	}
	quota, before := o.s.memoryQuota(o.app), o.app.memoryBytes()
	if data <= 0 { // releasing a lock can take a WATCH or a new script
		quota += quota / 16
	}
	if quota == 0 || before+growth <= quota {
		return nil
	}
	if growth > quota || o.app.Eviction == session.EvictNothing {
		return ErrOutOfMemory
	}
	target := max(quota, before-maxExtraEviction) - growth
	o.evictUntil(target, "anonymous sessions", o.evictAnonymous)
	if o.app.Eviction == session.EvictVolatileTTL {
		o.evictUntil(target, "plain keys", o.evictVolatile)
	}
	if o.app.memoryBytes()+growth > max(quota, before) {
		return ErrOutOfMemory
	}
	return nil
}

func (o *txOverlay) evictUntil(target int64, class string, evictOne func() bool) {
	var n int64
	for o.app.memoryBytes() > target && evictOne() {
		n++
	}
	o.s.countIncident(o.app, session.IncidentEvicted, class, n)
}

// isKeyAccessed reports whether the transaction has accessed a key, which therefore must not be evicted.
func (o *txOverlay) isKeyAccessed(at keyAddress) bool {
	if o.cachedKey(at) == nil {
		return false
	}
	o.work += keyspace.ElementCost
	return true
}

func (o *txOverlay) evictAnonymous() bool {
	s, victim := o.s, uint32(0)
	o.app.anonymous.Ascend(func(seq uint64) bool {
		if slot := s.sessions.order.Find(seq); !o.isKeyAccessed(s.redisKeyOf(s.sessions.recs.At(slot)).keyAddress) {
			victim = slot
		}
		return victim == 0
	})
	if victim == 0 || o.work > 2*maxWorkBytes {
		return false
	}
	s.removeAndReport(victim, CauseEvicted)
	return true
}

func (o *txOverlay) evictVolatile() bool {
	var victim *kvstore.Item
	var from int
	for db := range keyspace.Databases {
		it := o.app.tables[db].NextToExpire(func(it *kvstore.Item) bool { return o.isKeyAccessed(keyAddress{db, it.Hash}) })
		if it != nil && !o.flushed[db] && (victim == nil || it.ExpireAt < victim.ExpireAt) {
			victim, from = it, db
		}
	}
	if victim == nil || o.work > 2*maxWorkBytes {
		return false
	}
	o.s.removeItem(o.app, from, victim, keyspace.ClassEvicted)
	return true
}

func (s *state) databaseUsage(a *application, db int) session.DatabaseUsage {
	u := session.DatabaseUsage{Keys: a.tables[db].Len, Expiring: a.tables[db].Expiring}
	for _, i := range a.spaces {
		if sp := s.sessions.spaces[i]; int(sp.database) == db {
			u.Keys += sp.sessions.Len()
			u.Expiring += sp.expiring
		}
	}
	return u
}

// applicationWithUsage returns an application with its usage.
func (s *state) applicationWithUsage(u memoryUse, a *application) session.Application {
	out := a.publicCopy()
	out.Usage = session.ApplicationUsage{
		MemoryBytes: a.memoryBytes(), QuotaBytes: s.memoryQuotaForUsage(u, a), Incidents: a.incidentCounts(),
	}
	out.Usage.UserSessions, out.Usage.UnreadableSessions = a.userSessions, a.unreadable
	for db := range keyspace.Databases {
		out.Usage.PlainKeys += a.tables[db].Len
		out.Usage.Databases[db] = s.databaseUsage(a, db)
	}
	return out
}
