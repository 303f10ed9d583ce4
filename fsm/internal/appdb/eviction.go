package appdb

import (
	"slices"

	"github.com/google/btree"

	"github.com/hydrastore/hydrastore/fsm/internal/kvstore"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/session"
)

// A new anonymous session may belong to a login form that a visitor is filling in. So probationary sessions younger
// than loginFormMS are evicted before reused ones only while they are more than one in probationaryShare. S3-FIFO gives
// its probationary queue a tenth.
const (
	loginFormMS       = 10 * 60_000
	probationaryShare = 8
)

// evictsAnonymousSessions reports whether the application's sessions without a user are evictable. That requires that
// they are known to be anonymous.
func (a *Application) evictsAnonymousSessions() bool {
	return a.settings.Eviction != session.EvictNothing && a.recognisesUsers()
}

// evictsVolatileKeys reports whether the application's plain keys with a TTL are evictable.
func (a *Application) evictsVolatileKeys() bool {
	return a.settings.Eviction == session.EvictVolatileTTL
}

// evictableBytes returns the memory that can be evicted without a write of the application. There is none during a
// reclassification, because any key may turn out to be a user's session.
func (a *Application) evictableBytes() (bytes int64) {
	if a.settings.Reclassifying {
		return 0
	}
	if a.evictsAnonymousSessions() {
		bytes += a.anonymous.bytes
	}
	if a.evictsVolatileKeys() {
		bytes += a.volatileKeyBytes()
	}
	return bytes
}

// evictionPlan selects the keys of one application that make room for a transaction. It changes nothing until carryOut,
// so that a transaction for which too little can be evicted costs no key.
type evictionPlan struct {
	o       *overlay
	app     *Application  // that loses the keys
	maxWork keyspace.Work // of o.evictionWork

	probationary, reused segmentCursor
	sessions             []SessionRef
	sessionBytes         int64

	volatile [keyspace.Databases]*kvstore.Item // the next candidate of each database; nil = none
	keys     []volatileKey
	keyBytes int64
}

type volatileKey struct {
	db   int
	item *kvstore.Item
}

// segmentCursor is the part of a segment of anonymousSessions that a plan has not passed.
type segmentCursor struct {
	segment *btree.BTreeG[evictionRank]
	from    evictionRank
	left    int
}

func newSegmentCursor(segment *btree.BTreeG[evictionRank]) segmentCursor {
	return segmentCursor{segment: segment, left: segment.Len()}
}

// peek requires left > 0.
func (c *segmentCursor) peek() (next evictionRank) {
	c.segment.AscendGreaterOrEqual(c.from, func(r evictionRank) bool {
		next = r
		return false
	})
	return next
}

// pop requires left > 0.
func (c *segmentCursor) pop() (seq uint64) {
	next := c.peek()
	c.from = evictionRank{next.accessMS, next.seq + 1}
	c.left--
	return next.seq
}

// newEvictionPlan returns an empty plan whose candidates are an application's expired plain keys, and the keys that its
// setting allows to evict. Expired keys can wait long for their removal, behind those of other applications.
func (o *overlay) newEvictionPlan(a *Application) *evictionPlan {
	p := &evictionPlan{o: o, app: a, maxWork: o.evictionLimit()}
	if o.mayEvictSessionsOf(a) {
		p.probationary = newSegmentCursor(a.anonymous.probationary)
		p.reused = newSegmentCursor(a.anonymous.reused)
	}
	for db := range p.volatile {
		if a != o.app || !o.flushed[db] {
			p.volatile[db] = a.databases[db].NextToExpire(nil)
		}
	}
	return p
}

// evictionLimit returns the work that the transaction may spend on evictions. Unless its command has declared the
// maximum, that is what the transaction has left, because the log's queues trust the declared work.
func (o *overlay) evictionLimit() keyspace.Work {
	if o.maxWork == MaxWorkOf(o.tx) {
		return maxEvictionWork
	}
	return min(o.maxWork-o.work, maxEvictionWork)
}

func (p *evictionPlan) hasWorkLeft() bool { return p.o.evictionWork <= p.maxWork }

// needsMoreWork reports whether the plan has exceeded a limit that its command could raise.
func (p *evictionPlan) needsMoreWork() bool { return !p.hasWorkLeft() && p.maxWork < maxEvictionWork }

// mayEvictSessionsOf is Application.evictsAnonymousSessions for one transaction.
func (o *overlay) mayEvictSessionsOf(a *Application) bool {
	switch {
	case a == o.app && slices.ContainsFunc(o.keys, (*txKey).storesUserSession): // also the first login needs room
		return a.settings.Eviction != session.EvictNothing
	case a.settings.Reclassifying && o.op.GetName() != opReclassify: // the new profile has not read all sessions yet
		return false
	}
	return a.evictsAnonymousSessions()
}

