package appdb

import (
	"cmp"
	"iter"
	"slices"

	"github.com/hydrastore/hydrastore/fsm/internal/kvstore"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/session"
)

// UsersRecognisedKey exists in MetadataDatabase once a session has had a user under the application's current profile.
const UsersRecognisedKey = "users-recognised"

// recognisesUsers reports whether the application's profile is known to find users. Until then, a session without a
// user may be a login that the profile does not understand.
func (a *Application) recognisesUsers() bool {
	return a.userSessions > 0 || a.metadata(UsersRecognisedKey) != nil
}

// recordUsersRecognised keeps recognisesUsers true after the last user has logged out.
func (t *Table) recordUsersRecognised(a *Application) {
	if a.metadata(UsersRecognisedKey) == nil {
		t.putMetadata(a, UsersRecognisedKey, keyspace.String("1"))
	}
}

// mayEvictSessions reports whether the application's sessions without a user are known to be anonymous.
func (o *overlay) mayEvictSessions() bool {
	if slices.ContainsFunc(o.keys, (*txKey).storesUserSession) { // also the first login needs room
		return true
	}
	if o.app.settings.Reclassifying && o.op.GetName() != opReclassify { // the new profile has not read all sessions yet
		return false
	}
	return o.app.recognisesUsers()
}

func (k *txKey) storesUserSession() bool { return k.storesSession() && k.owner != "" }

// firstRequestMS is the time after a session's creation in which a use counts as part of the request that created it.
// Many libraries create a session with one command, and fill it or set its TTL with the next.
const firstRequestMS = 1000

// evictionRank orders an application's anonymous sessions. Those that were never used again, as a crawler leaves them,
// come first, oldest first. The others follow by their last recorded use.
type evictionRank struct {
	lastUseMS int64 // 0 = never used again
	seq       uint64
}

func evictionRankOf(s Session) evictionRank {
	if s.Timer.UsedMS <= s.CreatedMS+firstRequestMS {
		return evictionRank{seq: s.Seq}
	}
	return evictionRank{lastUseMS: s.Timer.UsedMS, seq: s.Seq}
}

func (r evictionRank) less(other evictionRank) bool {
	return cmp.Or(cmp.Compare(r.lastUseMS, other.lastUseMS), cmp.Compare(r.seq, other.seq)) < 0
}

// isEvictable reports whether a session's value is readable and names no user.
func (t *Table) isEvictable(s Session) bool { return t.isAnonymous(s) && !s.isUnreadable() }

func (o *overlay) evictUntil(target int64, class string, evictOne func() bool) {
	var n int64
	for o.app.memoryBytes() > target && evictOne() {
		n++
	}
	o.t.countIncident(o.app, session.IncidentEvicted, class, n)
}

// protectsKey reports whether the transaction has accessed a key, which therefore must not be evicted. Skipping such a
// key counts as work.
func (o *overlay) protectsKey(id keyID) bool {
	if o.accessedKey(id) == nil {
		return false
	}
	o.evictionWork += sessionScanCost
	return true
}

// EvictionOrder iterates over the sequence numbers of the anonymous sessions, in the order in which the quota evicts
// them.
func (a *Application) EvictionOrder() iter.Seq[uint64] {
	return func(yield func(uint64) bool) {
		a.evictionOrder.Ascend(func(rank evictionRank) bool { return yield(rank.seq) })
	}
}

func (o *overlay) evictAnonymousSession() bool {
	var victim SessionRef
	for seq := range o.app.EvictionOrder() {
		if s := o.t.sessions.BySeq(seq); !o.protectsKey(o.t.idOf(s)) {
			victim = s.Ref
			break
		}
	}
	if victim == 0 || o.evictionWork > maxEvictionWork {
		return false
	}
	o.evictionWork += sessionCommitCost
	o.t.sessions.Remove(victim, EndEvicted)
	return true
}

func (o *overlay) evictVolatileKey() bool {
	var victim *kvstore.Item
	var from int
	for db := range keyspace.Databases {
		it := o.app.databases[db].NextToExpire(func(it *kvstore.Item) bool {
			return o.protectsKey(keyID{db, it.Hash})
		})
		if it != nil && !o.flushed[db] && (victim == nil || it.ExpireAt < victim.ExpireAt) {
			victim, from = it, db
		}
	}
	if victim == nil || o.evictionWork > maxEvictionWork {
		return false
	}
	o.evictionWork += plainCommitCost
	o.t.removePlainKey(o.app, from, victim, keyspace.ClassEvicted)
	return true
}
