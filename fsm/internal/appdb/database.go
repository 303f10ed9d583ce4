package appdb

import (
	"slices"
	"strings"

	"github.com/hydrastore/hydrastore/internal/keyspace"
)

// database is one database of an overlay. It implements keyspace.Tx.
type database struct {
	*overlay
	db int
}

// lookup returns the transaction's view of a key, or a meaningless key once the transaction has failed. An existing key
// stays a plain key or a session, as it is stored. A missing one is what the running operation says.
func (d database) lookup(name string) *txKey {
	if d.Charge(lookupCost+keyspace.Work(len(name))*digestByteCost) != nil {
		return &txKey{}
	}
	k := d.loadKey(d.app.settings.key(d.db, name))
	if k.Value == nil {
		k.isSession = k.isSelectable() && d.isSessionKey(name)
	}
	return k
}

// DB implements keyspace.Tx.
func (d database) DB() int { return d.db }

// Get implements keyspace.Tx.
func (d database) Get(key string) keyspace.Entry {
	k := d.lookup(key)
	if d.command.Flags&keyspace.Opaque == 0 {
		d.unpack(k)
	}
	revealsContent := d.command.Flags&keyspace.Write == 0 || d.command.Name == "getex"
	if revealsContent && !k.dirty {
		k.read = true
		k.used = k.used || !d.reportsExpiry()
	}
	if k.isSession && k.Value != nil && d.reportsExpiry() {
		return keyspace.Entry{Value: k.Value, ExpireAt: d.effectiveExpiry(k)}
	}
	if d.source == nil && k.Value != nil {
		d.source = k
	}
	return k.Entry
}

// Put implements keyspace.Tx.
func (d database) Put(key string, e keyspace.Entry) {
	k := d.lookup(key)
	if e.Value == nil {
		k.clear()
		return
	}
	if s, ok := e.Value.(keyspace.String); ok && len(s) > d.maxValueBytes {
		d.fail(ErrValueTooLarge(d.maxValueBytes))
	}
	hint := d.nextOwnerHint(key)
	hasHint := hint != nil && k.isSelectable()
	if len(hint.GetStoredValue()) > 0 {
		e.Value = d.hintedValue(k, hint)
	}
	switch {
	case hasHint && d.isStaleWrite(k, hint):
		k.suppressed = &suppressedWrite{user: hint.Owner, banned: d.isBanned(k, hint.Owner, hint.Unreadable)}
		d.isSuppressed = true
		return
	case hasHint && !hint.Partial:
		k.setOwner(hint)
	case d.source != nil && d.source != k: // as in COPY and MOVE
		k.owner, k.unreadable = d.source.owner, d.source.hasUnknownOwner()
		k.unparsed = d.source.isUnparsedSource()
	case !hasHint && !d.keepsValue():
		k.unparsed = true
	}
	if !k.isSession && d.isUnconditional() {
		d.fillsCache = true
	}
	changesTTL := k.Value == nil || e.ExpireAt != k.ExpireAt
	if changesTTL || (k.isSession && d.setsTTL()) {
		k.renewed = true
		k.hasRelativeExpiry = d.setsRelativeExpiry()
	}
	d.countBuiltBytes(k, e.Value)
	d.write(k, key, e)
}

// keepsValue reports whether the running command changes at most the TTL of a key that it writes.
func (d database) keepsValue() bool {
	return d.command.Flags&keyspace.Opaque != 0 || d.command.Name == "getex"
}

// setsTTL reports whether the running command sets the TTL of a key that it writes. A TTL that happens to end with the
// recorded one still replaces it, so that a pending touch does not extend it.
func (d database) setsTTL() bool {
	switch d.command.Name {
	case "expire", "pexpire", "expireat", "pexpireat", "setex", "psetex", "getex":
		return true
	case "set":
		return !hasOption(d.args[2:], "keepttl")
	}
	return false
}

// setsRelativeExpiry reports whether the running command gives an expiry as a duration, not as a time.
func (d database) setsRelativeExpiry() bool {
	switch d.command.Name {
	case "expire", "pexpire", "setex", "psetex":
		return true
	case "set":
		return hasOption(d.args[2:], "ex") || hasOption(d.args[2:], "px")
	case "getex":
		return hasOption(d.args[1:], "ex") || hasOption(d.args[1:], "px")
	}
	return false
}

