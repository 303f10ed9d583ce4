package fsm

import (
	"cmp"
	"crypto/sha256"
	"iter"
	"maps"
	"math"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/block"
	"github.com/hydrastore/hydrastore/fsm/internal/kvstore"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/session"
)

// The databases of an application beyond those that clients select. Storing bookkeeping as plain keys gives it expiry,
// accounting and snapshots. Operations can address databases up to ScriptDatabase.
const (
	ScriptDatabase      = keyspace.SystemDatabase + 1 + iota // SHA-1 → source
	watchDatabase                                            // see database.watch
	reservationDatabase                                      // see state.reserve
	incidentDatabase                                         // see state.countApplicationFailure
	MetadataDatabase                                         // see application.metadata
	databaseCount
)

// MaxKeyBytes bounds the name of a key.
const MaxKeyBytes = math.MaxUint16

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

// hashForDatabase mixes a database number into the hash of a key name, giving the hash under which the key is stored.
// It is its own inverse.
func hashForDatabase(hash session.KeyHash, db int) session.KeyHash {
	hash[len(hash)-1] ^= byte(db)
	return hash
}

// databaseKeyHash identifies a key within an application.
type databaseKeyHash struct {
	db   int
	hash session.KeyHash // after hashForDatabase
}

// decodedRedisKey is a decoded key.
type decodedRedisKey struct {
	databaseKeyHash
	name      string // of a plain key; the prefix of a session key
	isSession bool
}

func (a *application) decodeKey(db int, key string) decodedRedisKey {
	k := decodedRedisKey{databaseKeyHash: databaseKeyHash{db: db}, name: key}
	if db < keyspace.Databases {
		k.name, k.hash, k.isSession = ParseKey(key)
	}
	if !k.isSession {
		k.hash = HashKeyName(&a.salt, k.name)
	} else if len(k.name) > contract.MaxPrefixBytes || !utf8.ValidString(k.name) {
		k.name = ""
	}
	k.hash = hashForDatabase(k.hash, db)
	return k
}

func (k decodedRedisKey) encode() string {
	switch {
	case k.db >= keyspace.Databases:
		return k.name
	case k.isSession:
		return EncodeSessionKey(hashForDatabase(k.hash, k.db), k.name)
	}
	return EncodePlainKey(k.name)
}

// redisKeyOf returns the key of an application's session.
func (s *state) redisKeyOf(r *sessionRec) decodedRedisKey {
	in := s.sessions.spaces[s.optionalFieldsOf(r).space]
	return decodedRedisKey{databaseKeyHash: databaseKeyHash{int(in.database), r.key}, name: in.prefix, isSession: true}
}

// databaseNextExpiry is the earliest time at which a table has an expired key.
type databaseNextExpiry struct {
	at  int64 // 0 = never
	app *application
	db  int
}

func (e databaseNextExpiry) less(other databaseNextExpiry) bool {
	return cmp.Or(cmp.Compare(e.at, other.at), strings.Compare(e.app.Name, other.app.Name), e.db-other.db) < 0
}

// putPlainKey is kvstore.Table.Put with the bookkeeping of the state.
func (s *state) putPlainKey(a *application, db int, it *kvstore.Item) {
	a.tables[db].Put(it)
	s.updateDatabaseNextExpiry(a, db)
}

// metadata returns a key in which the state machine records a fact about the application, or nil.
func (a *application) metadata(name string) *kvstore.Item {
	return a.tables[MetadataDatabase].Get(a.decodeKey(MetadataDatabase, name).hash)
}

// putMetadata writes a key of MetadataDatabase. A nil value deletes it.
func (s *state) putMetadata(a *application, name string, value keyspace.Value) {
	hash := a.decodeKey(MetadataDatabase, name).hash
	s.putPlainKey(a, MetadataDatabase, &kvstore.Item{Hash: hash, Name: name, Entry: keyspace.Entry{Value: value}})
}

