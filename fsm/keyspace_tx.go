package fsm

import (
	"crypto/sha256"
	"fmt"
	"math/rand/v2"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/kvstore"
	"github.com/hydrastore/hydrastore/keyspace"
	"github.com/hydrastore/hydrastore/session"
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

// overlay buffers the writes of a transaction. It only reads the state, so the same code serves reads, drafts of
// scripts and Apply, which then calls commit.
type overlay struct {
	s             *state
	app           *application
	now           int64
	maxValueBytes int

	cells   []*cell           // in the order of their first access
	index   map[address]*cell // nil while cells is short
	flushed [databaseCount]bool
	events  []keyEvent

	scanned       bool // a command depends on the set of all keys
	hiddenPattern bool
	needsLog      bool // for a reason that cells and events do not show

	execution
}

// execution is the part of an overlay that a Draft resets for each transaction.
type execution struct {
	tx      *fsmpb.Transaction
	work    int
	err     error // rejects the whole transaction
	entropy *rand.ChaCha8

	op      *fsmpb.Operation // that is running
	command *keyspace.Command
	args    []string
	hints   []*fsmpb.OwnerHint // that it has not used yet
	source  *cell              // the first existing key that it has read
}

// cell is a key as the transaction sees it.
type cell struct {
	keyRef
	keyspace.Entry
	dirty bool

	// What the state holds: at most one of them.
	item    *kvstore.Item
	session *storedSession

	// For session keys.
	continues    *storedSession // the session whose identity the content has; RENAME moves it
	owner        string         // "" = anonymous
	renewed      bool           // a command has set the TTL
	read         bool           // the client has learned the content, or that there is none
	usedAt       int64          // of OpTouch
	unreadable   bool
	endsRequest  bool   // see tombstone.countSave
	revokedOwner string // of a revoked session that awaits removal
	tombstone    *tombstone
	suppressed   bool   // the tombstone has suppressed a write
	blob         []byte // the encoded value, during commit
}

// unparsed reports whether a session key that gets this content has an unknown user. Plain values are never parsed.
func (c *cell) unparsed() bool { return c.unreadable || !c.isSession }

func (c *cell) stored() bool { return c.item != nil || c.session != nil }

func (s *state) newOverlay(a *application, now int64, maxValueBytes uint32) *overlay {
	if maxValueBytes == 0 || maxValueBytes > session.MaxApplicationValueBytes {
		maxValueBytes = session.MaxApplicationValueBytes
	}
	return &overlay{s: s, app: a, now: now, maxValueBytes: int(maxValueBytes)}
}

func (o *overlay) fail(err error) {
	if o.err == nil {
		o.err = err
	}
}

// maxLinearCells is the number of cells up to which a linear search is cheaper than a map.
const maxLinearCells = 8

func (o *overlay) cached(at address) *cell {
	if o.index != nil {
		return o.index[at]
	}
	for _, c := range o.cells {
		if c.address == at {
			return c
		}
	}
	return nil
}

// cell returns a key's cell, and loads it at the first access. An existing key keeps the class under which it is
// stored.
func (o *overlay) cell(k keyRef) *cell {
	if c := o.cached(k.address); c != nil {
		return c
	}
	c := &cell{keyRef: k}
	if o.Charge(cellCost) != nil {
		return c
	}
	if it := o.app.tables[k.db].Get(k.hash); it != nil && !o.expired(it) {
		c.item, c.Entry, c.name, c.isSession = it, it.Entry, it.Name, false
	} else if k.db < keyspace.Databases {
		o.loadSession(c)
	}
	if o.flushed[k.db] {
		c.clear()
	}
	if o.cells = append(o.cells, c); len(o.cells) > maxLinearCells {
		if o.index == nil {
			o.index = map[address]*cell{}
		}
		for _, c := range o.cells[len(o.index):] {
			o.index[c.address] = c
		}
	}
	return c
}

// expired reports whether a plain key has expired. If the replicated clock does not show that yet, a write in flight
// could still extend the key, so only the log can decide.
func (o *overlay) expired(it *kvstore.Item) bool {
	if it.Expired(o.s.clock) {
		return true
	}
	o.needsLog = o.needsLog || it.Expired(o.now)
	return it.Expired(o.now)
}

func (c *cell) clear() {
	c.dirty = c.dirty || c.Value != nil
	c.Entry, c.owner, c.unreadable = keyspace.Entry{}, "", false
}

// Now implements keyspace.Tx.
func (o *overlay) Now() int64 { return o.now }

func (o *overlay) random() *rand.ChaCha8 {
	if o.entropy == nil {
		o.entropy = rand.NewChaCha8(sha256.Sum256(o.tx.Seed))
	}
	return o.entropy
}

// Random implements keyspace.Tx.
func (o *overlay) Random(n int) int { return int(o.random().Uint64() % uint64(n)) }

// Charge implements keyspace.Tx.
func (o *overlay) Charge(bytes int) error {
	if o.work += bytes; o.work > maxWorkBytes {
		o.fail(errTooMuchWork)
	}
	return o.err
}

// Select implements keyspace.Tx.
func (o *overlay) Select(db int) keyspace.Tx { return database{o, db} }

// Publish implements keyspace.Tx.
func (o *overlay) Publish(channel, message string) {
	o.events = append(o.events, keyEvent{channel: channel, message: message})
}

// database implements keyspace.Tx.
type database struct {
	*overlay
	db int
}

func (d database) lookup(key string) *cell { return d.cell(d.app.decodeKey(d.db, key)) }

// DB implements keyspace.Tx.
func (d database) DB() int { return d.db }

// Get implements keyspace.Tx.
func (d database) Get(key string) keyspace.Entry {
	c := d.lookup(key)
	c.read = c.read || !c.dirty && (d.command.Flags&keyspace.Write == 0 || d.command.Name == "getex")
	if d.source == nil && c.Value != nil {
		d.source = c
	}
	return c.Entry
}

// Put implements keyspace.Tx.
func (d database) Put(key string, e keyspace.Entry) {
	k := d.app.decodeKey(d.db, key)
	c := d.cell(k)
	if e.Value == nil {
		c.clear()
		return
	}
	if s, ok := e.Value.(keyspace.String); ok && len(s) > d.maxValueBytes {
		d.fail(ErrValueTooLarge(d.maxValueBytes))
	}
	switch hint := d.hintFor(key); {
	case hint != nil && k.isSession && d.suppresses(c, hint):
		c.suppressed = true
		return
	case hint != nil && k.isSession && !hint.Partial:
		c.applyHint(k, hint)
	case d.source != nil && d.source != c: // as in COPY and MOVE
		c.owner, c.unreadable = d.source.owner, d.source.unparsed()
	}
	c.renewed = c.renewed || c.Value == nil || e.ExpireAt != c.ExpireAt
	d.write(c, key, e)
}

func (d database) write(c *cell, key string, e keyspace.Entry) {
	if len(c.name) > MaxKeyBytes {
		d.fail(keyspace.Error(keyspace.CodeTooLarge + " the name of the key exceeds 65,535 bytes"))
	}
	if c.Value == nil {
		d.Notify(keyspace.ClassNew, "new", key)
	}
	c.Entry, c.dirty = e, true
}

// Rename implements keyspace.Tx.
func (d database) Rename(from, to string) {
	source, target := d.lookup(from), d.lookup(to)
	if source == target {
		return
	}
	target.clear()
	d.write(target, to, source.Entry)
	target.owner, target.renewed, target.continues = source.owner, source.renewed, source.continues
	target.unreadable = source.unparsed()
	source.clear()
	source.continues = nil
}

// Notify implements keyspace.Tx.
func (d database) Notify(class keyspace.Class, event, key string) {
	if d.db < keyspace.Databases && d.app.notifies(class) && !d.lookup(key).suppressed {
		d.events = append(d.events, keyEvent{class: class, name: event, db: d.db, key: key})
	}
}
