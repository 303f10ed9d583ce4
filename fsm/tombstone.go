package fsm

import (
	"crypto/sha256"
	"crypto/subtle"
	"math"
	"slices"
	"time"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/ttlmap"
	"github.com/hydrastore/hydrastore/session"
)

// A tombstone records that a user's session under a key has ended. It suppresses one thing: an unconditional write that
// would restore that user's session, as a request does that loaded it before the logout. Since libraries may store the
// next login under the same key, the application can lift a tombstone by reading the key.
//
// A revocation also leaves a ban on the pair of key and user. Nothing lifts it, and it lasts for the session's TTL.
type tombstone struct {
	user       userDigest // the user of the session
	number     uint64     // the sequence number of the session
	isBan      bool
	reads      uint8 // of the key by the application since the logout, less those that countSave has paired
	pairsReads bool
	superseded bool // another user has logged in under the key
}

type tombstoneEntry = ttlmap.Entry[tombstone]

// userDigest identifies a user, who may no longer have a record.
type userDigest [16]byte

func digestUser(user []byte) userDigest {
	sum := sha256.Sum256(user)
	return userDigest(sum[:])
}

// returnWindow is how soon after a revocation a new session of the user raises EventLoginAfterRevoke.
const returnWindow = 5 * time.Minute

// leavesTombstone reports whether the removal of a session is final. After an idle timeout the key may be used again.
func (s *state) leavesTombstone(r *sessionRec, cause EndCause) bool {
	return r.inApplication() && (!s.isAnonymous(r) || s.hasUnreadableValue(r)) && cause != CauseIdle &&
		cause != CauseInactive
}

// leavesBan reports whether a session was revoked, even if it has expired while it awaited removal.
func (s *state) leavesBan(r *sessionRec, cause EndCause) bool {
	return r.inApplication() && !s.isAnonymous(r) &&
		(cause == CauseUser || cause == CauseRevoked || cause == CauseProvider || s.isBulkRevoked(s.users.recs.At(r.user), r))
}

func (s *state) newTombstone(r *sessionRec) tombstoneEntry {
	return tombstoneEntry{
		Key: r.key, Value: tombstone{user: digestUser(s.userName(r.user)), number: r.seq},
		ExpiryMS: s.clock + session.TombstoneLifetime.Milliseconds(),
	}
}

// banKey combines a key and a user. The zero key denotes the user's last revocation.
func banKey(key session.KeyHash, user userDigest) session.KeyHash {
	subtle.XORBytes(key[:], key[:], user[:])
	return key
}

func (s *state) newBan(r *sessionRec) tombstoneEntry {
	ttl := min(s.deadline(r)-r.lastUseMS, session.MaxTimeout.Milliseconds())
	return s.newUserBan(r.key, r.user, max(ttl, session.TombstoneLifetime.Milliseconds()))
}

func (s *state) newUserBan(key session.KeyHash, user uint32, ttlMS int64) tombstoneEntry {
	name := banKey(key, digestUser(s.userName(user)))
	return tombstoneEntry{Key: name, Value: tombstone{isBan: true}, ExpiryMS: s.clock + ttlMS}
}

// storeTombstoneAndBan stores the tombstone and the ban that a removal calls for.
func (s *state) storeTombstoneAndBan(r *sessionRec, cause EndCause) {
	if s.leavesTombstone(r, cause) {
		s.putTombstone(s.newTombstone(r))
	}
	if s.leavesBan(r, cause) {
		s.putTombstone(s.newBan(r))
		s.putTombstone(s.newUserBan(session.KeyHash{}, r.user, returnWindow.Milliseconds()))
	}
}

// tombstoneTableFor keeps bans apart, so that long bans and short tombstones do not displace each other.
func (s *state) tombstoneTableFor(t tombstoneEntry) *ttlmap.Map[tombstone] {
	if t.Value.isBan {
		return s.bans
	}
	return s.tombstones
}

// maxTombstones bounds each table, with about 128 bytes a record, to an eighth of the applications' memory.
func (s *state) maxTombstones() int {
	if pool := s.applicationBudget(); pool != 0 {
		return int(min(pool/8/128, session.MaxTombstones))
	}
	return session.MaxTombstones
}

func (s *state) putTombstone(t tombstoneEntry) { s.tombstoneTableFor(t).Put(t, s.maxTombstones()) }

// findTombstone returns a copy of a key's tombstone, or nil.
func (s *state) findTombstone(key session.KeyHash) *tombstone {
	if t := s.tombstones.Get(key, s.clock); t != nil {
		return new(t.Value)
	}
	return nil
}

func (s *state) updateTombstone(key session.KeyHash, update func(*tombstone)) {
	if s.tombstones.Get(key, s.clock) != nil {
		update(&s.tombstones.Update(key).Value)
	}
}

func (s *state) hasBan(key session.KeyHash, user string) bool {
	return user != "" && s.bans.Len() > 0 && s.bans.Get(banKey(key, digestUser([]byte(user))), s.clock) != nil
}

func (o *txOverlay) isBanned(c *txKey, user string) bool {
	return user != "" && c.revokedOwner == user || o.s.hasBan(c.hash, user)
}

