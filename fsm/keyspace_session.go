package fsm

import (
	"cmp"
	"encoding/binary"

	"github.com/hydrastore/hydrastore/fsm/internal/mem"
	"github.com/hydrastore/hydrastore/keyspace"
	"github.com/hydrastore/hydrastore/session"
)

// The value of a session key is one blob in the arena: a byte with the keyspace.Type, then the string, or the elements,
// each after its length as a varint.
const maxValueBlob = 1 + session.MaxApplicationValueBytes

// unreadableBit in the first byte of a blob marks a value that the profile could not parse.
const unreadableBit = 0x80

func typeOf(blob []byte) keyspace.Type { return keyspace.Type(blob[0] &^ unreadableBit) }

func (s *state) isUnreadable(r *sessionRec) bool {
	return s.arena.Get(s.extrasOf(r).value)[0]&unreadableBit != 0
}

func encodeValue(v keyspace.Value) []byte {
	blob := append(make([]byte, 0, v.Size()), byte(v.Type()))
	for element := range v.Elements() {
		if v.Type() != keyspace.TypeString {
			blob = binary.AppendUvarint(blob, uint64(len(element)))
		}
		blob = append(blob, element...)
	}
	return blob
}

// decodeValue copies a value out of a blob. It returns nil if the blob is malformed.
func decodeValue(blob []byte) keyspace.Value {
	if len(blob) == 0 || len(blob) > maxValueBlob {
		return nil
	}
	t, data := typeOf(blob), string(blob[1:])
	if t == keyspace.TypeString {
		return keyspace.String(data)
	}
	var elements []string
	for len(data) > 0 {
		length, n := binary.Uvarint(blob[len(blob)-len(data):])
		if n <= 0 || length > uint64(len(data)-n) {
			return nil
		}
		elements, data = append(elements, data[n:n+int(length)]), data[n+int(length):]
	}
	v, _ := keyspace.Extend(nil, t, elements)
	return v
}

// validValue reports whether decodeValue accepts a blob.
func validValue(blob []byte) bool {
	return len(blob) > 0 && len(blob) <= maxValueBlob &&
		(typeOf(blob) == keyspace.TypeString || decodeValue(blob) != nil)
}

// sessionOverhead is the accounted size of a session without its value: records, index entries and its user's record.
const sessionOverhead = 512

func sessionSize(blob []byte) int64 { return sessionOverhead + mem.BlobSize(len(blob)) }

// storedSession is a session as a transaction found it.
type storedSession struct {
	slot  uint32
	seq   uint64
	owner string
	value keyspace.Value
	size  int64
	sessionTTL
	kept bool // set by commit
}

// sessionTTL is the timer of a session key. The key expires at usedAt + ttl + window.
type sessionTTL struct {
	usedAt, ttl, window int64 // milliseconds; ttl 0 = the policy's idle timeout applies
}

// loadSession fills a cell from the session and the tombstone under its hash.
func (o *overlay) loadSession(c *cell) {
	s := o.s
	c.tombstone = s.tombstone(c.hash)
	slot := s.findKey(c.hash)
	if slot == 0 {
		if s.keyTaken(c.hash) {
			o.fail(errMalformedOperation)
		}
		return
	}
	r := s.sessions.recs.At(slot)
	switch {
	case s.applicationOf(r) != o.app || s.keyOf(r).db != c.db:
		o.fail(errMalformedOperation)
		return
	case !s.alive(slot):
		if s.leavesTombstone(r, s.causeOfDeath(r)) { // as its removal will
			c.tombstone = new(s.newTombstone(r).Value)
		}
		if s.leavesBan(r, s.causeOfDeath(r)) {
			c.revokedOwner = string(s.userName(r.user))
		}
		return
	}
	x := s.extrasOf(r)
	blob := s.arena.Get(x.value)
	if c.Value = keyspace.String(""); !o.flushed[c.db] && !o.onlyDeletes() {
		c.Value = decodeValue(blob)
		_ = o.Charge(c.Value.Size()) // the error rejects the transaction
	}
	if x.idleMS != 0 {
		c.ExpireAt = max(r.lastUseMS+x.idleMS, o.now)
	}
	if !s.isVisitor(r) {
		c.owner = string(s.userName(r.user))
	}
	c.session = &storedSession{
		slot: slot, seq: r.seq, owner: c.owner, value: c.Value, size: sessionSize(blob),
		sessionTTL: sessionTTL{r.lastUseMS, x.idleMS, x.windowMS},
	}
	c.keyRef, c.continues, c.unreadable = s.keyOf(r), c.session, s.isUnreadable(r)
}

// onlyDeletes reports whether the transaction needs no values. Libraries clear their store with one DEL of all keys.
func (o *overlay) onlyDeletes() bool {
	ops := o.tx.Operations
	return len(ops) == 1 && !ops[0].InScript && (ops[0].Name == "del" || ops[0].Name == "unlink")
}

