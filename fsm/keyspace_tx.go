package fsm

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/kvstore"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/keyspace"
)

// Bounds of a transaction, which holds the state's lock. They are part of the log format.
const (
	maxWorkBytes = 32 << 20 // that it reads, allocates and returns
	cellCost     = 256      // for each key that it accesses
)

const errTooMuchWork keyspace.Error = keyspace.CodeTooLarge +
	" the command or transaction processes more than 32 MiB; split it, or use SCAN"

// ErrValueTooLarge is the reply for a string, element or session of more than maxBytes.
func ErrValueTooLarge(maxBytes int) keyspace.Error {
	return keyspace.Error(fmt.Sprintf("%s the value exceeds %d bytes (limits.application_value)",
		keyspace.CodeTooLarge, maxBytes))
}

// txOverlay buffers the writes of a Redis transaction. It only reads the state, so the same code serves reads,
// tentative script runs and Apply, which then calls commit.
type txOverlay struct {
	s             *state
	app           *application
	now           int64
	maxValueBytes int

	cells   []*txKeyEntry                   // in the order of their first access
	index   map[databaseKeyHash]*txKeyEntry // nil while cells is short
	flushed [databaseCount]bool
	events  []keyspaceEvent

	scanned       bool // a command depends on the set of all keys
	hiddenPattern bool
	needsLog      bool // must go through the log even if it changed no key and emitted no event

	txExecutionState
}

// txExecutionState is the per-transaction part of a txOverlay, which a SpeculativeTx resets for each transaction.
type txExecutionState struct {
	tx      *fsmpb.Transaction
	work    int
	err     error // rejects the whole transaction
	entropy *rand.ChaCha8

	scriptTime int64 // Unix microseconds that opTime has returned; 0 = it has not run

	op      *fsmpb.Operation // that is running
	command *keyspace.Command
	args    []string
	hints   []*fsmpb.OwnerHint // that it has not used yet
	source  *txKeyEntry        // the first existing key that the running command has read
}

// txKeyEntry is a key as the transaction sees it.
type txKeyEntry struct {
	decodedRedisKey
	keyspace.Entry
	dirty bool

	// The key's stored content before the transaction: a plain key (item) or a session. At most one is set.
	item    *kvstore.Item
	session *sessionBeforeTx

	// For session keys.
	continues    *sessionBeforeTx // the stored session that this content still belongs to; RENAME moves it to the new key
	owner        string           // "" = anonymous
	renewed      bool             // a command has set the TTL
	read         bool             // a reply has revealed the key's content, or its absence, to the client
	unreadable   bool
	endsRequest  bool   // see tombstone.countAnonymousSessionSave
	revokedOwner string // of a revoked session that awaits removal
	tombstone    *tombstone
	suppressed   bool   // the tombstone has suppressed a write
	blob         []byte // the encoded value, during commit
}

// hasUnknownSessionOwner reports whether the user would be unknown if this content were copied to a session key. That
// is so for a value that could not be parsed, and for a plain key's value, which is never parsed.
func (c *txKeyEntry) hasUnknownSessionOwner() bool { return c.unreadable || !c.isSession }

func (c *txKeyEntry) isStored() bool { return c.item != nil || c.session != nil }

func (s *state) newOverlay(a *application, now int64, maxValueBytes uint32) *txOverlay {
	if maxValueBytes == 0 || maxValueBytes > contract.MaxApplicationValueBytes {
		maxValueBytes = contract.MaxApplicationValueBytes
	}
	return &txOverlay{s: s, app: a, now: now, maxValueBytes: int(maxValueBytes)}
}

func (o *txOverlay) fail(err error) {
	if o.err == nil {
		o.err = err
	}
}

// maxLinearCells is the number of keys in a transaction up to which a linear search is cheaper than a map.
const maxLinearCells = 8

func (o *txOverlay) cachedKey(at databaseKeyHash) *txKeyEntry {
	if o.index != nil {
		return o.index[at]
	}
	for _, c := range o.cells {
		if c.databaseKeyHash == at {
			return c
		}
	}
	return nil
}