// nextOwnerHint returns the running operation's next hint for a key, or nil. MSET can name a key twice.
func (o *txOverlay) nextOwnerHint(key string) *fsmpb.OwnerHint {
	i := slices.IndexFunc(o.hints, func(h *fsmpb.OwnerHint) bool {
		return int(h.Arg) < len(o.args) && o.args[h.Arg] == key
	})
	if i < 0 {
		_ = o.Charge(len(o.hints)) // the error rejects the transaction
		return nil
	}
	hint := o.hints[i]
	o.hints = o.hints[i+1:]
	return hint
}

// isStaleWrite reports whether the running operation is a stale write.
func (o *txOverlay) isStaleWrite(c *txKey, hint *fsmpb.OwnerHint) bool {
	t, freshIDs := c.tombstone, hint.FreshIds || o.tx.Imported
	switch {
	case !o.tx.Imported &&
		(o.op.InScript || len(o.tx.Watches) > 0 || o.command.Unconditional == nil || !o.command.Unconditional(o.args)):
		return false
	case o.isBanned(c, hint.Owner):
		return true
	case t == nil:
		return false
	case hint.Unreadable && c.owner == "" && o.s.bans.Get(banKey(c.hash, t.user), o.s.clock) != nil:
		return true
	case hint.Unreadable || hint.Partial: // it may be anonymous, unless the library would have taken another id for that
		return c.session == nil && freshIDs
	case t.user != digestUser([]byte(hint.Owner)):
		return false
	case o.tx.Imported || hint.LoginChangesId || hint.LoadedSeq != 0 && hint.LoadedSeq == t.number:
		return true
	case c.session == nil:
		return t.reads == 0 || freshIDs
	}
	return c.session.owner != hint.Owner && (t.reads == 0 || t.superseded)
}

// observesTombstone reports whether a read changes the tombstone. Usually only the first one does.
func (c *txKey) observesTombstone() bool {
	return c.read && c.tombstone != nil && (c.tombstone.reads == 0 || c.tombstone.pairsReads)
}

func (t *tombstone) countRead() { t.reads = min(t.reads, math.MaxUint8-1) + 1 }

// countSave notes that a request has saved the anonymous session that it read, so it will not log in. Once all reads
// since the logout are paired with such saves, a write of the user can only be stale.
func (t *tombstone) countSave() { t.pairsReads, t.reads = true, max(t.reads, 1)-1 }

// recordLogin records a new session of a user. If the tombstone is another user's, a stale write would hand that user's
// session to the new one, so the tombstone is in force again.
func (t *tombstone) recordLogin(user string) {
	t.superseded, t.pairsReads = t.user != digestUser([]byte(user)), false
}

// reportLoginAfterRevoke raises an event for the first session of a user who was just revoked.
func (o *txOverlay) reportLoginAfterRevoke(slot uint32, user string) {
	s := o.s
	if s.hasBan(session.KeyHash{}, user) {
		s.bans.Delete(banKey(session.KeyHash{}, digestUser([]byte(user))))
		s.countIncident(o.app, session.IncidentLoginAfterRevoke, "", 1)
		if s.events != nil {
			s.emitSessionEvent(EventLoginAfterRevoke, slot, func(*Event) {})
		}
	}
}

// pendingBans returns the bans of sessions that are revoked and await removal.
func (s *state) pendingBans() (bans []tombstoneEntry) {
	if s.sessions.revoked == 0 {
		return nil
	}
	for slot, r := range s.sessionsInOrder() {
		if r.inApplication() && !s.isActive(slot) && s.leavesBan(r, s.endCauseOf(r)) {
			bans = append(bans, s.newBan(r))
		}
	}
	return bans
}

// removeBanned ends the sessions that a restore has brought back although this cluster had revoked them.
func (s *state) removeBanned() {
	if s.bans.Len() == 0 {
		return
	}
	for slot, r := range s.sessionsInOrder() {
		if r.inApplication() && s.hasBan(r.key, string(s.userName(r.user))) {
			s.removeAndReport(slot, CauseRevoked)
		}
	}
}

func encodeTombstone(e *tombstoneEntry) *fsmpb.Tombstone {
	t := e.Value
	return &fsmpb.Tombstone{
		Name: slices.Clone(e.Key[:]), User: t.user[:], Seq: t.number, ExpireAt: e.ExpiryMS, Ban: t.isBan,
		Reads: uint32(t.reads), PairsReads: t.pairsReads, Superseded: t.superseded,
	}
}

func decodeTombstone(m *fsmpb.Tombstone) (e tombstoneEntry, ok bool) {
	if len(m.Name) != len(e.Key) || len(m.User) != len(userDigest{}) || m.Reads > math.MaxUint8 || m.ExpireAt < 0 {
		return e, false
	}
	return tombstoneEntry{Key: ttlmap.Key(m.Name), ExpiryMS: m.ExpireAt, Value: tombstone{
		user: userDigest(m.User), number: m.Seq, isBan: m.Ban, reads: uint8(m.Reads), pairsReads: m.PairsReads,
		superseded: m.Superseded,
	}}, true
}
