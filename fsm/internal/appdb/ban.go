package appdb

import (
	"cmp"
	"crypto/subtle"
	"slices"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/session"
)

// A revocation leaves a ban, which blocks the session's user from its key for the session's TTL and cannot be lifted.
// An unreadable value may hold any user, and so may every value of an application whose users are not recognised. Its
// revocation also blocks all such values from the key. That ban names the application's anonymous owner.
// A ban with the zero key records a user's latest revocation.

const (
	// recentRevocation is how soon after a revocation a new session of the user is reported.
	recentRevocation = 5 * time.Minute
	// banWithoutTimeout is how long a ban lasts if its session would never have ended. A permanent ban would lock a user
	// out for good if the application derives the key from the user.
	banWithoutTimeout = 30 * 24 * time.Hour
)

func banKey(key session.KeyHash, user userDigest) session.KeyHash {
	subtle.XORBytes(key[:], key[:], user[:])
	return key
}

// mayHideUser reports whether a value may hold a user that the profile has not found.
func (a *Application) mayHideUser(hasNoUser, unreadable bool) bool {
	return unreadable || (hasNoUser && !a.recognisesUsers())
}

// bannedOwners returns the owners that the end of a session bans from its key.
func (t *Table) bannedOwners(s Session, end End) (owners []string) {
	if end.Revoked && !t.isAnonymous(s) {
		owners = append(owners, string(s.User))
	}
	if end.Revoked && t.applicationOf(s).mayHideUser(t.isAnonymous(s), s.isUnreadable()) {
		owners = append(owners, t.applicationOf(s).anonymousOwner)
	}
	return owners
}

// newSessionBans returns the bans that the end of a session leaves on its key.
func (t *Table) newSessionBans(s Session, end End) (bans []ownedTombstone) {
	ttlMS := min(cmp.Or(end.TimeoutMS, banWithoutTimeout.Milliseconds()), contract.MaxTimeout.Milliseconds())
	ttlMS = max(ttlMS, contract.TombstoneLifetime.Milliseconds())
	for _, owner := range t.bannedOwners(s, end) {
		bans = append(bans, t.newBan(t.applicationOf(s), banKey(s.Key, digestUser([]byte(owner))), ttlMS))
	}
	return bans
}

func (t *Table) newBan(a *Application, key session.KeyHash, ttlMS int64) ownedTombstone {
	e := tombstoneEntry{Key: key, Value: tombstone{isBan: true}, ExpiryMS: t.env.ClockMS + ttlMS}
	return ownedTombstone{Owner: a.settings.Name, Entry: &e}
}

// HasBans reports whether IsBanned can be true for any session.
func (t *Table) HasBans() bool { return t.bans.Len() > 0 }

// IsBanned reports whether a revoked session of the same owner had the session's key.
func (t *Table) IsBanned(s Session) bool {
	return t.hasBan(t.applicationOf(s), s.Key, digestUser(s.User))
}

// BanExpiry returns when the last ban of a user ("" = none) from a name ends, in any database; 0 = there is no ban.
func (t *Table) BanExpiry(a *Application, name, user string) (expiryMS int64) {
	owner := digestUser([]byte(cmp.Or(user, a.anonymousOwner)))
	for db := range keyspace.Databases {
		if e := t.bans.Get(a.settings.Name, banKey(a.settings.key(db, name).hash, owner), t.env.ClockMS); e != nil {
			expiryMS = max(expiryMS, e.ExpiryMS)
		}
	}
	return expiryMS
}

func (t *Table) hasBan(a *Application, key session.KeyHash, user userDigest) bool {
	return t.bans.Get(a.settings.Name, banKey(key, user), t.env.ClockMS) != nil
}

// isBanned reports whether a value of user ("" = none) is banned from a key, also by a revoked session that awaits
// removal.
func (o *overlay) isBanned(k *txKey, user string, unreadable bool) bool {
	if user == "" && !o.app.mayHideUser(true, unreadable) {
		return false
	}
	owner := cmp.Or(user, o.app.anonymousOwner)
	return slices.Contains(k.revokedOwners, owner) ||
		(o.t.HasBans() && o.t.hasBan(o.app, k.hash, digestUser([]byte(owner))))
}

func recentRevocationKey(user []byte) session.KeyHash {
	return banKey(session.KeyHash{}, digestUser(user))
}

// takeRecentRevocation reports whether a session of the user in the application was revoked within recentRevocation,
// and forgets that.
func (t *Table) takeRecentRevocation(a *Application, user string) bool {
	if !t.HasBans() {
		return false
	}
	key := recentRevocationKey([]byte(user))
	isRecent := t.bans.Get(a.settings.Name, key, t.env.ClockMS) != nil
	t.bans.Delete(a.settings.Name, key)
	return isRecent
}

// pendingBans returns the bans for revoked sessions that have not been removed yet.
func (t *Table) pendingBans() (bans []ownedTombstone) {
	for s := range t.sessions.Revoked() {
		bans = append(bans, t.newSessionBans(s, t.sessions.EndOf(s.Ref))...)
	}
	return bans
}