// loadKey returns the transaction's view of a key, loading it at the first access. An existing key stays a plain key or
// a session, as it is stored.
func (o *txOverlay) loadKey(k decodedRedisKey) *txKeyEntry {
	if c := o.cachedKey(k.databaseKeyHash); c != nil {
		return c
	}
	c := &txKeyEntry{decodedRedisKey: k}
	if o.Charge(cellCost) != nil {
		return c
	}
	if it := o.app.tables[k.db].Get(k.hash); it != nil && !o.isExpired(it) {
		c.item, c.Entry, c.name, c.isSession = it, it.Entry, it.Name, false
	} else if k.db < keyspace.Databases {
		o.loadSession(c)
	}
	if o.flushed[k.db] {
		c.clear()
	}
	if o.cells = append(o.cells, c); len(o.cells) > maxLinearCells {
		if o.index == nil {
			o.index = map[databaseKeyHash]*txKeyEntry{}
		}
		for _, c := range o.cells[len(o.index):] {
			o.index[c.databaseKeyHash] = c
		}
	}
	return c
}

// isExpired reports whether a plain key has expired. If the replicated clock does not show that yet, a write in flight
// could still extend the key, so only the log can decide.
func (o *txOverlay) isExpired(it *kvstore.Item) bool {
	if it.Expired(o.s.ClockMS) {
		return true
	}
	o.needsLog = o.needsLog || it.Expired(o.now)
	return it.Expired(o.now)
}

func (c *txKeyEntry) clear() {
	c.dirty = c.dirty || c.Value != nil
	c.Entry, c.owner, c.unreadable = keyspace.Entry{}, "", false
}

// Now implements keyspace.Tx.
func (o *txOverlay) Now() int64 { return o.now }

func (o *txOverlay) random() *rand.ChaCha8 {
	if o.entropy == nil {
		o.entropy = rand.NewChaCha8(sha256.Sum256(o.tx.Seed))
	}
	return o.entropy
}

// Random implements keyspace.Tx.
func (o *txOverlay) Random(n int) int { return int(o.random().Uint64() % uint64(n)) }

// Charge implements keyspace.Tx.
func (o *txOverlay) Charge(bytes int) error {
	if o.work += bytes; o.work > maxWorkBytes {
		o.fail(errTooMuchWork)
	}
	return o.err
}

// Select implements keyspace.Tx.
func (o *txOverlay) Select(db int) keyspace.Tx { return txDatabase{o, db} }

// Publish implements keyspace.Tx.
func (o *txOverlay) Publish(channel, message string) {
	o.events = append(o.events, keyspaceEvent{channel: channel, message: message})
}

// txDatabase implements keyspace.Tx.
type txDatabase struct {
	*txOverlay
	db int
}

func (d txDatabase) lookup(key string) *txKeyEntry { return d.loadKey(d.app.decodeKey(d.db, key)) }

// DB implements keyspace.Tx.
func (d txDatabase) DB() int { return d.db }

// Get implements keyspace.Tx.
func (d txDatabase) Get(key string) keyspace.Entry {
	c := d.lookup(key)
	c.read = c.read || !c.dirty && (d.command.Flags&keyspace.Write == 0 || d.command.Name == "getex")
	if d.source == nil && c.Value != nil {
		d.source = c
	}
	return c.Entry
}

// Put implements keyspace.Tx.
func (d txDatabase) Put(key string, e keyspace.Entry) {
	k := d.app.decodeKey(d.db, key)
	c := d.loadKey(k)
	if e.Value == nil {
		c.clear()
		return
	}
	if s, ok := e.Value.(keyspace.String); ok && len(s) > d.maxValueBytes {
		d.fail(ErrValueTooLarge(d.maxValueBytes))
	}
	switch hint := d.nextSessionOwnerHint(key); {
	case hint != nil && k.isSession && d.isStaleWriteAfterLogout(c, hint):
		c.suppressed = true
		return
	case hint != nil && k.isSession && !hint.Partial:
		c.markAsSessionOfOwner(k, hint)
	case d.source != nil && d.source != c: // as in COPY and MOVE
		c.owner, c.unreadable = d.source.owner, d.source.hasUnknownSessionOwner()
	}
	c.renewed = c.renewed || c.Value == nil || e.ExpireAt != c.ExpireAt || c.isSession && d.setsTTL()
	d.write(c, key, e)
}

// setsTTL reports whether the running command sets the TTL of a key that it writes. A TTL that happens to end with the
// recorded one still replaces it, so that a pending touch does not extend it.
func (d txDatabase) setsTTL() bool {
	switch d.command.Name {
	case "expire", "pexpire", "expireat", "pexpireat", "setex", "psetex", "getex":
		return true
	case "set":
		return !slices.ContainsFunc(d.args[2:], func(option string) bool { return strings.EqualFold(option, "keepttl") })
	}
	return false
}

