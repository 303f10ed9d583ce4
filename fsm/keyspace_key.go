package fsm

import (
	"crypto/sha256"
	"math"
	"unicode/utf8"

	"github.com/hydrastore/hydrastore/keyspace"
	"github.com/hydrastore/hydrastore/session"
)

// The databases of an application beyond those that clients select. Storing bookkeeping as plain keys gives it expiry,
// accounting and snapshots. Operations can address databases up to ScriptDatabase.
const (
	ScriptDatabase      = keyspace.SystemDatabase + 1 + iota // SHA-1 → source
	watchDatabase                                            // see keyspace_watch.go
	reservationDatabase                                      // see keyspace_reservation.go
	incidentDatabase                                         // see incidents.go
	databaseCount
)

// MaxKeyBytes bounds the name of a key.
const MaxKeyBytes = math.MaxUint16

// In the databases of clients, a key in an Operation or a reply starts with its class.
const (
	classPlain   = 'p' // followed by the name
	classSession = 's' // followed by the hash of the name, and the name's prefix
)

// PlainKey encodes a plain key for an Operation.
func PlainKey(name string) string { return string(classPlain) + name }

// SessionKey encodes a session key for an Operation. hash comes from HashName; prefix is the part that is no secret.
func SessionKey(hash session.KeyHash, prefix string) string {
	return string(classSession) + string(hash[:]) + prefix
}

// ParseKey is the inverse of PlainKey and SessionKey. For a session key, name is the prefix.
func ParseKey(key string) (name string, hash session.KeyHash, isSession bool) {
	if len(key) > len(hash) && key[0] == classSession {
		copy(hash[:], key[1:])
		return key[1+len(hash):], hash, true
	}
	return key[min(1, len(key)):], hash, false
}

// HashName hashes the name of a key with its application's salt. Keys of both classes are stored under this hash, so a
// key stays readable when its class changes.
func HashName(salt *[32]byte, name string) session.KeyHash {
	return sha256.Sum256(append(append(make([]byte, 0, 160), salt[:]...), name...))
}

// inDatabase converts between the hash of a name and the hash under which a database stores it, in both directions.
func inDatabase(hash session.KeyHash, db int) session.KeyHash {
	hash[len(hash)-1] ^= byte(db)
	return hash
}

// address identifies a key within an application.
type address struct {
	db   int
	hash session.KeyHash // after inDatabase
}

// keyRef is a decoded key.
type keyRef struct {
	address
	name      string // of a plain key; the prefix of a session key
	isSession bool
}

func (a *application) decodeKey(db int, key string) keyRef {
	k := keyRef{address: address{db: db}, name: key}
	if db < keyspace.Databases {
		k.name, k.hash, k.isSession = ParseKey(key)
	}
	if !k.isSession {
		k.hash = HashName(&a.salt, k.name)
	} else if len(k.name) > session.MaxPrefixBytes || !utf8.ValidString(k.name) {
		k.name = ""
	}
	k.hash = inDatabase(k.hash, db)
	return k
}

func (k keyRef) encode() string {
	switch {
	case k.db >= keyspace.Databases:
		return k.name
	case k.isSession:
		return SessionKey(inDatabase(k.hash, k.db), k.name)
	}
	return PlainKey(k.name)
}

// keyOf returns the key of an application's session.
func (s *state) keyOf(r *sessionRec) keyRef {
	in := s.sessions.spaces[s.extrasOf(r).space]
	return keyRef{address: address{int(in.database), r.key}, name: in.prefix, isSession: true}
}
