package appdb

import (
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/compress"
	"github.com/hydrastore/hydrastore/fsm/internal/kvstore"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/keyspace"
)

// ErrValueTooLarge is the reply for a string, element or session of more than maxBytes.
func ErrValueTooLarge(maxBytes int) keyspace.Error {
	return keyspace.Error(fmt.Sprintf("%s the value exceeds %d bytes (limits.application_value)",
		keyspace.CodeTooLarge, maxBytes))
}

// overlay buffers the writes of a Redis transaction. It only reads the state, so the same code serves reads, tentative
// script runs and apply, which then calls commit.
type overlay struct {
	t             *Table
	app           *Application
	now           int64 // Unix milliseconds
	wallOffsetMS  int64 // a copy, because commands can run without the state's lock
	maxValueBytes int
	maxWork       keyspace.Work // of each transaction
	decodedBytes  int           // of the session values that it has loaded
	lock          *ReadLock     // nil = the caller holds the lock throughout, or this is apply
	writeLock     writeLock     // set while apply runs the operations

	// Of a run with a ReadLock; see holdKey.
	loadedBytes int64       // of its plain keys, until it has a hold
	hold        *hold       // nil = it has loaded little
	onInterrupt func(error) // see Script.Begin

	keys    []*txKey         // in the order of their first access
	index   map[keyID]*txKey // nil while keys is short
	flushed [databaseCount]bool
	events  []event

	scanned    bool // a command depends on the set of all keys
	needsClock bool // a key has expired, but the replicated clock does not show that yet
	lateLoad   bool // a key was loaded after the first operation began
	needsLog   bool // must go through the log even if it changed no key and emitted no event

	txState
}

// txState is the part of an overlay that a Script resets for each transaction.
type txState struct {
	tx           *fsmpb.Transaction
	work         keyspace.Work
	evictionWork keyspace.Work
	checkedWork  keyspace.Work // at the last checkBuiltBytes
	memoryBytes  int
	err          error // rejects the whole transaction
	entropy      *rand.ChaCha8
	fillsCache   bool  // a command has stored a plain key unconditionally
	scriptTime   int64 // Unix microseconds that opTime has returned; 0 = it has not run

	operationState

	encodedBytes  int   // of tx; 0 = not computed yet
	replacedBytes int64 // the part of maxStoredBytes that countFreedElements has counted
}

// operationState describes the running operation.
type operationState struct {
	op           *fsmpb.Operation
	command      *keyspace.Command // nil for an internal operation
	args         []string
	startWork    keyspace.Work      // of the transaction before the command ran
	hints        []*fsmpb.OwnerHint // that it has not used yet
	sessionKeys  map[string]bool    // the names of op.SessionKeys, if there are many; see isSessionKey
	source       *txKey             // the first existing key that it has read
	isSuppressed bool               // a tombstone or a ban has suppressed one of its writes
}

// txKey is a key as the transaction sees it.
type txKey struct {
	namedKey
	keyspace.Entry
	isSession  bool // otherwise it is a plain key
	dirty      bool
	wasCleared bool  // so its value need not share anything with the stored one
	builtBytes int64 // bounds the memory that the transaction has allocated for its value

	// The key's stored content before the transaction: a plain key (item) or a session. At most one is set.
	item    *kvstore.Item
	session *loadedSession

	// For session keys.
	continues     *loadedSession // the stored session that this content still belongs to; RENAME moves it to the new key
	owner         string         // "" = anonymous
	renewed       bool           // a command has set the TTL
	read          bool           // a reply has revealed the key's content, or its absence, to the client
	used          bool           // it was read by a command other than TTL and its relatives
	unreadable    bool
	unparsed      bool     // see Outcome.Unparsed
	endsRequest   bool     // see tombstone.countAnonymousSessionSave
	revokedOwners []string // banned by a revoked session that awaits removal
	tombstone     *tombstone
	suppressed    *suppressedWrite // nil = none
	stored        compress.Value   // the stored form of the value, during commit

	// hasRelativeExpiry means that the command which renewed the key gave a duration. See overlay.newTTL.
	hasRelativeExpiry bool
}

// hasUnknownOwner reports whether the user would be unknown if this content were copied to a session key. That is so
// for a value that could not be parsed, and for a plain key's value, which is never parsed.
func (k *txKey) hasUnknownOwner() bool { return k.unreadable || !k.isSession }

func (k *txKey) isStored() bool { return k.item != nil || k.session != nil }

// isUnparsedSource reports whether the node would have to read this content after a copy to a session key.
func (k *txKey) isUnparsedSource() bool { return k.unparsed || !k.isSession }

// storesSession reports whether the transaction writes a value to a session key.
func (k *txKey) storesSession() bool { return k.dirty && k.isSession && k.Value != nil }

