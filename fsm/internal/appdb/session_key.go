package appdb

import (
	"cmp"
	"slices"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/internal/username"
	"github.com/hydrastore/hydrastore/session"
)

// loadedSession is a session as a transaction found it.
type loadedSession struct {
	ref         SessionRef
	seq         uint64
	owner       string // "" = anonymous
	value       keyspace.Value
	size        int64
	timer       Timer
	timers      Timers
	policy      PolicyTimeouts
	accessDueMS int64 // see Table.accessDueMS
	kept        bool  // set by commit
}

const errForeignKey = errMalformedOperation + ": the key's hash belongs to a session of another application or database"

// loadSession fills a transaction's key from the session and the tombstone that are stored under the key's hash.
func (o *overlay) loadSession(k *txKey) {
	t := o.t
	k.tombstone = t.findTombstone(o.app, k.hash)
	s, taken := t.sessions.ByKey(k.hash)
	if taken {
		o.fail(errForeignKey)
	}
	if s.Ref == 0 {
		return
	}
	if g := t.groups[s.Group]; g.app != o.app || g.DB != k.db {
		o.fail(errForeignKey)
		return
	}
	if !t.sessions.IsActive(s.Ref) {
		o.loadEndedSession(k, s)
		return
	}
	o.charge(sessionLoadCost)
	if o.flushed[k.db] || isOpaque(o.tx) {
		k.Value = o.loadOpaque(s)
	} else {
		k.Value = o.decodeSession(s)
	}
	if s.Timer.TTLMS != 0 {
		k.ExpireAt = max(s.Timer.UsedMS+s.Timer.TTLMS, o.now)
	}
	if !t.isAnonymous(s) {
		k.owner = string(s.User)
	}
	k.isSession = true
	k.unreadable = s.isUnreadable()
	k.session = &loadedSession{
		ref: s.Ref, seq: s.Seq, owner: k.owner, value: k.Value, size: s.size(), timer: s.Timer,
		timers: t.sessions.Timers(s.Ref), policy: t.sessions.PolicyTimeouts(s.Ref), accessDueMS: t.accessDueMS(o.app, s),
	}
	k.continues = k.session
}

const errMalformedValue keyspace.Error = "ERR the stored value of a session is malformed; delete the key"

// decodeSession returns the value of a session, or an empty string if the transaction has failed.
func (o *overlay) decodeSession(s Session) keyspace.Value {
	t, bytes := blobValueType(s.Value.Tag()), s.Value.OriginalLen()
	if o.Charge(valueCost(t, 0, bytes)) != nil {
		return keyspace.String("")
	}
	blob, err := s.Value.Decode()
	if err != nil {
		o.fail(errMalformedValue)
		return keyspace.String("")
	}
	o.decodedBytes += bytes
	if o.Charge(keyspace.BuildCost(t, keyspace.CountEncoded(t, blob[1:]), 0)) != nil {
		return keyspace.String("")
	}
	v := decodeValue(blob)
	if v == nil {
		o.fail(errMalformedValue)
		return keyspace.String("")
	}
	_ = o.Reserve(v.Size()) // the error rejects the transaction
	return v
}

// loadEndedSession gives a key the tombstone and the ban that the removal of its session will leave.
func (o *overlay) loadEndedSession(k *txKey, s Session) {
	end := o.t.sessions.EndOf(s.Ref)
	if o.t.needsTombstone(s, end) {
		k.tombstone = new(o.t.newTombstone(s).Value)
	}
	k.revokedOwners = o.t.bannedOwners(s, end)
}

// hasLoadedValue reports whether a key has the very opaqueValue that it was loaded with.
func (k *txKey) hasLoadedValue() bool {
	v, isOpaque := k.Value.(*opaqueValue)
	return isOpaque && k.session != nil && k.session.value == keyspace.Value(v)
}

// keepsSession reports whether the key's content still belongs to an existing session. A value that names a different
// user starts a new session.
func (k *txKey) keepsSession() bool {
	return k.Value != nil && k.isSession && k.continues != nil && k.continues.owner == k.owner
}

// readRenewsSession reports whether the transaction read a session that has no TTL. Such a read is recorded as a use,
// because the library may never write the session again, and the policy may have or get an idle timeout.
func (k *txKey) readRenewsSession() bool {
	return k.used && k.session != nil && k.session.timer.TTLMS == 0
}

// setOwner turns k into a session key owned by the user that the node parsed from its value. If the value could not be
// parsed, the session keeps its user.
func (k *txKey) setOwner(hint *fsmpb.OwnerHint) {
	k.isSession = true
	k.unreadable = hint.Unreadable
	k.unparsed = false
	if !hint.Unreadable {
		k.owner = hint.Owner
		k.endsRequest = hint.Owner == "" && hint.SavesOncePerRead
	}
}

// isSessionKey reports whether the node has marked a key of the running operation as a session key.
func (o *overlay) isSessionKey(name string) bool {
	indexes := o.op.GetSessionKeys()
	if len(indexes) <= maxLinearKeys {
		return slices.ContainsFunc(indexes, func(i uint32) bool { return int(i) < len(o.args) && o.args[i] == name })
	}
	if o.sessionKeys == nil {
		o.sessionKeys = make(map[string]bool, len(indexes))
		for _, i := range indexes {
			if int(i) < len(o.args) {
				o.sessionKeys[o.args[i]] = true
			}
		}
	}
	return o.sessionKeys[name]
}