func (d txDatabase) write(c *txKeyEntry, key string, e keyspace.Entry) {
	if len(c.name) > MaxKeyBytes {
		d.fail(keyspace.Error(keyspace.CodeTooLarge + " the name of the key exceeds 65,535 bytes"))
	}
	if c.Value == nil {
		d.Notify(keyspace.ClassNew, "new", key)
	}
	c.Entry, c.dirty = e, true
}

// Rename implements keyspace.Tx.
func (d txDatabase) Rename(from, to string) {
	source, target := d.lookup(from), d.lookup(to)
	if source == target {
		return
	}
	target.clear()
	d.write(target, to, source.Entry)
	target.owner, target.renewed, target.continues = source.owner, source.renewed, source.continues
	target.unreadable = source.hasUnknownSessionOwner()
	source.clear()
	source.continues = nil
}

// Notify implements keyspace.Tx.
func (d txDatabase) Notify(class keyspace.NotifyClass, event, key string) {
	if d.db < keyspace.Databases && d.app.isNotifyEnabled(class) && !d.lookup(key).suppressed {
		d.events = append(d.events, keyspaceEvent{class: class, name: event, db: d.db, key: key})
	}
}

// A SCAN cursor below firstSessionCursor is the first four bytes of a plain key's hash. From there on it is an offset
// plus the sequence number of a session.
const firstSessionCursor = 1 << 32

// maxFlushedSessions bounds the sessions that FLUSHDB removes in one step: each has a tombstone and an audit event.
const maxFlushedSessions = 1024

// ErrFlushTooLarge rejects a FLUSHDB or FLUSHALL that would remove too many sessions at once. The caller can remove
// sessions with OpDeleteSessions first.
const ErrFlushTooLarge keyspace.Error = keyspace.CodeTooLarge +
	" a database with more than 1,024 sessions cannot be flushed within MULTI or a script"

// keyScan collects one page.
type keyScan struct {
	txDatabase
	pattern string
	only    keyspace.Type
	left    int // keys to examine
	keys    []string
}

// Scan implements keyspace.Tx.
func (d txDatabase) Scan(cursor uint64, count int, pattern string, t keyspace.Type) ([]string, uint64, error) {
	d.scanned = d.scanned || d.db < keyspace.Databases
	sc := keyScan{txDatabase: d, pattern: pattern, only: t, left: min(count, maxWorkBytes/keyspace.ElementCost)}
	if cursor < firstSessionCursor {
		cursor = sc.scanPlainKeys(cursor)
	}
	if cursor >= firstSessionCursor {
		cursor = sc.scanSessions(cursor - firstSessionCursor)
	}
	for _, c := range d.cells {
		if cursor == 0 && c.db == d.db && !c.isStored() {
			sc.visit(c.decodedRedisKey, keyspace.TypeNone)
		}
	}
	return sc.keys, cursor, d.Charge(len(d.cells))
}

func (sc *keyScan) scanPlainKeys(cursor uint64) (next uint64) {
	var start [32]byte
	binary.BigEndian.PutUint32(start[:], uint32(cursor))
	for it := range sc.app.tables[sc.db].AllFrom(start) {
		position := uint64(binary.BigEndian.Uint32(it.Hash[:]))
		if (sc.left <= 0 || sc.err != nil) && position != cursor {
			return position
		}
		if cursor, sc.left = position, sc.left-1; !sc.isExpired(it) {
			sc.visit(decodedRedisKey{databaseKeyHash: databaseKeyHash{sc.db, it.Hash}, name: it.Name}, it.Value.Type())
		}
	}
	return firstSessionCursor
}

func (sc *keyScan) scanSessions(fromSeq uint64) (next uint64) {
	count := max(sc.left, 0)
	for i, seq := range sc.sessionSeqsFrom(fromSeq, count+1, sc.matchesSessions) {
		if i == count {
			return firstSessionCursor + seq
		}
		if slot := sc.s.sessions.order.Find(seq); sc.s.isActive(slot) {
			r := sc.s.sessions.recs.At(slot)
			sc.visit(sc.s.redisKeyOf(r), blobValueType(sc.s.storedValue(r).FirstByte()))
		}
	}
	return 0
}