func (k *txKey) clear() {
	if k.Value != nil {
		k.dirty = true
	}
	k.Entry = keyspace.Entry{}
	k.wasCleared = true
	k.builtBytes = 0
	k.owner = ""
	k.unreadable = false
	k.unparsed = false
}

// newOverlay returns an empty overlay. maxValueBytes is as in fsmpb.Transact.
func (t *Table) newOverlay(a *Application, nowMS int64, maxValueBytes uint32) *overlay {
	if maxValueBytes == 0 || maxValueBytes > contract.MaxApplicationValueBytes {
		maxValueBytes = contract.MaxApplicationValueBytes
	}
	return &overlay{
		t: t, app: a, now: nowMS, wallOffsetMS: int64(t.env.WallOffset), maxValueBytes: int(maxValueBytes), maxWork: MaxWork,
	}
}

// newView returns an overlay for reading keys outside of a client's transaction.
func (t *Table) newView(a *Application) *overlay {
	o := t.newOverlay(a, t.env.ClockMS, 0)
	o.tx = &fsmpb.Transaction{}
	o.maxWork = maxReadWork
	return o
}

func (o *overlay) fail(err error) {
	if o.err == nil {
		o.err = err
	}
}

// maxLinearKeys is the number of keys in a transaction up to which a linear search is cheaper than a map.
const maxLinearKeys = 8

// accessedKey returns a key that the transaction has loaded, or nil.
func (o *overlay) accessedKey(id keyID) *txKey {
	if o.index != nil {
		return o.index[id]
	}
	for _, k := range o.keys {
		if k.keyID == id {
			return k
		}
	}
	return nil
}

// loadKey returns the transaction's view of a key, loading it at the first access.
func (o *overlay) loadKey(key namedKey) *txKey {
	if k := o.accessedKey(key.keyID); k != nil {
		return k
	}
	k := &txKey{namedKey: key}
	const keyBytes = 256 // the size of a txKey
	if o.Charge(loadCost) != nil || o.Reserve(keyBytes) != nil {
		return k
	}
	o.lateLoad = o.op != nil
	if it := o.app.databases[k.db].Get(k.hash); it != nil && !o.isExpired(it) {
		if o.lock != nil { // the run can outlast the bucket
			it.Detach()
		}
		k.item, k.Entry = it, it.Entry
	} else if k.isSelectable() {
		o.loadSession(k)
	}
	if o.flushed[k.db] {
		k.clear()
	}
	o.addKey(k)
	if o.lock != nil && k.item != nil {
		o.holdKey(k)
	}
	return k
}

// unpack makes the value of a key one on which commands can run. A kvstore.Table returns small collections packed.
func (o *overlay) unpack(k *txKey) {
	packed, isPacked := k.Value.(keyspace.PackedValue)
	if !isPacked || o.Charge(packed.UnpackCost()) != nil || o.Reserve(packed.Size()) != nil {
		return
	}
	value, err := packed.Unpack()
	if err != nil {
		o.fail(err)
		return
	}
	k.Value = value
}

func (o *overlay) addKey(k *txKey) {
	o.keys = append(o.keys, k)
	if len(o.keys) <= maxLinearKeys {
		return
	}
	if o.index == nil {
		o.index = map[keyID]*txKey{}
	}
	for _, k := range o.keys[len(o.index):] {
		o.index[k.keyID] = k
	}
}

// isExpired reports whether a plain key has expired. If the replicated clock does not show that yet, a write in flight
// could still extend the key, so only the log can decide.
func (o *overlay) isExpired(it *kvstore.Item) bool {
	if it.Expired(o.t.env.ClockMS) {
		return true
	}
	if it.Expired(o.now) {
		o.needsClock = true
		return true
	}
	return false
}

// writesData reports whether the transaction changes a database that clients can select.
func (o *overlay) writesData() bool {
	return slices.ContainsFunc(o.keys, func(k *txKey) bool { return k.dirty && k.isSelectable() })
}

// Now implements keyspace.Tx.
func (o *overlay) Now() int64 { return o.now }

// WallOffset implements keyspace.Tx.
func (o *overlay) WallOffset() int64 { return o.wallOffsetMS }

func (o *overlay) random() *rand.ChaCha8 {
	if o.entropy == nil {
		o.entropy = rand.NewChaCha8(sha256.Sum256(o.tx.Seed))
	}
	return o.entropy
}

// Random implements keyspace.Tx.
func (o *overlay) Random(n int) int { return int(o.random().Uint64() % uint64(n)) }

// Select implements keyspace.Tx.
func (o *overlay) Select(db int) keyspace.Tx { return database{o, db} }

// Publish implements keyspace.Tx.
func (o *overlay) Publish(channel, message string) {
	o.charge(eventCost + keyspace.CopyCost(len(channel)+len(message)))
	o.events = append(o.events, event{channel: channel, message: message})
}