// keepsIdentity reports whether a cell's content is an existing session. Another owner makes it a new one.
func (c *cell) keepsIdentity() bool {
	return c.Value != nil && c.isSession && c.continues != nil && c.continues.owner == c.owner
}

// ttlOf returns the timer that a written session key gets under a policy.
func (o *overlay) ttlOf(c *cell, p *policy) sessionTTL {
	switch {
	case c.ExpireAt == 0:
		return sessionTTL{usedAt: o.s.clock}
	case !c.renewed && c.continues != nil:
		return c.continues.sessionTTL
	}
	ttl := min(max(c.ExpireAt-o.now, 1), session.MaxTimeout.Milliseconds())
	return sessionTTL{o.s.clock, ttl, p.ownWindowMS(ttl)}
}

// setContent stores a cell's value, prefix and TTL in a record.
func (o *overlay) setContent(r *sessionRec, c *cell, t sessionTTL) {
	s := o.s
	s.arena.Drop(s.extrasOf(r).value, s.shared)
	if r.flags &^= sessionOwnIdle; t.ttl != 0 {
		r.flags |= sessionOwnIdle
	}
	s.setExtras(r, extras{
		value: s.arena.Put(c.blob), space: s.spaceOf(o.app, uint8(c.db), c.name), idleMS: t.ttl, windowMS: t.window,
	})
}

func (o *overlay) updateSession(c *cell) {
	s, slot := o.s, c.continues.slot
	t := o.ttlOf(c, s.policies.byIndex[s.sessions.recs.At(slot).policy])
	s.useAt(slot, false, t.usedAt)
	s.disarm(slot)
	r := s.mutSession(slot)
	s.removeFromSpace(r)
	renamed := c.continues != c.session
	if renamed {
		s.recordEnd(r, CauseReplaced)
		s.rekey(slot, c.hash)
	}
	o.setContent(r, c, t)
	s.addToSpace(r)
	s.arm(slot)
	if renamed && s.events != nil && c.owner != "" {
		s.reportSession(EventKeyRotated, slot, func(*Event) {})
	}
}

func (o *overlay) createSession(c *cell) {
	s, owner := o.s, cmp.Or(c.owner, o.app.visitors)
	index, p := s.policies.find(o.app.Policy)
	user := s.findUser(owner)
	s.enforceQuotasFor(o.app, user, index, c.owner != "")
	if user == 0 {
		user = s.addUser(owner)
	}
	r, t := s.newSession(user, index), o.ttlOf(c, p)
	r.key, r.lastUseMS, r.attributesVersion = c.hash, t.usedAt, 0
	r.roles, r.methods, r.flags = roleUser, methodService, sessionOfApplication
	for r.id == (session.ID{}) || s.findID(r.id) != 0 {
		copy(r.id[:], appendUints(nil, o.random().Uint64(), o.random().Uint64()))
	}
	o.setContent(&r, c, t)
	slot := s.placeSession(r)
	if c.owner == "" {
		return
	}
	s.activity.now().logins++
	if s.events != nil {
		s.reportSession(EventLogin, slot, func(e *Event) { e.Method = "application" })
	}
	s.updateTombstone(c.hash, func(t *tombstone) { t.noteLogin(c.owner) })
	o.reportReturn(slot, c.owner)
}

// validateSession encodes the value of a session key, and checks that it may be stored.
func (o *overlay) validateSession(c *cell) error {
	if err := o.Charge(c.Value.Size()); err != nil {
		return err
	}
	// The second bound keeps a session of many tiny elements cheap to decode.
	if c.blob = encodeValue(c.Value); len(c.blob)-1 > o.maxValueBytes || c.Value.Size() > 2*maxValueBlob {
		return ErrValueTooLarge(o.maxValueBytes)
	}
	switch c.blob[0] |= unreadableBit * bit(c.unreadable); {
	case c.keepsIdentity() && c.continues == c.session:
		return nil
	case o.s.sessions.n+len(o.cells) > maxSessions:
		return ErrOutOfMemory
	case !c.keepsIdentity() && c.owner != "" && (!validUserName(c.owner) || c.owner == o.app.visitors ||
		!session.IsPerson(c.owner) && o.app.People != session.PeopleOfCluster):
		return errMalformedOperation
	}
	return o.admit(c, c.owner)
}

// admit checks that a user may have a session under a key.
func (o *overlay) admit(c *cell, user string) error {
	if slot := o.s.findUser(cmp.Or(user, o.app.visitors)); slot != 0 && o.s.users.recs.At(slot).disabled() {
		return keyspace.Error("NOPERM the user of this session is disabled")
	}
	if o.isBanned(c, user) {
		return keyspace.Error("NOPERM this session was revoked")
	}
	return nil
}
