package appdb

import (
	"crypto/sha256"
	"encoding/binary"
	"math"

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

// keyID identifies a key within an application.
type keyID struct {
	db   int
	hash session.KeyHash // see Settings.key
}

// isSelectable reports whether clients can select the key's database.
func (id keyID) isSelectable() bool { return id.db < keyspace.Databases }

func (id keyID) fingerprint() uint64 { return Fingerprint(id.hash) }

// Fingerprint abbreviates the hash of a key. It is the same in all databases, and without the application's salt it
// says nothing about the name.
func Fingerprint(hash session.KeyHash) uint64 { return binary.LittleEndian.Uint64(hash[:]) }

// namedKey is a key with its name.
type namedKey struct {
	keyID
	name string
}

// key identifies the key with a name in a database. Plain keys and sessions are both indexed by the salted hash of
// their name, which is also all that tombstones and touches have of a key.
func (s *Settings) key(db int, name string) namedKey {
	hash := sha256.Sum256(append(append(make([]byte, 0, 160), s.Salt[:]...), name...))
	hash[len(hash)-1] ^= byte(db)
	return namedKey{keyID: keyID{db: db, hash: hash}, name: name}
}

// KeyFingerprint returns the Fingerprint of a name, as in events and fsmpb.LoadedSession.
func (s *Settings) KeyFingerprint(name string) uint64 { return s.key(0, name).fingerprint() }
