package fsm

import (
	"cmp"
	"slices"

	"github.com/hydrastore/hydrastore/fsm/internal/kvstore"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/session"
)

// UsersRecognisedKey exists in MetadataDatabase once a session has had a user under the application's current profile.
const UsersRecognisedKey = "users-recognised"

// recognisesUsers reports whether the application's profile is known to find users. Until then, a session without a
// user may be a login that the profile does not understand.
func (a *application) recognisesUsers() bool {
	return a.userSessions > 0 || a.metadata(UsersRecognisedKey) != nil
}

// recordUsersRecognised keeps recognisesUsers true after the last user has logged out.
func (s *state) recordUsersRecognised(a *application) {
	if a.metadata(UsersRecognisedKey) == nil {
		s.putMetadata(a, UsersRecognisedKey, keyspace.String("1"))
	}
}

// mayEvictSessions reports whether the application's sessions without a user are known to be anonymous.
func (o *txOverlay) mayEvictSessions() bool {
	if slices.ContainsFunc(o.cells, (*txKeyEntry).storesUserSession) { // also the first login needs room
		return true
	}
	if o.app.reclassifying && o.op.GetName() != opReclassify { // the new profile has not read all sessions yet
		return false
	}
	return o.app.recognisesUsers()
}

func (c *txKeyEntry) storesUserSession() bool {
	return c.dirty && c.isSession && c.Value != nil && c.owner != ""
}

// firstRequestMS is the time after a session's creation in which a use counts as part of the request that created it.
// Many libraries create a session with one command, and fill it or set its TTL with the next.
const firstRequestMS = 1000

// evictionRank orders an application's anonymous sessions. Those that were never used again, as a crawler leaves them,
// come first, oldest first. The others follow by their last recorded use.
type evictionRank struct {
	lastUseMS int64 // 0 = never used again
	seq       uint64
}

func evictionRankOf(r *sessionRec) evictionRank {
	if r.lastUseMS <= r.createdMS+firstRequestMS {
		return evictionRank{seq: r.seq}
	}
	return evictionRank{lastUseMS: r.lastUseMS, seq: r.seq}
}

func (r evictionRank) less(other evictionRank) bool {
	return cmp.Or(cmp.Compare(r.lastUseMS, other.lastUseMS), cmp.Compare(r.seq, other.seq)) < 0
}

// isEvictable reports whether r is an application's session whose value is readable and names no user.
func (s *state) isEvictable(r *sessionRec) bool {
	return s.isAnonymous(r) && !s.hasUnparsableSessionValue(r)
}

// addToEvictionOrder ranks a session if it is evictable. Its last use must not change until removeFromEvictionOrder.
func (s *state) addToEvictionOrder(r *sessionRec) {
	if s.isEvictable(r) {
		s.applicationOf(r).evictionOrder.ReplaceOrInsert(evictionRankOf(r))
	}
}

func (s *state) removeFromEvictionOrder(r *sessionRec) {
	if s.isEvictable(r) {
		s.applicationOf(r).evictionOrder.Delete(evictionRankOf(r))
	}
}

func (o *txOverlay) evictUntil(target int64, class string, evictOne func() bool) {
	var n int64
	for o.app.memoryBytes() > target && evictOne() {
		n++
	}
	o.s.countApplicationFailure(o.app, session.IncidentEvicted, class, n)
}

// isKeyAccessed reports whether the transaction has accessed a key, which therefore must not be evicted.
func (o *txOverlay) isKeyAccessed(at databaseKeyHash) bool {
	if o.cachedKey(at) == nil {
		return false
	}
	o.work += keyspace.ElementCost
	return true
}

func (o *txOverlay) evictAnonymousSession() bool {
	s, victim := o.s, uint32(0)
	o.app.evictionOrder.Ascend(func(rank evictionRank) bool {
		slot := s.sessions.order.Find(rank.seq)
		if !o.isKeyAccessed(s.redisKeyOf(s.sessions.recs.At(slot)).databaseKeyHash) {
			victim = slot
		}
		return victim == 0
	})
	if victim == 0 || o.work > 2*maxWorkBytes {
		return false
	}
	s.removeSessionAndReportEnded(victim, CauseEvicted)
	return true
}

func (o *txOverlay) evictVolatileKey() bool {
	var victim *kvstore.Item
	var from int
	for db := range keyspace.Databases {
		it := o.app.tables[db].NextToExpire(func(it *kvstore.Item) bool {
			return o.isKeyAccessed(databaseKeyHash{db, it.Hash})
		})
		if it != nil && !o.flushed[db] && (victim == nil || it.ExpireAt < victim.ExpireAt) {
			victim, from = it, db
		}
	}
	if victim == nil || o.work > 2*maxWorkBytes {
		return false
	}
	o.s.removePlainKey(o.app, from, victim, keyspace.ClassEvicted)
	return true
}