func hasOption(options []string, name string) bool {
	return slices.ContainsFunc(options, func(option string) bool { return strings.EqualFold(option, name) })
}

func (d database) write(k *txKey, key string, e keyspace.Entry) {
	if len(k.name) > maxKeyBytes {
		d.fail(keyspace.Error(keyspace.CodeTooLarge + " the name of the key exceeds 65,535 bytes"))
	}
	if k.Value == nil {
		d.Notify(keyspace.ClassNew, "new", key)
	}
	leavesSessionKey := !k.isSession && d.source != nil && d.source.isSession
	if s, isString := e.Value.(keyspace.String); isString && leavesSessionKey {
		d.charge(keyspace.CopyCost(len(s)))
		e.Value = keyspace.String(strings.Clone(string(s))) // it is part of a blob, which may have a larger size class
	}
	k.Entry, k.dirty = e, true
}

// Rename implements keyspace.Tx.
func (d database) Rename(from, to string) {
	source, target := d.lookup(from), d.lookup(to)
	if source == target {
		return
	}
	target.clear()
	d.write(target, to, source.Entry)
	target.owner, target.unreadable = source.owner, source.hasUnknownOwner()
	target.unparsed = source.isUnparsedSource()
	target.builtBytes = source.builtBytes
	target.renewed, target.continues = source.renewed, source.continues
	target.hasRelativeExpiry = source.hasRelativeExpiry
	source.clear()
	source.continues = nil
}

// Notify implements keyspace.Tx.
func (d database) Notify(class keyspace.NotifyClass, name, key string) {
	if d.db < keyspace.Databases && d.app.isNotifyEnabled(class) && d.lookup(key).suppressed == nil {
		d.charge(eventCost + 4*keyspace.CopyCost(len(key))) // two channels, each built and copied
		d.events = append(d.events, event{class: class, name: name, db: d.db, key: key})
	}
}

// Len implements keyspace.Tx. As in Redis, it includes expired keys that await removal.
func (d database) Len() (n int) {
	d.markScanned()
	if !d.flushed[d.db] {
		n = d.app.databaseUsage(d.db).Keys
	}
	d.charge(keyspace.Work(len(d.keys)) * stepCost)
	for _, k := range d.keys {
		if k.db != d.db {
			continue
		}
		if k.isStored() && !d.flushed[d.db] {
			n--
		}
		if k.Value != nil {
			n++
		}
	}
	return n
}

// markScanned records that the transaction depends on the set of all keys, if the database has the clients' keys.
func (d database) markScanned() {
	if d.db < keyspace.Databases {
		d.scanned = true
	}
}

// maxFlushedSessions bounds the sessions that FLUSHDB removes in one step: each has a tombstone and an audit event.
const maxFlushedSessions = 1024

// ErrFlushTooLarge rejects a FLUSHDB or FLUSHALL that would remove too many sessions at once. The caller can remove
// sessions with OpDeleteSessions first.
const ErrFlushTooLarge keyspace.Error = keyspace.CodeTooLarge +
	" a database with more than 1,024 sessions cannot be flushed within MULTI or a script"

// Flush implements keyspace.Tx.
func (d database) Flush() {
	if d.deleteSessions() {
		d.fail(ErrFlushTooLarge)
	}
	d.charge(keyspace.Work(len(d.keys)) * stepCost)
	for _, k := range d.keys {
		if k.db == d.db {
			k.clear()
		}
	}
	d.flushed[d.db], d.needsLog = true, true
}

// deleteSessions deletes up to maxFlushedSessions without decoding their values, and reports whether more are left.
func (d database) deleteSessions() (more bool) {
	wasFlushed := d.flushed[d.db]
	d.flushed[d.db] = true // so that loadKey skips the values
	seqs := d.sessionSeqsFrom(0, maxFlushedSessions+1)
	if d.Charge(keyspace.Work(len(seqs))*sessionScanCost) != nil {
		return false
	}
	for _, seq := range seqs[:min(len(seqs), maxFlushedSessions)] {
		k := d.loadKey(d.t.keyOf(d.t.sessions.BySeq(seq)))
		k.clear()
		k.dirty = true
	}
	d.flushed[d.db] = wasFlushed
	return len(seqs) > maxFlushedSessions
}
