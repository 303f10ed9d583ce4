package fsm

import (
	"crypto/sha256"
	"crypto/subtle"
	"math"
	"slices"
	"time"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/ttlmap"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// A tombstone records that a user's session under a Redis key has ended. It suppresses only stale writes: unconditional
// writes that would restore that user's session, typically from a request that loaded it before the logout. Libraries
// may store the next login under the same key, so reading the key after the logout lifts the tombstone.
//
// A revocation also leaves a ban, which blocks that user from that key for the session's TTL and cannot be lifted.
type tombstone struct {
	user   userDigest // the user of the session
	number uint64     // the sequence number of the session
	isBan  bool
	// reads of the key since the logout, minus those followed by a save of an anonymous session (see
	// countAnonymousSessionSave)
	reads      uint8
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

// needsTombstone reports whether removing a session for this cause must leave a tombstone against stale writes. An
// idle timeout leaves none, because the key may be used again.
func (s *state) needsTombstone(r *sessionRec, cause SessionEndCause) bool {
	return r.belongsToApplication() && (!s.isAnonymous(r) || s.hasUnparsableSessionValue(r)) && cause != CauseIdle &&
		cause != CauseInactive
}

// needsRevocationMarker reports whether removing a session must ban its user from storing a session under the same key
// again. That is so if the session was revoked, even if it has since expired.
func (s *state) needsRevocationMarker(r *sessionRec, cause SessionEndCause) bool {
	return r.belongsToApplication() && !s.isAnonymous(r) &&
		(cause == CauseUser || cause == CauseRevoked || cause == CauseProvider || s.isBulkRevoked(s.users.recs.At(r.user), r))
}

func (s *state) newTombstone(r *sessionRec) tombstoneEntry {
	return tombstoneEntry{
		Key: r.key, Value: tombstone{user: digestUser(s.userName(r.user)), number: r.seq},
		ExpiryMS: s.ClockMS + contract.TombstoneLifetime.Milliseconds(),
	}
}

// revocationMarkerKey returns the table key of the record that bans a user from a session key. With a zero session key,
// it identifies the record of the user's last revocation.
func revocationMarkerKey(key session.KeyHash, user userDigest) session.KeyHash {
	subtle.XORBytes(key[:], key[:], user[:])
	return key
}

func (s *state) newSessionRevocationMarker(r *sessionRec) tombstoneEntry {
	ttl := min(s.sessionDeadlineMS(r)-r.lastUseMS, contract.MaxTimeout.Milliseconds())
	return s.newRevocationMarker(r.key, r.user, max(ttl, contract.TombstoneLifetime.Milliseconds()))
}

func (s *state) newRevocationMarker(key session.KeyHash, user uint32, ttlMS int64) tombstoneEntry {
	name := revocationMarkerKey(key, digestUser(s.userName(user)))
	return tombstoneEntry{Key: name, Value: tombstone{isBan: true}, ExpiryMS: s.ClockMS + ttlMS}
}

// storeTombstoneAndRevocationMarker records a removed session so that a stale write cannot restore it: with a tombstone
// and, after a revocation, a ban on its user and key. cause determines which are needed.
func (s *state) storeTombstoneAndRevocationMarker(r *sessionRec, cause SessionEndCause) {
	if s.needsTombstone(r, cause) {
		s.putTombstone(s.newTombstone(r))
	}
	if s.needsRevocationMarker(r, cause) {
		s.putTombstone(s.newSessionRevocationMarker(r))
		s.putTombstone(s.newRevocationMarker(session.KeyHash{}, r.user, returnWindow.Milliseconds()))
	}
}

// tombstoneTableFor returns the table in which t is stored. Bans (left by revocations) have their own table, so that
// long-lived bans and short-lived tombstones do not evict each other.
func (s *state) tombstoneTableFor(t tombstoneEntry) *ttlmap.Map[tombstone] {
	if t.Value.isBan {
		return s.bans
	}
	return s.tombstones
}

// maxTombstones returns the capacity of each tombstone table: as many records, at about 128 bytes each, as fit into an
// eighth of the applications' memory budget.
func (s *state) maxTombstones() int {
	if pool := s.budget.ApplicationBytes(); pool != 0 {
		return int(min(pool/8/128, contract.MaxTombstones))
	}
	return contract.MaxTombstones
}

func (s *state) putTombstone(t tombstoneEntry) { s.tombstoneTableFor(t).Put(t, s.maxTombstones()) }

// findTombstone returns a copy of a key's tombstone, or nil.
func (s *state) findTombstone(key session.KeyHash) *tombstone {
	if t := s.tombstones.Get(key, s.ClockMS); t != nil {
		return new(t.Value)
	}
	return nil
}

func (s *state) updateTombstone(key session.KeyHash, update func(*tombstone)) {
	if s.tombstones.Get(key, s.ClockMS) != nil {
		update(&s.tombstones.GetForUpdate(key).Value)
	}
}

func (s *state) hasRevocationMarker(key session.KeyHash, user string) bool {
	return user != "" && s.bans.Len() > 0 && s.bans.Get(revocationMarkerKey(key, digestUser([]byte(user))), s.ClockMS) != nil
}

func (o *txOverlay) isKeyRevokedForUser(c *txKeyEntry, user string) bool {
	return user != "" && c.revokedOwner == user || o.s.hasRevocationMarker(c.hash, user)
}

// nextSessionOwnerHint returns the current operation's next unused OwnerHint for key, or nil. A hint names the user
// that the node parsed from the written value. A key can have several, because MSET can repeat it.
func (o *txOverlay) nextSessionOwnerHint(key string) *fsmpb.OwnerHint {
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

// isStaleWriteAfterLogout reports whether the current operation would restore a session that was logged out or revoked.
func (o *txOverlay) isStaleWriteAfterLogout(c *txKeyEntry, hint *fsmpb.OwnerHint) bool {
	t, freshIDs := c.tombstone, hint.FreshIds || o.tx.Imported
	switch {
	case !o.tx.Imported &&
		(o.op.InScript || len(o.tx.Watches) > 0 || o.command.Unconditional == nil || !o.command.Unconditional(o.args)):
		return false
	case o.isKeyRevokedForUser(c, hint.Owner):
		return true
	case t == nil:
		return false
	case hint.Unreadable && c.owner == "" && o.s.bans.Get(revocationMarkerKey(c.hash, t.user), o.s.ClockMS) != nil:
		return true
	case hint.Unreadable || hint.Partial:
		// user unknown: this may be a new anonymous session, unless the library always gives those a new ID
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

// readUpdatesTombstone reports whether this read of a logged-out key must be recorded in its tombstone. Usually only
// the first read is.
func (c *txKeyEntry) readUpdatesTombstone() bool {
	return c.read && c.tombstone != nil && (c.tombstone.reads == 0 || c.tombstone.pairsReads)
}

func (t *tombstone) countReadAfterLogout() { t.reads = min(t.reads, math.MaxUint8-1) + 1 }

// countAnonymousSessionSave cancels one recorded read of the logged-out key: the request that read it has saved an
// anonymous session, so it is not logging in. Once all reads since the logout are canceled, a write of the old user's
// session must be stale.
func (t *tombstone) countAnonymousSessionSave() { t.pairsReads, t.reads = true, max(t.reads, 1)-1 }

// recordLogin updates the tombstone when user logs in under its key. If the tombstone is for a different user, it takes
// effect again, because a stale write would give the new user the old user's session.
func (t *tombstone) recordLogin(user string) {
	t.superseded, t.pairsReads = t.user != digestUser([]byte(user)), false
}

// reportLoginAfterRevoke raises an event for the first session of a user who was just revoked.
func (o *txOverlay) reportLoginAfterRevoke(slot uint32, user string) {
	s := o.s
	if s.hasRevocationMarker(session.KeyHash{}, user) {
		s.bans.Delete(revocationMarkerKey(session.KeyHash{}, digestUser([]byte(user))))
		s.countApplicationFailure(o.app, session.IncidentLoginAfterRevoke, "", 1)
		if s.events != nil {
			s.emitSessionEvent(EventLoginAfterRevoke, slot, func(*Event) {})
		}
	}
}

// pendingRevocationMarkers returns the bans (records that block a user from reusing a session key) for revoked sessions
// that have not been removed yet.
func (s *state) pendingRevocationMarkers() (bans []tombstoneEntry) {
	if s.sessions.revoked == 0 {
		return nil
	}
	for slot, r := range s.sessionsInOrder() {
		if r.belongsToApplication() && !s.isActive(slot) && s.needsRevocationMarker(r, s.endCauseOf(r)) {
			bans = append(bans, s.newSessionRevocationMarker(r))
		}
	}
	return bans
}

// removeRestoredRevokedSessions ends the sessions that a restore has brought back although this cluster had revoked
// them.
func (s *state) removeRestoredRevokedSessions() {
	if s.bans.Len() == 0 {
		return
	}
	for slot, r := range s.sessionsInOrder() {
		if r.belongsToApplication() && s.hasRevocationMarker(r.key, string(s.userName(r.user))) {
			s.removeSessionAndReportEnded(slot, CauseRevoked)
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