func (k *txKey) storesUserSession() bool { return k.storesSession() && k.owner != "" }

func (p *evictionPlan) freedBytes() int64 { return p.sessionBytes + p.keyBytes }

// addVolatileKeys adds plain keys until the plan's plain keys have that many bytes, or no more can be evicted.
func (p *evictionPlan) addVolatileKeys(bytes int64) {
	for p.keyBytes < bytes {
		if !p.addVolatileKey() {
			return
		}
	}
}

// addAnyKeys adds keys until the plan frees that many bytes, or no more can be evicted.
func (p *evictionPlan) addAnyKeys(bytes int64) {
	for p.freedBytes() < bytes {
		if !p.addAny() {
			return
		}
	}
}

// addAny adds an expired key, or else one of the kind that holds more memory, so that neither a crawler nor a cache
// displaces the other. It returns false if nothing more can be evicted.
func (p *evictionPlan) addAny() bool {
	if p.addPlainKey(p.isExpired) {
		return true
	}
	a := p.app
	if a.volatileKeyBytes()-p.keyBytes > a.anonymous.bytes-p.sessionBytes {
		return p.addVolatileKey() || p.addSession()
	}
	return p.addSession() || p.addVolatileKey()
}

// addSession adds the next anonymous session, or returns false.
func (p *evictionPlan) addSession() bool {
	o := p.o
	for p.probationary.left+p.reused.left > 0 && p.hasWorkLeft() {
		s := o.t.sessions.BySeq(p.nextSegment().pop())
		if !o.protectsKey(o.t.idOf(s)) {
			o.evictionWork += sessionCommitCost
			p.sessions = append(p.sessions, s.Ref)
			p.sessionBytes += s.size()
			return true
		}
	}
	return false
}

// nextSegment requires that one of the segments has sessions left.
func (p *evictionPlan) nextSegment() *segmentCursor {
	if p.probationary.left == 0 {
		return &p.reused
	}
	isFew := p.probationary.left*probationaryShare <= p.probationary.left+p.reused.left
	isYoung := p.o.t.env.ClockMS-p.probationary.peek().accessMS < loginFormMS
	if isFew && isYoung {
		return &p.reused
	}
	return &p.probationary
}

func (p *evictionPlan) isExpired(it *kvstore.Item) bool { return it.Expired(p.o.t.env.ClockMS) }

func (p *evictionPlan) mayRemove(it *kvstore.Item) bool {
	return p.isExpired(it) || p.app.evictsVolatileKeys()
}

func (p *evictionPlan) addVolatileKey() bool { return p.addPlainKey(p.mayRemove) }

// addPlainKey adds the plain key that expires next if that is a candidate, or returns false.
func (p *evictionPlan) addPlainKey(isCandidate func(*kvstore.Item) bool) bool {
	o := p.o
	for p.hasWorkLeft() {
		var next volatileKey
		for db, it := range p.volatile {
			if it != nil && (next.item == nil || it.ExpireAt < next.item.ExpireAt) {
				next = volatileKey{db, it}
			}
		}
		if next.item == nil || !isCandidate(next.item) {
			return false
		}
		p.volatile[next.db] = p.app.databases[next.db].NextToExpire(next.item)
		if !o.protectsKey(keyID{next.db, next.item.Hash}) {
			o.evictionWork += plainCommitCost
			p.keys = append(p.keys, next)
			p.keyBytes += next.item.Size()
			return true
		}
	}
	return false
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

func (p *evictionPlan) carryOut() {
	t, a := p.o.t, p.app
	for _, ref := range p.sessions {
		t.sessions.Remove(ref, EndEvicted)
	}
	var evictedKeys int64
	for _, k := range p.keys {
		if p.isExpired(k.item) {
			t.removePlainKey(a, k.db, k.item, keyspace.ClassExpired)
			continue
		}
		t.removePlainKey(a, k.db, k.item, keyspace.ClassEvicted)
		evictedKeys++
	}
	t.countIncident(a, session.IncidentEvicted, "anonymous sessions", int64(len(p.sessions)))
	t.countIncident(a, session.IncidentEvicted, "plain keys", evictedKeys)
}

// evictionPlans has at most one plan for each application.
type evictionPlans []*evictionPlan

func (plans evictionPlans) freedBytes() (bytes int64) {
	for _, p := range plans {
		bytes += p.freedBytes()
	}
	return bytes
}

func (plans evictionPlans) carryOut() {
	for _, p := range plans {
		p.carryOut()
	}
}
