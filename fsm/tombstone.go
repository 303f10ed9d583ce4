package fsm

import (
	"slices"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

// A tombstone records that a user's session under a key was logged out or revoked. It suppresses one thing: an
// unconditional write that would restore that user's session, as a request does that loaded it before the logout.

// leavesTombstone reports whether the removal of a session is final. After a timeout the key may be used again.
func (s *state) leavesTombstone(r *sessionRec, cause Cause) bool {
	return r.ofApplication() && !s.isVisitor(r) && !cause.isTimeout()
}

func (c Cause) isTimeout() bool { return c == CauseIdle || c == CauseAbsolute || c == CauseInactive }

func (s *state) newTombstone(r *sessionRec) timedName {
	return timedName{
		name: r.key, person: hashPerson(s.userName(r.user)), number: r.seq,
		endMS: s.clock + session.TombstoneLifetime.Milliseconds(),
	}
}

func (s *state) putTombstone(r *sessionRec) {
	all := &s.sessions.tombstones
	if all.byName.n >= session.MaxTombstones && all.recorded(s, r.key) == 0 {
		all.dropFirst(s)
	}
	all.put(s, s.newTombstone(r))
}

// tombstone returns a copy of a key's tombstone, or nil.
func (s *state) tombstone(key session.KeyHash) *timedName {
	if slot := s.sessions.tombstones.find(s, key); slot != 0 {
		return new(*s.sessions.tombstones.recs.at(slot))
	}
	return nil
}

// hintFor returns the running operation's next hint for a key, or nil. MSET can name a key twice.
func (o *overlay) hintFor(key string) *fsmpb.OwnerHint {
	i := slices.IndexFunc(o.hints, func(h *fsmpb.OwnerHint) bool {
		return int(h.Arg) < len(o.args) && o.args[h.Arg] == key
	})
	if _ = o.Charge(len(o.hints) * int(bit(i < 0))); i < 0 { // the error rejects the transaction
		return nil
	}
	hint := o.hints[i]
	o.hints = o.hints[i+1:]
	return hint
}

// suppresses reports whether the running operation is a stale write.
func (o *overlay) suppresses(c *cell, hint *fsmpb.OwnerHint) bool {
	t := c.tombstone
	switch {
	case t == nil || t.person != hashPerson([]byte(hint.Owner)):
		return false
	case o.tx.Imported:
		return true
	case o.op.InScript || len(o.tx.Watches) > 0 || o.command.Unconditional == nil || !o.command.Unconditional(o.args):
		return false
	case hint.LoadedSeq == t.number:
		return true
	case c.session == nil:
		return !t.observed || hint.FreshIds
	}
	return c.session.owner != hint.Owner && (!t.observed || t.superseded)
}

// observesTombstone reports whether the application learns of a logout for the first time. Libraries that reuse ids
// then store the next login under the same key.
func (c *cell) observesTombstone() bool { return c.read && c.tombstone != nil && !c.tombstone.observed }

func (s *state) observeTombstone(key session.KeyHash) {
	if slot := s.sessions.tombstones.find(s, key); slot != 0 {
		s.sessions.tombstones.recs.mut(slot, s.shared).observed = true
	}
}

// supersedeTombstone notes a new session under a key. If it is another user's, a stale write would hand the previous
// user's session to that user, so the tombstone is in force again.
func (s *state) supersedeTombstone(key session.KeyHash, owner string) {
	if slot := s.sessions.tombstones.find(s, key); slot != 0 {
		t := s.sessions.tombstones.recs.mut(slot, s.shared)
		t.superseded = owner != "" && t.person != hashPerson([]byte(owner))
	}
}
