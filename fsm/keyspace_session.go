package fsm

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"slices"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/fsm/internal/compress"
	"github.com/hydrastore/hydrastore/fsm/internal/mem"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/internal/username"
	"github.com/hydrastore/hydrastore/session"
)

// The value of a session key is one blob: a byte with the keyspace.Type, then the string, or the elements, each after
// its length as a varint. Snapshots have the blob itself, and the arena has it as a compress.Value.
const maxValueBlob = 1 + contract.MaxApplicationValueBytes

// unreadableBit in the first byte of a blob marks a session value that the application's framework profile could not
// parse.
const unreadableBit = 0x80

func blobValueType(firstByte byte) keyspace.Type { return keyspace.Type(firstByte &^ unreadableBit) }

// storedValue returns the value of an application's session. It is valid until the value is freed.
func (s *state) storedValue(r *sessionRec) compress.Value {
	return s.arena.Get(s.optionalFieldsOf(r).value)
}

// putValue stores a value's blob. The arena accounts for the uncompressed size, which is the same on all nodes and
// reveals nothing about the content.
func (s *state) putValue(blob []byte) mem.Ref {
	v := compress.Encode(blob)
	s.arena.Bytes += compressionSaving(v)
	return s.arena.Put(v)
}

// freeValue frees the value of a session, if it has one.
func (s *state) freeValue(r *sessionRec) {
	if ref := s.optionalFieldsOf(r).value; ref != 0 {
		s.arena.Bytes -= compressionSaving(s.arena.Get(ref))
		s.arena.Free(ref)
	}
}

// uncompressedSize returns the bytes that a blob of the given length occupies in the arena if it does not compress.
func uncompressedSize(length int) int64 { return mem.BlobSize(length + compress.MaxGrowth) }

func compressionSaving(v compress.Value) int64 {
	return uncompressedSize(v.OriginalLen()) - mem.BlobSize(len(v))
}

func (s *state) hasUnparsableSessionValue(r *sessionRec) bool {
	return s.storedValue(r).FirstByte()&unreadableBit != 0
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
	t, data := blobValueType(blob[0]), string(blob[1:])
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
	v, _ := keyspace.AppendElements(nil, t, elements)
	return v
}

// isValidValueBlob reports whether decodeValue accepts a blob.
func isValidValueBlob(blob []byte) bool {
	return len(blob) > 0 && len(blob) <= maxValueBlob &&
		(blobValueType(blob[0]) == keyspace.TypeString || decodeValue(blob) != nil)
}

// sessionOverhead is the accounted size of a session without its value: records, index entries and its user's record.
const sessionOverhead = 512

func sessionSize(blobLength int) int64 { return sessionOverhead + uncompressedSize(blobLength) }

