package fsm

import (
	"math/bits"

	"github.com/hydrastore/hydrastore/fsm/internal/attrs"
	"github.com/hydrastore/hydrastore/fsm/internal/budget"
	"github.com/hydrastore/hydrastore/fsm/internal/kvstore"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/session"
)

// These constants are part of the replicated rules. docs/adr/0100-memory-quotas-in-bytes.md derives them.
const (
	// Memory per record, including its index entries but not its variable-length data (see DESIGN.md).
	sessionRecordBytes = 280
	userRecordBytes    = 128
)

// NodeMemory is the memory that a node has reported. The zero value stands for no report.
type NodeMemory = budget.NodeMemory

// MinMemoryNode returns the node that determines the cluster's budget.
func (m *Machine) MinMemoryNode() NodeMemory {
	return withReadLock(m, func(s *state) NodeMemory { return s.budget.Smallest() })
}

// MemoryBytes returns the accounted bytes of the state. They are the same on all nodes at the same index.
func (m *Machine) MemoryBytes() int64 {
	return withReadLock(m, func(s *state) int64 { return s.memoryUse().total })
}

// memoryUse sums up the accounted bytes and the settings of applications.
type memoryUse struct {
	total, applications int64
	requested           int64 // sum of the applications' MaxMemoryBytes, each capped at the total budget for applications
	sharing             int64 // applications without MaxMemoryBytes
}

func (s *state) memoryUse() memoryUse {
	users := s.users.accounts.Len() + s.users.shells
	u := memoryUse{total: s.arena.Bytes + int64(s.sessions.n)*sessionRecordBytes + int64(users)*userRecordBytes}
	pool := s.budget.ApplicationBytes()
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

// memoryQuota returns the bytes that an application may hold; 0 = no limit, because the cluster has no budget yet.
func (s *state) memoryQuota(a *application) int64 { return s.memoryQuotaForUsage(s.memoryUse(), a) }

// memoryQuotaForUsage caps the application's share at the part of the budget that other data leaves free.
func (s *state) memoryQuotaForUsage(u memoryUse, a *application) int64 {
	budget := s.budget.Bytes()
	if budget == 0 {
		return a.MaxMemoryBytes
	}
	return max(1, min(u.applicationShare(a, s.budget.ApplicationBytes()), budget-u.total+a.memoryBytes()))
}

// applicationShare returns a's share of pool, the memory budget of all applications. If the explicit quotas exceed the
// pool, they shrink proportionally. At least an eighth of the pool is left for applications without an explicit quota,
// if there are any.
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

// checkMemoryGrowth returns an error if adding bytes of non-application data would exceed the cluster's memory budget.
// The part of the budget that is not set aside for applications is always available, even while applications exceed
// quotas that have shrunk.
func (s *state) checkMemoryGrowth(bytes int) *session.Error {
	budget := s.budget.Bytes()
	if bytes <= 0 || budget == 0 {
		return nil
	}
	u := s.memoryUse()
	if u.total-u.applications+int64(bytes) <= budget-min(u.applications, s.budget.ApplicationBytes()) {
		return nil
	}
	return errOutOfMemory()
}

// mergeAttributesWithinMemoryBudget is attrs.Blob.Merge for a stored blob.
func (s *state) mergeAttributesWithinMemoryBudget(
	old attrs.Blob, changes attrs.Changes, maxBytes int,
) (attrs.Blob, *session.Error) {
	blob, err := old.Merge(changes, maxBytes)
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

// plainKeyBytes returns the memory charged for the application's plain keys, which are stored outside the arena.
func (a *application) plainKeyBytes() (bytes int64) {
	for db := range reservationDatabase { // the others have small, fixed bounds
		bytes += a.tables[db].Bytes
	}
	return bytes
}

// memoryGrowth returns how many bytes the transaction adds to the databases that clients can select (data), and to all
// databases including internal ones (total).
func (o *txOverlay) memoryGrowth() (data, total int64) {
	var bytes [databaseCount]int64
	for _, c := range o.cells {
		switch {
		case !c.dirty:
			continue
		case c.Value != nil && c.isSession:
			bytes[c.db] += sessionSize(len(c.blob))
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

// reserveMemory evicts keys until the transaction fits into the application's memory quota or, if the quota is already
// exceeded, does not increase usage.
func (o *txOverlay) reserveMemory() error {
	data, growth := o.memoryGrowth()
	if growth <= 0 {
		return nil
	}
	quota, before := o.s.memoryQuota(o.app), o.app.memoryBytes()
	if data <= 0 { // allow some slack: a client may need a WATCH or a new script just to release a lock
		quota += quota / 16
	}
	if quota == 0 || before+growth <= quota {
		return nil
	}
	if growth > quota || o.app.Eviction == session.EvictNothing {
		return ErrOutOfMemory
	}
	target := max(quota, before-maxExtraEviction) - growth
	if o.mayEvictSessions() {
		o.evictUntil(target, "anonymous sessions", o.evictAnonymousSession)
	}
	if o.app.Eviction == session.EvictVolatileTTL {
		o.evictUntil(target, "plain keys", o.evictVolatileKey)
	}
	if o.app.memoryBytes()+growth > max(quota, before) {
		return ErrOutOfMemory
	}
	return nil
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
		MemoryBytes: a.memoryBytes(), QuotaBytes: s.memoryQuotaForUsage(u, a), Incidents: a.failureCounts(),
	}
	out.Usage.UserSessions, out.Usage.UnreadableSessions = a.userSessions, a.unreadable
	out.Usage.UsersRecognised = a.recognisesUsers()
	for db := range keyspace.Databases {
		out.Usage.PlainKeys += a.tables[db].Len
		out.Usage.Databases[db] = s.databaseUsage(a, db)
	}
	return out
}