// nextOwnerHint returns the current operation's next unused OwnerHint for key, or nil. A hint names the user that the
// node parsed from the written value. A key can have several, because MSET can repeat it.
func (o *overlay) nextOwnerHint(key string) *fsmpb.OwnerHint {
	if o.err != nil {
		return nil
	}
	i := slices.IndexFunc(o.hints, func(h *fsmpb.OwnerHint) bool {
		return int(h.Arg) < len(o.args) && o.args[h.Arg] == key
	})
	if i < 0 {
		o.charge(keyspace.Work(len(o.hints)) * stepCost)
		return nil
	}
	hint := o.hints[i]
	o.hints = o.hints[i+1:]
	return hint
}

// encodeSession sets the stored form of a session key, or fails the transaction. It only reads the state.
func (o *overlay) encodeSession(k *txKey) {
	if o.Reserve(k.Value.Size()) != nil {
		return
	}
	switch v, isOpaque := k.Value.(*opaqueValue); {
	case !isOpaque:
		k.stored = storedForm(k.Value, k.unreadable)
	case k.hasLoadedValue():
		k.stored = slices.Clone(v.stored) // the commit frees the original
	default:
		k.stored = v.stored
	}
}

// validateSession checks that an encoded session key may be stored.
func (o *overlay) validateSession(k *txKey) error {
	// The second bound keeps a session of many tiny elements cheap to decode.
	if k.stored.OriginalLen()-1 > o.maxValueBytes || k.Value.Size() > 2*maxValueBlob {
		return ErrValueTooLarge(o.maxValueBytes)
	}
	switch {
	case k.keepsSession() && k.continues == k.session:
		return nil
	case !o.t.sessions.HasRoomFor(len(o.keys)):
		return ErrOutOfMemory
	case !k.keepsSession() && k.owner != "" && !o.app.mayHaveUser(k.owner):
		return errMalformedOperation + ": the owner of a hint is no user of this application"
	}
	return o.checkOwner(k, k.owner)
}

// mayHaveUser reports whether a name has the form that the application's users have.
func (a *Application) mayHaveUser(name string) bool {
	if check.UserName("owner", name) != nil || name == a.anonymousOwner {
		return false
	}
	return username.IsAppUser(name) || a.settings.Realm == session.ClusterRealm
}

// checkOwner checks that a user may have a session under a key; "" = anonymous.
func (o *overlay) checkOwner(k *txKey, user string) error {
	if o.t.sessions.IsUserDisabled(cmp.Or(user, o.app.anonymousOwner)) {
		return keyspace.Error("NOPERM the user of this session is disabled")
	}
	if o.isBanned(k, user, k.unreadable) {
		return keyspace.Error("NOPERM this session was revoked")
	}
	return nil
}

// content returns what is stored for a key that validateSession has accepted.
func (o *overlay) content(k *txKey) Content {
	c := Content{Key: k.hash, Name: k.name, Location: Location{o.app.settings.Name, k.db}, Value: k.stored}
	switch {
	case k.ExpireAt == 0:
		c.Timer = Timer{UsedMS: o.t.env.ClockMS}
	case !k.renewed && k.continues != nil:
		c.Timer = k.continues.timer
	default:
		c.Timer = Timer{UsedMS: o.t.env.ClockMS, TTLMS: o.newTTL(k)}
		c.HasNewTTL = true
	}
	return c
}

// newTTL returns the milliseconds from the commit to the expiry of a session key. A script commits after the time that
// it saw. A duration then starts at the commit, so that later renewals find the same TTL. A time stays as it is.
func (o *overlay) newTTL(k *txKey) int64 {
	startMS := o.t.env.ClockMS
	if k.hasRelativeExpiry {
		startMS = o.now
	}
	return min(max(k.ExpireAt-startMS, 1), contract.MaxSessionKeyTTL.Milliseconds())
}

func (o *overlay) updateSession(k *txKey) {
	if isRenamed := k.continues != k.session; isRenamed {
		o.t.recordEnd(o.t.sessions.BySeq(k.continues.seq), End{Reason: EndReplaced})
	}
	o.t.sessions.Update(k.continues.ref, o.content(k))
}

func (o *overlay) createSession(k *txKey) {
	t := o.t
	ref := t.sessions.Create(o.app, cmp.Or(k.owner, o.app.anonymousOwner), o.content(k), o.random())
	if k.owner == "" {
		return
	}
	t.recordUsersRecognised(o.app)
	if wasLoggedOut := k.session == nil || k.session.owner == ""; wasLoggedOut {
		t.updateTombstone(o.app, k.hash, func(tomb *tombstone) { tomb.recordLogin(k.owner) })
	}
	if t.takeRecentRevocation(o.app, k.owner) {
		t.countIncident(o.app, session.IncidentLoginAfterRevoke, "", 1)
		t.sessions.ReportLoginAfterRevoke(ref)
	}
}