// sessionBeforeTx is a session as a transaction found it.
type sessionBeforeTx struct {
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

// loadSession fills a transaction's key from the session and the tombstone that are stored under the key's hash.
func (o *txOverlay) loadSession(c *txKeyEntry) {
	s := o.s
	c.tombstone = s.findTombstone(c.hash)
	slot := s.findByKeyHash(c.hash)
	if slot == 0 {
		if s.isKeyTaken(c.hash) {
			o.fail(errMalformedOperation)
		}
		return
	}
	r := s.sessions.recs.At(slot)
	switch {
	case s.applicationOf(r) != o.app || s.redisKeyOf(r).db != c.db:
		o.fail(errMalformedOperation)
		return
	case !s.isActive(slot):
		if s.needsTombstone(r, s.endCauseOf(r)) { // as its removal will
			c.tombstone = new(s.newTombstone(r).Value)
		}
		if s.needsRevocationMarker(r, s.endCauseOf(r)) {
			c.revokedOwner = string(s.userName(r.user))
		}
		return
	}
	x := s.optionalFieldsOf(r)
	stored := s.storedValue(r)
	if c.Value = keyspace.String(""); !o.flushed[c.db] && !o.onlyDeletes() {
		c.Value = decodeValue(stored.Decode())
		_ = o.Charge(c.Value.Size()) // the error rejects the transaction
	}
	if x.idleMS != 0 {
		c.ExpireAt = max(r.lastUseMS+x.idleMS, o.now)
	}
	if !s.isAnonymous(r) {
		c.owner = string(s.userName(r.user))
	}
	c.session = &sessionBeforeTx{
		slot: slot, seq: r.seq, owner: c.owner, value: c.Value, size: sessionSize(stored.OriginalLen()),
		sessionTTL: sessionTTL{r.lastUseMS, x.idleMS, x.windowMS},
	}
	c.decodedRedisKey, c.continues, c.unreadable = s.redisKeyOf(r), c.session, s.hasUnparsableSessionValue(r)
}

// onlyDeletes reports whether the transaction is a single DEL or UNLINK, so that no values need to be loaded. Session
// libraries clear their store with one DEL of all keys.
func (o *txOverlay) onlyDeletes() bool {
	ops := o.tx.Operations
	return len(ops) == 1 && !ops[0].InScript && (ops[0].Name == "del" || ops[0].Name == "unlink")
}

// keepsExistingSession reports whether the key's content still belongs to an existing session. A value that names a
// different user starts a new session.
func (c *txKeyEntry) keepsExistingSession() bool {
	return c.Value != nil && c.isSession && c.continues != nil && c.continues.owner == c.owner
}

// sessionKeyTTL returns the timer that a written session key gets under a policy.
func (o *txOverlay) sessionKeyTTL(c *txKeyEntry, p *policy) sessionTTL {
	switch {
	case c.ExpireAt == 0:
		return sessionTTL{usedAt: o.s.ClockMS}
	case !c.renewed && c.continues != nil:
		return c.continues.sessionTTL
	}
	ttl := min(max(c.ExpireAt-o.now, 1), contract.MaxTimeout.Milliseconds())
	return sessionTTL{o.s.ClockMS, ttl, p.sessionTouchWindowMS(ttl)}
}

// setSessionValueAndTTL copies the value and prefix of a transaction's key, and the TTL t, into a session record.
func (o *txOverlay) setSessionValueAndTTL(r *sessionRec, c *txKeyEntry, t sessionTTL) {
	s := o.s
	s.freeValue(r)
	if r.flags &^= sessionIdleOverride; t.ttl != 0 {
		r.flags |= sessionIdleOverride
	}
	s.setOptionalFields(r, optionalSessionFields{
		value: s.putValue(c.blob), space: s.ensurePrefixGroup(o.app, uint8(c.db), c.name), idleMS: t.ttl, windowMS: t.window,
	})
}

func (o *txOverlay) updateSession(c *txKeyEntry) {
	s, slot := o.s, c.continues.slot
	t := o.sessionKeyTTL(c, s.policies.byIndex[s.sessions.recs.At(slot).policy])
	s.recordTouchAt(slot, false, t.usedAt)
	s.unscheduleExpiry(slot)
	r := s.mutableSession(slot)
	s.removeFromPrefixGroup(r)
	renamed := c.continues != c.session
	if renamed {
		s.storeTombstoneAndRevocationMarker(r, CauseReplaced)
		s.replaceSessionKey(slot, c.hash)
	}
	o.setSessionValueAndTTL(r, c, t)
	s.addToPrefixGroup(r)
	s.scheduleExpiry(slot)
	if renamed && s.events != nil && c.owner != "" {
		s.emitSessionEvent(EventKeyRotated, slot, func(*Event) {})
	}
}

func (o *txOverlay) createSession(c *txKeyEntry) {
	s, owner := o.s, cmp.Or(c.owner, o.app.anonymousOwner)
	index, p := s.policies.find(o.app.Policy)
	user := s.findUser(owner)
	s.enforceAppQuotas(o.app, user, index, c.owner != "")
	if user == 0 {
		user = s.addUser(owner)
	}
	r, t := s.newSession(user, index), o.sessionKeyTTL(c, p)
	r.key, r.lastUseMS, r.attributesVersion = c.hash, t.usedAt, 0
	r.roles, r.methods, r.flags = roleUser, methodService, sessionInApplication
	for r.id == (session.ID{}) || s.findByID(r.id) != 0 {
		copy(r.id[:], appendUint64s(nil, o.random().Uint64(), o.random().Uint64()))
	}
	o.setSessionValueAndTTL(&r, c, t)
	slot := s.storeSession(r)
	if c.owner == "" {
		return
	}
	s.recordUsersRecognised(o.app)
	s.activity.CountLogin()
	if s.events != nil {
		s.emitSessionEvent(EventLogin, slot, func(e *Event) { e.Method = "application" })
	}
	s.updateTombstone(c.hash, func(t *tombstone) { t.recordLogin(c.owner) })
	o.reportLoginAfterRevoke(slot, c.owner)
}

// validateSession encodes the value of a session key, and checks that it may be stored.
func (o *txOverlay) validateSession(c *txKeyEntry) error {
	if err := o.Charge(c.Value.Size()); err != nil {
		return err
	}
	// The second bound keeps a session of many tiny elements cheap to decode.
	if c.blob = encodeValue(c.Value); len(c.blob)-1 > o.maxValueBytes || c.Value.Size() > 2*maxValueBlob {
		return ErrValueTooLarge(o.maxValueBytes)
	}
	switch c.blob[0] |= unreadableBit * boolToByte(c.unreadable); {
	case c.keepsExistingSession() && c.continues == c.session:
		return nil
	case o.s.sessions.n+len(o.cells) > maxSessions:
		return ErrOutOfMemory
	case !c.keepsExistingSession() && c.owner != "" && (check.UserName("owner", c.owner) != nil || c.owner == o.app.anonymousOwner ||
		!username.IsAppUser(c.owner) && o.app.Realm != session.ClusterRealm):
		return errMalformedOperation
	}
	return o.checkUserMayOwnSessionKey(c, c.owner)
}

// checkUserMayOwnSessionKey checks that a user may have a session under a key.
func (o *txOverlay) checkUserMayOwnSessionKey(c *txKeyEntry, user string) error {
	if slot := o.s.findUser(cmp.Or(user, o.app.anonymousOwner)); slot != 0 && o.s.users.recs.At(slot).isDisabled() {
		return keyspace.Error("NOPERM the user of this session is disabled")
	}
	if o.isKeyRevokedForUser(c, user) {
		return keyspace.Error("NOPERM this session was revoked")
	}
	return nil
}

// Nodes use an application's framework profile to classify keys as sessions or plain keys, and to parse values; the
// state machine only stores the profile's name. Each change of the classification increments a generation number.
// Transactions prepared under an earlier generation are rejected, and nodes reclassify the stored keys until one node
// reports that it has finished.

// ErrOldGeneration rejects a transaction that was prepared before the application's framework profile changed. The node
// must prepare it again.
const ErrOldGeneration keyspace.Error = "TRYAGAIN the profile of the application has changed"

func sameSessionDetectionSettings(a, b session.Application) bool {
	return a.Framework == b.Framework && a.Profile == b.Profile && a.UserField == b.UserField && a.Realm == b.Realm &&
		slices.Equal(a.SessionPatterns, b.SessionPatterns)
}

func (s *state) applySessionDetectionResult(c *fsmpb.Classify, r *fsmpb.Result) {
	a := s.findApplication(c.Application)
	switch {
	case a == nil || a.generation != c.Generation:
	case c.DetectedFramework == "":
		a.reclassifying = false
		s.writeApplicationToAccount(a)
		if a.userSessions > 0 {
			s.recordUsersRecognised(a)
		}
	case a.Framework == "" && a.Profile == "" && len(c.DetectedFramework) <= contract.MaxApplicationNameBytes:
		next := &application{Application: a.Application}
		next.Framework = c.DetectedFramework
		s.events.setSystemActor()
		s.changeApplication(&fsmpb.PutApplication{}, a, next, r)
	}
}

// AppSettings returns the settings of an application by its folded name, or nil.
func (m *Machine) AppSettings(application string) *AppSettings {
	return withReadLock(m, func(s *state) *AppSettings {
		if a := s.findApplication(application); a != nil {
			return a.settings
		}
		return nil
	})
}

// KeyInfo is a stored key.
type KeyInfo struct {
	DB         int
	Key        string // encoded
	Value      keyspace.Value
	Owner      string // "" = none
	Unreadable bool
}

// withDatabaseView calls f with a read-only view of a database, if the application exists.
func (m *Machine) withDatabaseView(application string, db int, f func(txDatabase)) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	if a := m.state.findApplication(application); a != nil {
		o := m.state.newOverlay(a, m.state.ClockMS, 0)
		o.tx = &fsmpb.Transaction{}
		f(txDatabase{o, db})
	}
}

