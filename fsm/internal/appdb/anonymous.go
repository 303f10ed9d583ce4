package appdb

import (
	"cmp"
	"iter"

	"github.com/google/btree"

	"github.com/hydrastore/hydrastore/internal/keyspace"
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

// isEvictable reports whether a session's value is readable and names no user.
func (t *Table) isEvictable(s Session) bool { return t.isAnonymous(s) && !s.isUnreadable() }

const (
	// firstRequestMS is the time after a session's creation in which an access counts as part of the request that
	// created it. Many libraries create a session with one command, and read it or set its TTL with the next.
	firstRequestMS = 1000
	// accessResolutionMS is how often the accesses of one anonymous session are recorded, after the first.
	accessResolutionMS = 60_000
)

func (s Session) lastAccessMS() int64 { return max(s.Timer.UsedMS, s.AccessMS) }

// isReused reports whether a request after the first has accessed the session. A crawler's sessions never are.
func (s Session) isReused() bool { return s.lastAccessMS() > s.CreatedMS+firstRequestMS }

// accessDueMS returns the time after which an access of a session must be recorded; 0 = never, because no eviction
// depends on it.
func (t *Table) accessDueMS(a *Application, s Session) int64 {
	switch {
	case !t.isEvictable(s) || !a.evictsAnonymousSessions():
		return 0
	case s.isReused():
		return s.lastAccessMS() + accessResolutionMS
	}
	return s.CreatedMS + firstRequestMS
}

// mustRecordAccess reports whether the transaction's access of a key changes the order of eviction. A transaction on
// many keys is a listing rather than a visitor's request.
func (o *overlay) mustRecordAccess(k *txKey) bool {
	if !k.keepsSession() || k.continues != k.session || len(o.keys) > maxLoaded {
		return false
	}
	return (k.read || k.dirty) && k.session.accessDueMS != 0 && o.now > k.session.accessDueMS
}

// evictionRank orders sessions by their last recorded access.
type evictionRank struct {
	accessMS int64
	seq      uint64
}

func (r evictionRank) less(other evictionRank) bool {
	return cmp.Or(cmp.Compare(r.accessMS, other.accessMS), cmp.Compare(r.seq, other.seq)) < 0
}

// anonymousSessions indexes the evictable sessions of an application in two segments, as a segmented LRU cache does.
type anonymousSessions struct {
	probationary, reused *btree.BTreeG[evictionRank]
	bytes                int64
}

func newAnonymousSessions() anonymousSessions {
	return anonymousSessions{
		probationary: btree.NewG(treeDegree, evictionRank.less), reused: btree.NewG(treeDegree, evictionRank.less),
	}
}

func (x *anonymousSessions) segmentOf(s Session) *btree.BTreeG[evictionRank] {
	if s.isReused() {
		return x.reused
	}
	return x.probationary
}

func (x *anonymousSessions) add(s Session) {
	x.segmentOf(s).ReplaceOrInsert(evictionRank{s.lastAccessMS(), s.Seq})
	x.bytes += s.size()
}

func (x *anonymousSessions) remove(s Session) {
	x.segmentOf(s).Delete(evictionRank{s.lastAccessMS(), s.Seq})
	x.bytes -= s.size()
}

// EvictionOrder iterates over the sequence numbers of the anonymous sessions: the probationary ones, then the reused
// ones, each in the order in which the quota evicts them.
func (a *Application) EvictionOrder() iter.Seq[uint64] {
	return func(yield func(uint64) bool) {
		more := true
		visit := func(r evictionRank) bool {
			more = more && yield(r.seq)
			return more
		}
		a.anonymous.probationary.Ascend(visit)
		a.anonymous.reused.Ascend(visit)
	}
}
