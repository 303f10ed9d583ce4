package appdb

import (
	"cmp"
	"crypto/sha256"
	"math"
	"slices"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/fsm/internal/ttlmap"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// A tombstone records that a user's session under a Redis key has ended. It suppresses only stale writes: those that
// ignore the key's value and would restore that user's session, typically from a request that loaded it before the
// logout. Libraries may store the next login under the same key, so reading the key after the logout lifts the
// tombstone.
type tombstone struct {
	user  userDigest // of the session
	seq   uint64     // of the session
	isBan bool       // see ban.go; a ban has no other field
	// reads of the key since the logout, minus those followed by a save of an anonymous session (see
	// countAnonymousSessionSave)
	reads      uint8
	pairsReads bool
	superseded bool // another user has logged in under the key after a logout
}

type (
	tombstoneEntry = ttlmap.Entry[tombstone]
	ownedTombstone = ttlmap.OwnedEntry[tombstone] // the owner is the name of an application
)

// userDigest identifies a user, who may no longer have a record.
type userDigest [16]byte

func digestUser(user []byte) userDigest {
	sum := sha256.Sum256(user)
	return userDigest(sum[:])
}

// recordEnd keeps stale writes from restoring a session that has ended.
func (t *Table) recordEnd(s Session, end End) {
	app := t.applicationOf(s)
	if t.needsTombstone(s, end) {
		t.putTombstone(ownedTombstone{Owner: app.settings.Name, Entry: new(t.newTombstone(s))})
	}
	for _, ban := range t.newSessionBans(s, end) {
		t.putTombstone(ban)
	}
	if end.Revoked && !t.isAnonymous(s) {
		t.putTombstone(t.newBan(app, recentRevocationKey(s.User), recentRevocation.Milliseconds()))
	}
}

// needsTombstone is false after an idle timeout, because the key may be used again.
func (t *Table) needsTombstone(s Session, end End) bool {
	mayHaveUser := !t.isAnonymous(s) || s.isUnreadable()
	return mayHaveUser && end.Reason != EndIdle
}

func (t *Table) newTombstone(s Session) tombstoneEntry {
	return tombstoneEntry{
		Key: s.Key, Value: tombstone{user: digestUser(s.User), seq: s.Seq},
		ExpiryMS: t.env.ClockMS + contract.TombstoneLifetime.Milliseconds(),
	}
}

func (t *Table) mapFor(e ownedTombstone) *ttlmap.Shared[tombstone] {
	if e.Value.isBan {
		return t.bans
	}
	return t.tombstones
}

// maxTombstones returns the capacity for tombstones, and that for bans: as many records, at about 128 bytes each, as
// fit into 16 MiB plus a 64th of the applications' memory budget, or into an eighth of a small one.
func (t *Table) maxTombstones() int {
	if pool := t.budget.ApplicationBytes(); pool != 0 {
		return int(min(min(pool/8, 16<<20+pool/64)/128, contract.MaxTombstones))
	}
	return contract.MaxTombstones
}

func (t *Table) putTombstone(e ownedTombstone) { t.mapFor(e).Put(e.Owner, *e.Entry, t.maxTombstones()) }

// findTombstone returns a copy of a key's tombstone, or nil.
func (t *Table) findTombstone(a *Application, key session.KeyHash) *tombstone {
	if e := t.tombstones.Get(a.settings.Name, key, t.env.ClockMS); e != nil {
		return new(e.Value)
	}
	return nil
}

func (t *Table) updateTombstone(a *Application, key session.KeyHash, update func(*tombstone)) {
	if t.tombstones.Get(a.settings.Name, key, t.env.ClockMS) != nil {
		update(&t.tombstones.GetForUpdate(a.settings.Name, key).Value)
	}
}

// isStaleWrite reports whether the current operation would restore a session that was logged out or revoked.
func (o *overlay) isStaleWrite(k *txKey, hint *fsmpb.OwnerHint) bool {
	t, imported := k.tombstone, o.tx.Imported
	freshIDs := hint.FreshIds || imported
	switch {
	case !imported && !o.isUnconditional() && !o.isUpdateOnly():
		return false
	case o.isBanned(k, hint.Owner, hint.Unreadable && k.owner == ""):
		return true
	case t == nil:
		return false
	case hint.Unreadable && k.owner == "" && o.t.hasBan(o.app, k.hash, t.user):
		return true
	case hint.Unreadable || hint.Partial:
		// user unknown: this may be a new anonymous session, unless the library always gives those a new ID
		return k.session == nil && freshIDs
	case t.user != digestUser([]byte(hint.Owner)):
		return false
	case imported || hint.LoginChangesId:
		return true
	case hint.LoadedSeq != 0 && hint.LoadedSeq == t.seq:
		return true
	case k.session == nil:
		return t.reads == 0 || freshIDs
	}
	return k.session.owner != hint.Owner && (t.reads == 0 || t.superseded)
}

// readUpdatesTombstone reports whether this read of a logged-out key must be recorded in its tombstone. Usually only
// the first read is.
func (k *txKey) readUpdatesTombstone() bool {
	return k.read && k.tombstone != nil && (k.tombstone.reads == 0 || k.tombstone.pairsReads)
}

func (t *tombstone) countReadAfterLogout() {
	if t.reads < math.MaxUint8 {
		t.reads++
	}
}

// countAnonymousSessionSave cancels one recorded read of the logged-out key: the request that read it has saved an
// anonymous session, so it is not logging in. Once all reads since the logout are canceled, a write of the old user's
// session must be stale.
func (t *tombstone) countAnonymousSessionSave() {
	t.pairsReads = true
	if t.reads > 0 {
		t.reads--
	}
}

// recordLogin updates the tombstone when user logs in under its key, which has no user. If the tombstone is for a
// different user, it takes effect again, because a stale write would give the new user the old user's session. A direct
// change of user is no such login: the browser had that session anyway, and an impersonation ends by changing back.
func (t *tombstone) recordLogin(user string) {
	t.superseded = t.user != digestUser([]byte(user))
	t.pairsReads = false
}

// ExportTombstones returns the tombstones and bans, including the bans of revoked sessions that await removal. No entry
// may be applied meanwhile.
func (t *Table) ExportTombstones() (all []*fsmpb.Tombstone) {
	for _, m := range []*ttlmap.Shared[tombstone]{t.tombstones, t.bans} {
		for e := range m.Freeze() {
			all = append(all, encodeTombstone(e))
		}
	}
	for _, ban := range t.pendingBans() {
		all = append(all, encodeTombstone(ban))
	}
	return all
}

func encodeTombstone(e ownedTombstone) *fsmpb.Tombstone {
	t := e.Value
	return &fsmpb.Tombstone{
		Name: slices.Clone(e.Key[:]), User: t.user[:], Seq: t.seq, ExpireAt: e.ExpiryMS, Ban: t.isBan,
		Reads: uint32(t.reads), PairsReads: t.pairsReads, Superseded: t.superseded, Application: e.Owner,
	}
}

func checkTombstone(m *fsmpb.Tombstone) *session.Error {
	return cmp.Or(
		check.UserName("application", m.Application),
		check.KeyHash("name", m.Name),
		check.Len("user", m.User, len(userDigest{})),
		check.Range("reads", m.Reads, 0, math.MaxUint8),
		check.That("expire_at", m.ExpireAt >= 0, "is negative"),
	)
}

// decodeTombstone converts a record that checkTombstone accepts.
func decodeTombstone(m *fsmpb.Tombstone) ownedTombstone {
	e := tombstoneEntry{Key: ttlmap.Key(m.Name), ExpiryMS: m.ExpireAt, Value: tombstone{
		user: userDigest(m.User), seq: m.Seq, isBan: m.Ban, reads: uint8(m.Reads), pairsReads: m.PairsReads,
		superseded: m.Superseded,
	}}
	return ownedTombstone{Owner: m.Application, Entry: &e}
}