// WalkKeys calls visit for the keys of an application until it returns false, with the guarantees of SCAN. The state
// is not locked during the calls.
func (m *Machine) WalkKeys(application string, visit func(KeyInfo) bool) {
	for db, cursor := 0, uint64(0); db < keyspace.Databases; db += int(boolToByte(cursor == 0)) {
		var keys []string
		from := cursor
		cursor = 0
		m.withDatabaseView(application, db, func(d txDatabase) {
			// cannot fail: 64 keys are too few to exceed the transaction's work limit
			keys, cursor, _ = d.Scan(from, 64, "*", keyspace.TypeNone)
		})
		for _, key := range keys {
			info := KeyInfo{DB: db, Key: key}
			m.withDatabaseView(application, db, func(d txDatabase) {
				c := d.lookup(key)
				info.Value, info.Owner, info.Unreadable = c.Value, c.owner, c.unreadable
			})
			if info.Value != nil && !visit(info) {
				return
			}
		}
	}
}

// ConvertToSessionOperation returns the operation that converts the key into the given session key, owned by the user
// that hint names. The operation replies 0 if the value has changed since k was read.
func (k KeyInfo) ConvertToSessionOperation(sessionKey string, hint *fsmpb.OwnerHint) *fsmpb.Operation {
	args := [][]byte{[]byte(sessionKey), []byte(valueDigest(k.Value))}
	return &fsmpb.Operation{Db: uint32(k.DB), Name: opReclassify, Args: args, Hints: []*fsmpb.OwnerHint{hint}}
}

