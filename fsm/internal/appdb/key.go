package appdb

import (
	"crypto/sha256"
	"encoding/binary"
	"math"
	"unicode/utf8"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/session"
)

// The databases of an application beyond those that clients select. Storing bookkeeping as plain keys gives it expiry,
// accounting and snapshots. Operations can address databases up to ScriptDatabase.
const (
	ScriptDatabase      = keyspace.SystemDatabase + 1 + iota // SHA-1 → source
	watchDatabase                                            // see watch.go
	reservationDatabase                                      // see reservation.go
	incidentDatabase                                         // see incident.go
	MetadataDatabase                                         // facts that apply records about the application
	databaseCount
)

// maxKeyBytes bounds the name of a key.
const maxKeyBytes = math.MaxUint16

// In the databases that clients can select, a key in an Operation or a reply starts with one of these bytes, which
// marks it as a plain key or a session key.
const (
	classPlain   = 'p' // followed by the name
	classSession = 's' // followed by the hash of the name, and the name's prefix
)

// EncodePlainKey encodes a plain key for an Operation.
func EncodePlainKey(name string) string { return string(classPlain) + name }

// EncodeSessionKey encodes a session key for an Operation. hash comes from HashKeyName; prefix is the part that is no
// secret.
func EncodeSessionKey(hash session.KeyHash, prefix string) string {
	return string(classSession) + string(hash[:]) + prefix
}

// ParseKey is the inverse of EncodePlainKey and EncodeSessionKey. For a session key, name is only the key's non-secret
// prefix.
func ParseKey(key string) (name string, hash session.KeyHash, isSession bool) {
	if len(key) > len(hash) && key[0] == classSession {
		copy(hash[:], key[1:])
		return key[1+len(hash):], hash, true
	}
	return key[min(1, len(key)):], hash, false
}

// HashKeyName hashes the name of a Redis key with its application's salt. Both plain keys and sessions are stored under
// this hash, so a key stays readable when it is reclassified from one to the other.
func HashKeyName(salt *[32]byte, name string) session.KeyHash {
	return sha256.Sum256(append(append(make([]byte, 0, 160), salt[:]...), name...))
}

// KeyFingerprint abbreviates the hash of a session key for fsmpb.LoadedSession.
func KeyFingerprint(hash session.KeyHash) uint64 { return binary.LittleEndian.Uint64(hash[:]) }

// hashForDatabase mixes a database number into the hash of a key name, giving the hash under which the key is stored.
// It is its own inverse.
func hashForDatabase(hash session.KeyHash, db int) session.KeyHash {
	hash[len(hash)-1] ^= byte(db)
	return hash
}

// keyID identifies a key within an application.
type keyID struct {
	db   int
	hash session.KeyHash // after hashForDatabase
}

// isSelectable reports whether clients can select the key's database.
func (id keyID) isSelectable() bool { return id.db < keyspace.Databases }

// decodedKey is a key of an Operation.
type decodedKey struct {
	keyID
	name      string // of a plain key; the prefix of a session key
	isSession bool
}

func (s *Settings) decodeKey(db int, key string) decodedKey {
	k := decodedKey{keyID: keyID{db: db}, name: key}
	if k.isSelectable() {
		k.name, k.hash, k.isSession = ParseKey(key)
	}
	if !k.isSession {
		k.hash = HashKeyName(&s.Salt, k.name)
	} else if len(k.name) > contract.MaxPrefixBytes || !utf8.ValidString(k.name) {
		k.name = ""
	}
	k.hash = hashForDatabase(k.hash, db)
	return k
}

func (k decodedKey) encode() string {
	switch {
	case !k.isSelectable():
		return k.name
	case k.isSession:
		return EncodeSessionKey(hashForDatabase(k.hash, k.db), k.name)
	}
	return EncodePlainKey(k.name)
}