// sessionSeqsFrom returns the n lowest sequence numbers, from a given one on, of sessions whose prefix is accepted.
func (d txDatabase) sessionSeqsFrom(from uint64, n int, accept func(prefix string) bool) (seqs []uint64) {
	for _, i := range d.app.spaces {
		if sp := d.s.sessions.spaces[i]; int(sp.database) == d.db && sp.sessions.Len() > 0 && accept(sp.prefix) {
			end := len(seqs) + n
			sp.sessions.AscendGreaterOrEqual(from, func(seq uint64) bool {
				seqs = append(seqs, seq)
				return len(seqs) < end
			})
			slices.Sort(seqs)
			seqs = seqs[:min(n, len(seqs))]
		}
	}
	return seqs
}

// visit adds a key to the page if it matches. stored is its type in the state.
func (sc *keyScan) visit(k decodedRedisKey, stored keyspace.Type) {
	if c := sc.cachedKey(k.databaseKeyHash); c != nil && c.Value != nil {
		k, stored = c.decodedRedisKey, c.Value.Type()
	} else if c != nil || sc.flushed[sc.db] {
		stored = keyspace.TypeNone
	}
	if sc.Charge(keyspace.ElementCost+keyspace.MatchCost(sc.pattern, k.name)) != nil || stored == keyspace.TypeNone ||
		sc.only != keyspace.TypeNone && sc.only != stored {
		return
	}
	if k.isSession && sc.matchesSessions(k.name) || !k.isSession && keyspace.Match(sc.pattern, k.name) {
		if sc.Charge(len(k.name)) == nil {
			sc.keys = append(sc.keys, k.encode())
		}
	}
}

// matchesSessions reports whether the SCAN pattern matches every key name that starts with prefix. Only the prefix of a
// session's key is stored in clear, so it sets hiddenPattern if the result would depend on the rest of the name.
func (sc *keyScan) matchesSessions(prefix string) bool {
	if sc.Charge(keyspace.MatchCost(sc.pattern, prefix)) != nil {
		return false
	}
	if strings.HasSuffix(sc.pattern, "*") && keyspace.Match(sc.pattern, prefix) {
		return true
	}
	// Session ids contain no colon, which most patterns for other keys do.
	if rest, ok := strings.CutPrefix(sc.pattern, prefix); ok || strings.HasPrefix(rest, "*") {
		sc.hiddenPattern = sc.hiddenPattern || !strings.Contains(rest, ":")
	}
	return false
}

// Len implements keyspace.Tx. As in Redis, it includes expired keys that await removal.
func (d txDatabase) Len() (n int) {
	d.scanned = d.scanned || d.db < keyspace.Databases
	if !d.flushed[d.db] {
		n = d.s.databaseUsage(d.app, d.db).Keys
	}
	_ = d.Charge(len(d.cells)) // the error rejects the transaction
	for _, c := range d.cells {
		if c.db == d.db {
			n += int(boolToByte(c.Value != nil)) - int(boolToByte(c.isStored() && !d.flushed[d.db]))
		}
	}
	return n
}

// Flush implements keyspace.Tx.
func (d txDatabase) Flush() {
	if d.deleteSessions() {
		d.fail(ErrFlushTooLarge)
	}
	_ = d.Charge(len(d.cells)) // the error rejects the transaction
	for _, c := range d.cells {
		if c.db == d.db {
			c.clear()
		}
	}
	d.flushed[d.db], d.needsLog = true, true
}

// deleteSessions deletes up to maxFlushedSessions without decoding their values, and reports whether more are left.
func (d txDatabase) deleteSessions() (more bool) {
	defer func(flushed bool) { d.flushed[d.db] = flushed }(d.flushed[d.db])
	d.flushed[d.db] = true
	seqs := d.sessionSeqsFrom(0, maxFlushedSessions+1, func(string) bool { return true })
	_ = d.Charge(len(seqs) * keyspace.ElementCost) // the error rejects the transaction
	for _, seq := range seqs[:min(len(seqs), maxFlushedSessions)] {
		c := d.loadKey(d.s.redisKeyOf(d.s.sessions.recs.At(d.s.sessions.order.Find(seq))))
		c.clear()
		c.dirty = true
	}
	return len(seqs) > maxFlushedSessions
}
