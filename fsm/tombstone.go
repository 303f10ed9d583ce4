package fsm

import (
	"crypto/subtle"
	"iter"
	"math"
	"slices"
	"time"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/mem"
	"github.com/hydrastore/hydrastore/session"
)

// A tombstone records that a user's session under a key has ended. It suppresses one thing: an unconditional write that
// would restore that user's session, as a request does that loaded it before the logout. Since libraries may store the
// next login under the same key, the application can lift a tombstone by reading the key.
//
// A revocation also leaves a ban on the pair of key and user. Nothing lifts it, and it lasts for the session's TTL.

// returnWindow is how soon after a revocation a new session of the user raises EventLoginAfterRevoke.
const returnWindow = 5 * time.Minute

// leavesTombstone reports whether the removal of a session is final. After an idle timeout the key may be used again.
func (s *state) leavesTombstone(r *sessionRec, cause Cause) bool {
	return r.ofApplication() && (!s.isVisitor(r) || s.isUnreadable(r)) && cause != CauseIdle && cause != CauseInactive
}

// leavesBan reports whether a session was revoked, even if it has expired while it awaited removal.
func (s *state) leavesBan(r *sessionRec, cause Cause) bool {
	return r.ofApplication() && !s.isVisitor(r) &&
		(cause == CauseUser || cause == CauseRevoked || cause == CauseProvider || s.revoked(s.users.recs.At(r.user), r))
}

func (s *state) newTombstone(r *sessionRec) timedName {
	return timedName{
		name: r.key, person: hashPerson(s.userName(r.user)), number: r.seq,
		endMS: s.clock + session.TombstoneLifetime.Milliseconds(),
	}
}

// banName combines a key and a user. The zero key stands for the user's last revocation.
func banName(key session.KeyHash, user personHash) session.KeyHash {
	subtle.XORBytes(key[:], key[:], user[:])
	return key
}

func (s *state) newBan(r *sessionRec) timedName {
	t := s.newTombstone(r)
	ttl := min(s.deadline(r)-r.lastUseMS, session.MaxTimeout.Milliseconds())
	return timedName{name: banName(r.key, t.person), endMS: max(t.endMS, s.clock+ttl), isBan: true}
}

// recordEnd stores the tombstone and the ban that a removal calls for.
func (s *state) recordEnd(r *sessionRec, cause Cause) {
	if s.leavesTombstone(r, cause) {
		s.putTombstone(s.newTombstone(r))
	}
	if s.leavesBan(r, cause) {
		s.putTombstone(s.newBan(r))
		user := banName(session.KeyHash{}, hashPerson(s.userName(r.user)))
		s.putTombstone(timedName{name: user, endMS: s.clock + returnWindow.Milliseconds(), isBan: true})
	}
}

// tableOf keeps bans apart, so that long bans and short tombstones do not displace each other.
func (s *state) tableOf(t timedName) *timedNames {
	if t.isBan {
		return &s.sessions.bans
	}
	return &s.sessions.tombstones
}

// maxTombstones bounds each table, with about 128 bytes a record, to an eighth of the applications' memory.
func (s *state) maxTombstones() int {
	if pool := s.applicationPool(); pool != 0 {
		return int(min(pool/8/128, session.MaxTombstones))
	}
	return session.MaxTombstones
}

func (s *state) putTombstone(t timedName) {
	all := s.tableOf(t)
	if all.byName.Len >= s.maxTombstones() && all.recorded(s, t.name) == 0 {
		all.dropFirst(s)
	}
	all.put(s, t)
}

// tombstone returns a copy of a key's tombstone, or nil.
func (s *state) tombstone(key session.KeyHash) *timedName {
	if slot := s.sessions.tombstones.find(s, key); slot != 0 {
		return new(*s.sessions.tombstones.recs.At(slot))
	}
	return nil
}

func (s *state) updateTombstone(key session.KeyHash, update func(*timedName)) {
	if slot := s.sessions.tombstones.find(s, key); slot != 0 {
		update(s.sessions.tombstones.recs.Mut(slot, s.shared))
	}
}

func (s *state) findBan(key session.KeyHash, user string) (slot uint32) {
	if user == "" || s.sessions.bans.byName.Len == 0 {
		return 0
	}
	return s.sessions.bans.find(s, banName(key, hashPerson([]byte(user))))
}

func (o *overlay) isBanned(c *cell, user string) bool {
	return user != "" && c.revokedOwner == user || o.s.findBan(c.hash, user) != 0
}

