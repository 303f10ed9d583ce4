package fsm

import (
	"encoding/binary"
	"slices"
	"strings"

	"github.com/hydrastore/hydrastore/keyspace"
)

// A SCAN cursor below firstSessionCursor is the first four bytes of a plain key's hash. From there on it is an offset
// plus the sequence number of a session.
const firstSessionCursor = 1 << 32

// maxFlushedSessions bounds the sessions that FLUSHDB removes in one step: each has a tombstone and an audit event.
const maxFlushedSessions = 1024

// ErrFlushTooLarge rejects a FLUSHDB or FLUSHALL. The caller can remove sessions with OpDeleteSessions first.
const ErrFlushTooLarge keyspace.Error = keyspace.CodeTooLarge +
	" a database with more than 1,024 sessions cannot be flushed within MULTI or a script"

// scan collects one page.
type scan struct {
	database
	pattern string
	only    keyspace.Type
	left    int // keys to examine
	keys    []string
}

// Scan implements keyspace.Tx.
func (d database) Scan(cursor uint64, count int, pattern string, t keyspace.Type) ([]string, uint64, error) {
	d.scanned = d.scanned || d.db < keyspace.Databases
	sc := scan{database: d, pattern: pattern, only: t, left: min(count, maxWorkBytes/keyspace.ElementCost)}
	if cursor < firstSessionCursor {
		cursor = sc.plainKeys(cursor)
	}
	if cursor >= firstSessionCursor {
		cursor = sc.sessions(cursor - firstSessionCursor)
	}
	for _, c := range d.cells {
		if cursor == 0 && c.db == d.db && !c.stored() {
			sc.visit(c.keyRef, keyspace.TypeNone)
		}
	}
	return sc.keys, cursor, d.Charge(len(d.cells))
}

func (sc *scan) plainKeys(cursor uint64) (next uint64) {
	var start [32]byte
	binary.BigEndian.PutUint32(start[:], uint32(cursor))
	for it := range sc.app.tables[sc.db].From(start) {
		position := uint64(binary.BigEndian.Uint32(it.Hash[:]))
		if (sc.left <= 0 || sc.err != nil) && position != cursor {
			return position
		}
		if cursor, sc.left = position, sc.left-1; !sc.expired(it) {
			sc.visit(keyRef{address: address{sc.db, it.Hash}, name: it.Name}, it.Value.Type())
		}
	}
	return firstSessionCursor
}

func (sc *scan) sessions(fromSeq uint64) (next uint64) {
	count := max(sc.left, 0)
	for i, seq := range sc.sessionSeqs(fromSeq, count+1, sc.matchesSessions) {
		if i == count {
			return firstSessionCursor + seq
		}
		if slot := sc.s.sessions.order.Find(seq); sc.s.alive(slot) {
			r := sc.s.sessions.recs.At(slot)
			sc.visit(sc.s.keyOf(r), typeOf(sc.s.arena.Get(sc.s.extrasOf(r).value)))
		}
	}
	return 0
}

// sessionSeqs returns the n lowest sequence numbers, from a given one on, of sessions whose prefix is accepted.
func (d database) sessionSeqs(from uint64, n int, accept func(prefix string) bool) (seqs []uint64) {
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
func (sc *scan) visit(k keyRef, stored keyspace.Type) {
	if c := sc.cached(k.address); c != nil && c.Value != nil {
		k, stored = c.keyRef, c.Value.Type()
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

// matchesSessions reports whether the pattern matches every name with a prefix. It notes a pattern whose result would
// depend on the hashed rest.
func (sc *scan) matchesSessions(prefix string) bool {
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
func (d database) Len() (n int) {
	d.scanned = d.scanned || d.db < keyspace.Databases
	if !d.flushed[d.db] {
		n = d.s.databaseUsage(d.app, d.db).Keys
	}
	_ = d.Charge(len(d.cells)) // the error rejects the transaction
	for _, c := range d.cells {
		if c.db == d.db {
			n += int(bit(c.Value != nil)) - int(bit(c.stored() && !d.flushed[d.db]))
		}
	}
	return n
}

// Flush implements keyspace.Tx.
func (d database) Flush() {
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
func (d database) deleteSessions() (more bool) {
	defer func(flushed bool) { d.flushed[d.db] = flushed }(d.flushed[d.db])
	d.flushed[d.db] = true
	seqs := d.sessionSeqs(0, maxFlushedSessions+1, func(string) bool { return true })
	_ = d.Charge(len(seqs) * keyspace.ElementCost) // the error rejects the transaction
	for _, seq := range seqs[:min(len(seqs), maxFlushedSessions)] {
		c := d.cell(d.s.keyOf(d.s.sessions.recs.At(d.s.sessions.order.Find(seq))))
		c.clear()
		c.dirty = true
	}
	return len(seqs) > maxFlushedSessions
}