func (s *state) clearPlainKeys(a *application, db int) {
	a.tables[db] = kvstore.Table{}
	s.updateDatabaseNextExpiry(a, db)
}

func (s *state) updateDatabaseNextExpiry(a *application, db int) {
	var next int64
	if it := a.tables[db].NextToExpire(nil); it != nil {
		next = min(it.ExpireAt, MaxClockMS) + 1
	}
	if next != a.expiries[db] {
		s.users.expiries.Delete(databaseNextExpiry{a.expiries[db], a, db})
		if a.expiries[db] = next; next != 0 {
			s.users.expiries.ReplaceOrInsert(databaseNextExpiry{next, a, db})
		}
	}
	if db == keyspace.SystemDatabase {
		a.notifyFlags = stringValueOrEmpty(a.tables[db].Get(a.decodeKey(db, keyspace.NotifySetting).hash))
	}
}

// stringValueOrEmpty returns the value of an item; "" if it is nil or has another type.
func stringValueOrEmpty(it *kvstore.Item) string {
	if it == nil {
		return ""
	}
	value, _ := it.Value.(keyspace.String)
	return string(value)
}

// removePlainKey removes a key that has expired or is evicted.
func (s *state) removePlainKey(a *application, db int, it *kvstore.Item, reason keyspace.NotifyClass) {
	s.putPlainKey(a, db, &kvstore.Item{Hash: it.Hash})
	s.notifyKeyRemoval(a, decodedRedisKey{databaseKeyHash: databaseKeyHash{db: db}, name: it.Name}, reason)
}

// removeNextExpiredPlainKey removes the plain key that expired first, and reports whether there was one.
func (s *state) removeNextExpiredPlainKey() bool {
	e, ok := s.users.expiries.Min()
	if !ok || e.at > s.ClockMS {
		return false
	}
	s.removePlainKey(e.app, e.db, e.app.tables[e.db].NextToExpire(nil), keyspace.ClassExpired)
	return true
}

// databaseSnapshot is a database of plain keys in a snapshot.
type databaseSnapshot struct {
	application string
	db          int
	items       iter.Seq[*kvstore.Item]
}

func (s *state) snapshotDatabases() (tables []databaseSnapshot) {
	byName := func(a, b *application) int { return strings.Compare(a.Name, b.Name) }
	for _, a := range slices.SortedFunc(maps.Values(s.users.applications), byName) {
		for db := range a.tables {
			if a.tables[db].Len > 0 {
				tables = append(tables, databaseSnapshot{a.Name, db, a.tables[db].Freeze()})
			}
		}
	}
	return tables
}

// Keys iterates over the plain keys of all applications, in the records that ImportKeys takes. The caller owns them.
func (s *Snapshot) Keys() iter.Seq[*fsmpb.StoredKey] {
	return func(yield func(*fsmpb.StoredKey) bool) {
		for _, t := range s.tables {
			for it := range t.items {
				if !t.yieldStoredKeyChunks(it, yield) {
					return
				}
			}
		}
	}
}

func (t databaseSnapshot) yieldStoredKeyChunks(it *kvstore.Item, yield func(*fsmpb.StoredKey) bool) bool {
	var r *fsmpb.StoredKey
	var offset, bytes int
	for element := range it.Value.Elements() {
		if r == nil {
			r, bytes = &fsmpb.StoredKey{
				Application: t.application, Db: uint32(t.db), Name: []byte(it.Name), ExpireAt: it.ExpireAt,
				Type: uint32(it.Value.Type()), Offset: uint64(offset),
			}, 0
			if databaseOmitsKeyNames(t.db) {
				r.Name = slices.Clone(it.Hash[:])
			}
		}
		r.Elements = append(r.Elements, []byte(element))
		if offset, bytes = offset+1, bytes+len(element)+keyspace.ElementCost; bytes >= block.KeyRecordBytes && offset%2 == 0 {
			if !yield(r) {
				return false
			}
			r = nil
		}
	}
	return r == nil || yield(r)
}