// hintFor returns the running operation's next hint for a key, or nil. MSET can name a key twice.
func (o *overlay) hintFor(key string) *fsmpb.OwnerHint {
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

// suppresses reports whether the running operation is a stale write.
func (o *overlay) suppresses(c *cell, hint *fsmpb.OwnerHint) bool {
	t, freshIDs := c.tombstone, hint.FreshIds || o.tx.Imported
	switch {
	case !o.tx.Imported &&
		(o.op.InScript || len(o.tx.Watches) > 0 || o.command.Unconditional == nil || !o.command.Unconditional(o.args)):
		return false
	case o.isBanned(c, hint.Owner):
		return true
	case t == nil:
		return false
	case hint.Unreadable && c.owner == "" && o.s.sessions.bans.find(o.s, banName(c.hash, t.person)) != 0:
		return true
	case hint.Unreadable || hint.Partial: // it may be anonymous, unless the library would have taken another id for that
		return c.session == nil && freshIDs
	case t.person != hashPerson([]byte(hint.Owner)):
		return false
	case o.tx.Imported || hint.LoginChangesId || hint.LoadedSeq != 0 && hint.LoadedSeq == t.number:
		return true
	case c.session == nil:
		return t.reads == 0 || freshIDs
	}
	return c.session.owner != hint.Owner && (t.reads == 0 || t.superseded)
}

// observesTombstone reports whether a read changes the tombstone. Usually only the first one does.
func (c *cell) observesTombstone() bool {
	return c.read && c.tombstone != nil && (c.tombstone.reads == 0 || c.tombstone.pairsReads)
}

func (t *timedName) countRead() { t.reads = min(t.reads, math.MaxUint8-1) + 1 }

// countSave notes that a request has saved the anonymous session that it read, so it will not log in. Once all reads
// since the logout are paired with such saves, a write of the user can only be stale.
func (t *timedName) countSave() { t.pairsReads, t.reads = true, max(t.reads, 1)-1 }

// noteLogin records a new session of a user. If the tombstone is another user's, a stale write would hand that user's
// session to the new one, so the tombstone is in force again.
func (t *timedName) noteLogin(user string) {
	t.superseded, t.pairsReads = t.person != hashPerson([]byte(user)), false
}

// reportReturn raises an event for the first session of a user who was just revoked.
func (o *overlay) reportReturn(slot uint32, user string) {
	s := o.s
	if revoked := s.findBan(session.KeyHash{}, user); revoked != 0 {
		s.sessions.bans.drop(s, revoked)
		s.countIncident(o.app, session.IncidentLoginAfterRevoke, "", 1)
		if s.events != nil {
			s.reportSession(EventLoginAfterRevoke, slot, func(*Event) {})
		}
	}
}

// applicationSessions iterates over the sessions of applications in the order of their creation. The caller may remove
// them.
func (s *state) applicationSessions() iter.Seq2[uint32, *sessionRec] {
	return func(yield func(uint32, *sessionRec) bool) {
		for next := uint64(1); ; {
			seq, slot, ok := s.sessions.order.Get(s.sessions.order.Seek(next))
			if !ok {
				return
			}
			if r := s.sessions.recs.At(slot); r.ofApplication() && !yield(slot, r) {
				return
			}
			next = seq + 1
		}
	}
}

// pendingBans returns the bans of sessions that are revoked and await removal.
func (s *state) pendingBans() (bans []timedName) {
	if s.sessions.revoked == 0 {
		return nil
	}
	for slot, r := range s.applicationSessions() {
		if !s.alive(slot) && s.leavesBan(r, s.causeOfDeath(r)) {
			bans = append(bans, s.newBan(r))
		}
	}
	return bans
}

// removeBanned ends the sessions that a restore has brought back although this cluster had revoked them.
func (s *state) removeBanned() {
	if s.sessions.bans.byName.Len == 0 {
		return
	}
	for slot, r := range s.applicationSessions() {
		if s.findBan(r.key, string(s.userName(r.user))) != 0 {
			s.endByCommand(slot, CauseRevoked)
		}
	}
}

// ExportTombstones returns the tombstones and bans for ImportKeys. It must not run concurrently with Apply.
func (m *Machine) ExportTombstones() (all []*fsmpb.Tombstone) {
	s := m.state
	for _, table := range []*timedNames{&s.sessions.tombstones, &s.sessions.bans} {
		table.ends.Ascend(func(e nameEnd) bool {
			all = append(all, table.recs.At(e.slot).proto())
			return true
		})
	}
	for _, ban := range s.pendingBans() {
		all = append(all, ban.proto())
	}
	return all
}

func (t *timedName) proto() *fsmpb.Tombstone {
	return &fsmpb.Tombstone{
		Name: slices.Clone(t.name[:]), User: slices.Clone(t.person[:]), Seq: t.number, ExpireAt: t.endMS, Ban: t.isBan,
		Reads: uint32(t.reads), PairsReads: t.pairsReads, Superseded: t.superseded,
	}
}

func parseTombstone(m *fsmpb.Tombstone) (t timedName, ok bool) {
	t = timedName{
		number: m.Seq, endMS: m.ExpireAt, isBan: m.Ban, reads: uint8(m.Reads), pairsReads: m.PairsReads,
		superseded: m.Superseded,
	}
	t.name, ok = keyHash(m.Name)
	copy(t.person[:], m.User)
	return t, ok && len(m.User) == len(t.person) && m.Reads <= math.MaxUint8 && m.ExpireAt >= 0
}

func (s *Snapshot) writeTombstones(b *blockWriter) {
	for _, table := range []mem.Frozen[timedName]{s.tombstones, s.bans} {
		for _, p := range inOrder(table, func(t *timedName) uint64 { return t.serial }) {
			data, _ := table.At(p.slot).proto().MarshalVT() // fails only for a wrong buffer size
			if !b.record(blockTombstones, func(out []byte) []byte { return appendShort(out, data) }) {
				return
			}
		}
	}
}

func (b *builder) tombstone(f *fields) bool {
	var m fsmpb.Tombstone
	if m.UnmarshalVT(f.bytes(math.MaxUint8)) != nil {
		return false
	}
	t, ok := parseTombstone(&m)
	if ok = ok && t.number <= b.lastSeq && b.s.tableOf(t).recorded(b.s, t.name) == 0; ok {
		b.s.tableOf(t).put(b.s, t)
	}
	return ok
}
