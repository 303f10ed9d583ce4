package appdb

import (
	"crypto/sha256"
	"slices"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/session"
)

// Nodes use an application's framework profile to classify keys as sessions or plain keys, and to parse values; the
// state machine only stores the profile's name. Each change of the classification increments a generation number.
// Transactions prepared under an earlier generation are rejected, and nodes reclassify the stored keys until one node
// reports that it has finished.

// ErrOldGeneration rejects a transaction that was prepared before the application's framework profile changed. The node
// must prepare it again.
const ErrOldGeneration keyspace.Error = "TRYAGAIN the profile of the application has changed"

// classifyAlike reports whether two settings find the same sessions and users.
func classifyAlike(a, b session.Application) bool {
	sameProfile := a.Framework == b.Framework && a.Profile == b.Profile
	sameUsers := a.UserField == b.UserField && a.Realm == b.Realm
	return sameProfile && sameUsers && slices.Equal(a.SessionPatterns, b.SessionPatterns)
}

// FinishReclassifying records that a node has reclassified all keys under the current generation.
func (t *Table) FinishReclassifying(a *Application) {
	next := *a.settings
	next.Reclassifying = false
	a.settings = &next
	if a.userSessions > 0 {
		t.recordUsersRecognised(a)
	}
}

// KeyInfo is a stored key.
type KeyInfo struct {
	DB         int
	Name       string
	IsSession  bool
	Session    session.ID // zero for a plain key
	ExpireAt   int64      // as in keyspace.Entry
	Value      keyspace.Value
	Owner      string // "" = none
	Unreadable bool

	EffectiveExpireAt int64 // ExpireAt under the timeouts of the policy, as the command TTL reports it
}

// keysPerPage bounds how long ScanKeys holds the state's lock.
const keysPerPage = 64

// ScanKeys returns a page of a database's key names and the next cursor, like SCAN.
func (t *Table) ScanKeys(a *Application, db int, cursor uint64) (keys []string, next uint64) {
	keys, next, _ = database{t.newView(a), db}.Scan(cursor, keysPerPage, "*", keyspace.TypeNone)
	return keys, next
}

// KeyInfo reads a key. The Value is nil if the key does not exist.
func (t *Table) KeyInfo(a *Application, db int, name string) KeyInfo {
	d := database{t.newView(a), db}
	k := d.lookup(name)
	d.unpack(k)
	info := KeyInfo{
		DB: db, Name: name, IsSession: k.isSession, Value: k.Value, Owner: k.owner, Unreadable: k.unreadable,
		ExpireAt: k.ExpireAt, EffectiveExpireAt: k.ExpireAt,
	}
	if k.isSession && k.Value != nil {
		info.EffectiveExpireAt = d.effectiveExpiry(k)
	}
	if k.session != nil {
		info.Session = k.session.timers.ID
	}
	return info
}

// ConvertToSessionOperation returns the operation that makes the key a session, owned by the user that hint
// names. The operation replies 0 if the value has changed since k was read.
func (k KeyInfo) ConvertToSessionOperation(hint *fsmpb.OwnerHint) *fsmpb.Operation {
	args := [][]byte{[]byte(k.Name), []byte(valueDigest(k.Value))}
	return &fsmpb.Operation{Db: uint32(k.DB), Name: opReclassify, Args: args, Hints: []*fsmpb.OwnerHint{hint}}
}

func digestCost(v keyspace.Value) keyspace.Work {
	return valueCost(v.Type(), keyspace.ElementCount(v), v.Size()) + keyspace.Work(v.Size())*digestByteCost
}

func valueDigest(v keyspace.Value) string {
	sum := sha256.Sum256(encodeValue(v))
	return string(sum[:])
}

// reclassify implements opReclassify.
func (d database) reclassify(key, digest string, hint *fsmpb.OwnerHint) keyspace.Reply {
	k := d.lookup(key)
	switch {
	case k.Value == nil || !k.isSelectable() || d.Charge(digestCost(k.Value)) != nil:
	case valueDigest(k.Value) != digest:
		return keyspace.Int(0)
	case d.checkOwner(k, hint.Owner) != nil:
		// The user was revoked or disabled while this key was not yet recognized as a session, so delete it.
		k.clear()
	default:
		k.setOwner(hint)
		k.dirty = true
	}
	return keyspace.Int(1)
}