func valueDigest(v keyspace.Value) string {
	sum := sha256.Sum256(encodeValue(v))
	return string(sum[:])
}

func (d txDatabase) convertToSessionKey(key, digest string, hint *fsmpb.OwnerHint) keyspace.Reply {
	k := d.app.decodeKey(d.db, key)
	c := d.loadKey(k)
	switch {
	case c.Value == nil || !k.isSession || d.Charge(c.Value.Size()) != nil:
	case valueDigest(c.Value) != digest:
		return keyspace.Int(0)
	case d.checkUserMayOwnSessionKey(c, hint.Owner) != nil:
		// The user was revoked or disabled while this key was not yet recognized as a session, so delete it.
		c.clear()
	default:
		c.markAsSessionOfOwner(k, hint)
		c.dirty = true
	}
	return keyspace.Int(1)
}

// markAsSessionOfOwner turns c into a session key owned by the user that the node parsed from its value (hint). If the
// value could not be parsed, the session keeps its user.
func (c *txKeyEntry) markAsSessionOfOwner(k decodedRedisKey, hint *fsmpb.OwnerHint) {
	if c.decodedRedisKey, c.unreadable = k, hint.Unreadable; !hint.Unreadable {
		c.owner, c.endsRequest = hint.Owner, hint.Owner == "" && hint.SavesOncePerRead
	}
}