// databaseOmitsKeyNames reports whether the keys of a database have only a hash.
func databaseOmitsKeyNames(db int) bool { return db == watchDatabase || db == reservationDatabase }

// importedKey is a key with the elements of all its records so far.
type importedKey struct {
	app       *application
	db        int
	item      *kvstore.Item
	duplicate bool // the last record was imported before
}

// parseImportedKey validates an imported key record. A large collection spans several records, so r may extend a key
// that is already stored, or the previous record of the same command.
func (s *state) parseImportedKey(r *fsmpb.StoredKey, previous importedKey) (k importedKey, ok bool) {
	k = importedKey{app: s.findApplication(r.Application), db: int(r.Db), item: &kvstore.Item{}}
	if k.app == nil || r.Db >= databaseCount || len(r.Name) > MaxKeyBytes || r.ExpireAt < 0 ||
		r.Type > math.MaxUint8 || !keyspace.Type(r.Type).Valid() {
		return k, false
	}
	ok = len(r.Name) == len(k.item.Hash)
	copy(k.item.Hash[:], r.Name)
	if !databaseOmitsKeyNames(k.db) {
		k.item.Name = string(r.Name)
		k.item.Hash = hashForDatabase(HashKeyName(&k.app.salt, k.item.Name), k.db)
		ok = s.findByKeyHash(k.item.Hash) == 0
	}
	old := k.app.tables[k.db].Get(k.item.Hash)
	if previous.app == k.app && previous.db == k.db && previous.item.Hash == k.item.Hash {
		old = previous.item
	}
	if old != nil {
		k.item.Entry = old.Entry
	}
	if have := uint64(keyspace.ElementCount(k.item.Value)); r.Offset != have {
		k.duplicate = r.Offset < have
		return k, k.duplicate
	}
	elements := make([]string, len(r.Elements))
	for i, element := range r.Elements {
		elements[i], ok = string(element), ok && len(element) <= contract.MaxApplicationValueBytes
	}
	value, err := keyspace.AppendElements(k.item.Value, keyspace.Type(r.Type), elements)
	k.item.Entry = keyspace.Entry{Value: value, ExpireAt: r.ExpireAt}
	return k, ok && err == nil
}

// countApplicationFailure adds to a counter in incidentDatabase. Its name is "KIND DETAIL", its value the count and the
// time.
func (s *state) countApplicationFailure(a *application, kind session.IncidentKind, detail string, n int64) {
	kinds := contract.IncidentKinds()
	if n <= 0 || n > math.MaxUint32 || !slices.Contains(kinds, kind) {
		return
	}
	table := &a.tables[incidentDatabase]
	k := a.decodeKey(incidentDatabase, string(kind)+" "+contract.SanitizeIncidentDetail(detail))
	if table.Len >= contract.MaxIncidents-len(kinds) && table.Get(k.hash) == nil {
		k = a.decodeKey(incidentDatabase, string(kind)+" "+session.OtherIncidents)
	}
	old := []byte(stringValueOrEmpty(table.Get(k.hash)))
	value := keyspace.String(appendUint64s(nil, readUint64At(old, 0)+uint64(n), uint64(s.ClockMS)))
	s.putPlainKey(a, incidentDatabase, &kvstore.Item{Hash: k.hash, Name: k.name, Entry: keyspace.Entry{Value: value}})
}

func (a *application) failureCounts() (all []session.Incident) {
	for it := range a.tables[incidentDatabase].All() {
		kind, detail, _ := strings.Cut(it.Name, " ")
		value := []byte(stringValueOrEmpty(it))
		all = append(all, session.Incident{
			Kind: session.IncidentKind(kind), Detail: detail, Count: int64(readUint64At(value, 0)),
			LastAt: time.UnixMilli(int64(readUint64At(value, 1))).UTC(),
		})
	}
	slices.SortFunc(all, func(a, b session.Incident) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Detail, b.Detail))
	})
	return all
}
