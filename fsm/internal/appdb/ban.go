package appdb

import (
	"crypto/subtle"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// A revocation leaves a ban, which blocks the session's user from its key for the session's TTL and cannot be lifted. A
// ban with the zero key records the user's latest revocation.

// recentRevocation is how soon after a revocation a new session of the user is reported.
const recentRevocation = 5 * time.Minute

func banKey(key session.KeyHash, user userDigest) session.KeyHash {
	subtle.XORBytes(key[:], key[:], user[:])
	return key
}

func (t *Table) needsBan(s Session, end End) bool { return end.Revoked && !t.isAnonymous(s) }

func (t *Table) newSessionBan(s Session, end End) tombstoneEntry {
	ttlMS := min(end.TimeoutMS, contract.MaxTimeout.Milliseconds())
	return t.newBan(s.Key, s.User, max(ttlMS, contract.TombstoneLifetime.Milliseconds()))
}

func (t *Table) newBan(key session.KeyHash, user []byte, ttlMS int64) tombstoneEntry {
	expiryMS := t.env.ClockMS + ttlMS
	return tombstoneEntry{Key: banKey(key, digestUser(user)), Value: tombstone{isBan: true}, ExpiryMS: expiryMS}
}

// HasBans reports whether IsBanned can be true for any key.
func (t *Table) HasBans() bool { return t.bans.Len() > 0 }

// IsBanned reports whether a revoked session of the user had this key.
func (t *Table) IsBanned(key session.KeyHash, user string) bool {
	return user != "" && t.HasBans() && t.hasBan(key, digestUser([]byte(user)))
}

func (t *Table) hasBan(key session.KeyHash, user userDigest) bool {
	return t.bans.Get(banKey(key, user), t.env.ClockMS) != nil
}

// isBanned is IsBanned, also for a revoked session that awaits removal.
func (o *overlay) isBanned(k *txKey, user string) bool {
	return user != "" && (k.revokedOwner == user || o.t.IsBanned(k.hash, user))
}

// takeRecentRevocation reports whether a session of the user was revoked within recentRevocation, and forgets that.
func (t *Table) takeRecentRevocation(user string) bool {
	if !t.IsBanned(session.KeyHash{}, user) {
		return false
	}
	t.bans.Delete(banKey(session.KeyHash{}, digestUser([]byte(user))))
	return true
}

// pendingBans returns the bans for revoked sessions that have not been removed yet.
func (t *Table) pendingBans() (bans []tombstoneEntry) {
	for s := range t.sessions.Revoked() {
		if end := t.sessions.EndOf(s.Ref); t.needsBan(s, end) {
			bans = append(bans, t.newSessionBan(s, end))
		}
	}
	return bans
}
